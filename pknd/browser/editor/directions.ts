// Each block gets the direction that readers see, by the rule of pknd/formats/html/directions.py.

import type { Node } from "prosemirror-model";
import { Plugin, PluginKey } from "prosemirror-state";
import { Decoration, DecorationSet } from "prosemirror-view";
import {
  countLead,
  directionOfLead,
  hasRtlLetters,
} from "../../pknd/frontends/web/static/workplace/direction.js";
import { schema } from "./markdown/index.ts";
import { captionOf } from "./pictures.ts";

const { nodes, marks } = schema;
const key = new PluginKey<DecorationSet>("directions");

/** An edit keeps most nodes, so each is read once. */
function remembered<T>(work: (node: Node) => T): (node: Node) => T {
  const known = new WeakMap<Node, T>();
  return (node) => {
    if (!known.has(node)) known.set(node, work(node));
    return known.get(node) as T;
  };
}

function wordsOf(inline: Node): string {
  if (inline.type === nodes.image) return captionOf(inline.attrs);
  if (inline.type === nodes.wiki_link && !inline.attrs.embed)
    return inline.attrs.label || inline.attrs.target;
  return marks.code.isInSet(inline.marks) ? "" : (inline.text ?? "");
}

const hasRtl: (node: Node) => boolean = remembered((node) =>
  node.isTextblock ? hasRtlLetters(node.children.map(wordsOf).join(" ")) : node.children.some(hasRtl),
);

const leadOf: (node: Node) => number = remembered((node) => {
  if (node.type.spec.code) return 0;
  return node.isInline ? countLead(wordsOf(node)) : sumOfLeads(node.children);
});

const sumOfLeads = (children: readonly Node[]) => children.reduce((sum, child) => sum + leadOf(child), 0);
const isList = ({ type }: Node) => type === nodes.bullet_list || type === nodes.ordered_list;

/** An item's bullet stays beside its own words, whatever the list below them has. */
const ownLeadOf = (node: Node) =>
  node.type === nodes.list_item ? sumOfLeads(node.children.filter((child) => !isList(child))) : leadOf(node);

/** Mark each block that runs another way than the one around it. */
function* turningBlocks(parent: Node, start: number, around: string): Generator<Decoration> {
  let pos = start;
  let previous = around;
  for (const node of parent.children) {
    const end = pos + node.nodeSize;
    if (!node.type.spec.code) {
      const own = node.type === nodes.table_row ? "" : directionOfLead(ownLeadOf(node));
      const dir = own || previous;
      if (parent.type === nodes.doc && !node.isLeaf) previous = dir;
      if (dir !== around) yield Decoration.node(pos, end, { dir }, { dir });
      if (!node.isTextblock) yield* turningBlocks(node, pos + 1, dir);
    }
    pos = end;
  }
}

const nameOf = ({ from, to, spec }: Decoration) => `${from} ${to} ${spec.dir}`;

/** Keep the marks that still hold, since a whole new set takes quadratic time. */
function renewed(old: DecorationSet, doc: Node): DecorationSet {
  if (!hasRtl(doc)) return DecorationSet.empty;
  const missing = new Map([...turningBlocks(doc, 0, "ltr")].map((mark) => [nameOf(mark), mark]));
  const stale = old.find().filter((mark) => !missing.delete(nameOf(mark)));
  return old.remove(stale).add(doc, [...missing.values()]);
}

export const directions = new Plugin<DecorationSet>({
  key,
  state: {
    init: (_, { doc }) => renewed(DecorationSet.empty, doc),
    apply: (tr, old) => (tr.docChanged ? renewed(old.map(tr.mapping, tr.doc), tr.doc) : old),
  },
  props: { decorations: (state) => key.getState(state) },
});
