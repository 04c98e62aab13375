// The highlights of commented passages. The daemon finds a passage in the draft's words, and typing takes it along.

import type { Node } from "prosemirror-model";
import { Plugin, PluginKey } from "prosemirror-state";
import { Mapping } from "prosemirror-transform";
import { Decoration, DecorationSet, type EditorView } from "prosemirror-view";
import { isDiagram, isFrontMatter } from "./blocks.ts";
import { redecorate } from "./hints.ts";
import type { Span } from "./host.ts";
import { schema } from "./markdown/index.ts";

const SPACES = /[\s\p{Cc}]/gu;

interface Anchor {
  id: string;
  from: number;
  to: number;
}

interface Piece {
  words: string;
  pos: number;
  isText: boolean;
}

/** List the words that readers get, with line feeds between blocks. Hidden comments are not among them. */
function piecesOf(doc: Node, from = 0, to = doc.content.size): Piece[] {
  const pieces: Piece[] = [];
  doc.nodesBetween(from, to, (node, pos) => {
    const { type, attrs, text, isText } = node;
    const start = Math.max(from, pos);
    const link = type === schema.nodes.wiki_link && !attrs.embed ? attrs.label || attrs.target : " ";
    const words = (text?.slice(start - pos, to - pos) ?? link).replace(SPACES, " ");
    pieces.push({ words: node.isBlock ? "\n" : words, pos: start, isText });
    return !isFrontMatter(node) && !isDiagram(node);
  });
  return pieces;
}

const joined = (pieces: Piece[]) => pieces.map(({ words }) => words).join("");

/** Find the positions of spans that count characters without white space. */
function anchorsIn(pieces: Piece[], spans: [string, Span][]): Anchor[] {
  const [starts, ends]: number[][] = [[], []];
  for (const { words, pos, isText } of pieces) {
    for (const { 0: letter, index } of words.matchAll(/\S/gu)) {
      starts.push(isText ? pos + index : pos);
      ends.push(isText ? pos + index + letter.length : pos + 1);
    }
  }
  return spans.map(([id, [begin, end]]) => ({ id, from: starts[begin], to: ends[end - 1] }));
}

const mapped = (anchors: Anchor[], mapping: Mapping) =>
  anchors
    .map(({ id, from, to }) => ({ id, from: mapping.map(from, 1), to: mapping.map(to, -1) }))
    .filter(({ from, to }) => from < to);

const highlight = ({ id, from, to }: Anchor) =>
  Decoration.inline(from, to, { nodeName: "mark", class: "anchor", "aria-details": id }, { id });

export class Anchors {
  /** Called after the text, the caret or the highlights have changed. */
  onChanged = () => {};
  private view!: EditorView;
  /** The changes since the words that the daemon is searching. */
  private since: Mapping | null = null;
  private readonly key = new PluginKey<DecorationSet>("anchors");

  readonly plugin = new Plugin<DecorationSet>({
    key: this.key,
    state: {
      init: () => {
        this.since = null;
        return DecorationSet.empty;
      },
      apply: (tr, old) => {
        this.since?.appendMapping(tr.mapping);
        return tr.getMeta(this.key) ?? old.map(tr.mapping, tr.doc);
      },
    },
    props: { decorations: (state) => this.key.getState(state) },
    view: (view) => {
      this.view = view;
      this.onChanged();
      return { update: () => this.onChanged() };
    },
  });

  private between(begin?: number, end?: number): Anchor[] {
    const found = this.key.getState(this.view.state)?.find(begin, end) ?? [];
    return found.map(({ spec, from, to }) => ({ id: spec.id, from, to }));
  }

  /** Name the shortest passage around the caret. */
  atCaret(): string | undefined {
    const { head } = this.view.state.selection;
    const around = this.between(head, head);
    return around.sort((one, other) => one.to - one.from - (other.to - other.from))[0]?.id;
  }

  words(): string {
    return joined(piecesOf(this.view.state.doc));
  }

  /** Split the words at the selection. */
  selected(): { before: string; quote: string; after: string } {
    const { doc, selection } = this.view.state;
    const words = (from: number, to?: number) => joined(piecesOf(doc, from, to)).trim();
    return {
      before: words(0, selection.from),
      quote: words(selection.from, selection.to),
      after: words(selection.to),
    };
  }

  /** Highlight the passages of some threads. `find` is asked for those that have no highlight yet. */
  async show(
    ids: string[],
    find: (words: string, ids: string[]) => Promise<Record<string, Span>>,
  ): Promise<void> {
    let added: Anchor[] = [];
    const shown = new Set(this.between().map(({ id }) => id));
    const missing = ids.filter((id) => !shown.has(id));
    if (missing.length) {
      const [pieces, since] = [piecesOf(this.view.state.doc), new Mapping()];
      this.since = since;
      try {
        const spans = Object.entries(await find(joined(pieces), missing));
        if (this.since === since && spans.length) added = mapped(anchorsIn(pieces, spans), since);
      } finally {
        this.since = null;
      }
    }
    if (this.view.isDestroyed) return;
    const old = this.between();
    const all = [...old, ...added].filter(({ id }) => ids.includes(id));
    if (added.length || all.length !== old.length)
      redecorate(this.view, this.key, DecorationSet.create(this.view.state.doc, all.map(highlight)));
  }
}
