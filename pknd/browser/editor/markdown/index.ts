// Markdown as the editor's document, and back. Saving changes only the lines that an edit touched.

import { Fragment, type Node } from "prosemirror-model";
import { Transform } from "prosemirror-transform";
import { type Difference, differenceOf, exposedComments } from "./check.ts";
import { isHtml } from "./code.ts";
import { asHtml, commentSpans } from "./comments.ts";
import type { Line } from "./origin.ts";
import { Pairing } from "./pairing.ts";
import { EAST_ASIAN } from "./prose.ts";
import { expanded, type Reading, read } from "./read.ts";
import { schema } from "./schema.ts";
import { Writer } from "./write.ts";
import type { Writing } from "./write-leaves.ts";

export { commentsIn, type Difference } from "./check.ts";
export { missingIn, SHORT_NAMES } from "./rendered.ts";
export { isSafeAddress, schema, toneOf } from "./schema.ts";
export { sourceOf } from "./write-leaves.ts";

/** Times that blocks are spelled afresh before a difference is reported. Each reads the whole text. */
const MOST_REPAIRS = 8;

function definitionsIn(doc: Node): string {
  const texts: string[] = [];
  doc.descendants((node) => {
    if (node.attrs.kind === "definition" && node.isTextblock) texts.push(node.textContent);
    return !node.isTextblock && node.type.name !== "table";
  });
  return texts.join("\n\n");
}

/** An opened text. */
export class Source {
  readonly doc: Node;
  private readonly reading: Reading;
  private readonly pairing: Pairing;
  private writing?: Writing & { definitions: string };

  constructor(readonly text: string) {
    this.reading = read(text);
    this.doc = this.reading.root.node;
    this.pairing = new Pairing(this.reading.root);
  }

  get hasSurplus(): boolean {
    return this.reading.hasSurplus;
  }

  /** Return the document that release 0.4.0 made of the text. */
  formerDoc(): Node {
    const mayDiffer =
      /<|%%|(?::\/\/|www\.)\S{0,2000}[_*$\\&~=`[^{]/.test(this.text) || EAST_ASIAN.test(this.text);
    const former = mayDiffer || this.hasSurplus ? read(this.text, { isFormer: true }).root.node : this.doc;
    return former.eq(this.doc) ? this.doc : former;
  }

  /** Write an edited document. Only changed blocks are read back, which is cheap enough for drafts. */
  write(doc: Node, afresh: ReadonlySet<Node> = new Set()): string {
    if (doc.eq(this.doc)) return this.text;
    const text = this.written(doc, afresh);
    const exposed = exposedComments(doc, text);
    if (!exposed.length) return text;
    // Signs in other blocks can undo a comment. Nothing can undo one that begins the text.
    const change = new Transform(doc);
    const start = doc.child(0).attrs.kind === "front_matter" ? doc.child(0).nodeSize : 0;
    for (const { pos } of exposed.toReversed()) change.delete(pos, pos + 1);
    const moved = exposed.map((one) => schema.node("comment", { text: asHtml(one.text) }));
    return this.written(
      change.insert(change.mapping.map(start), schema.node("paragraph", null, moved)).doc,
      afresh,
    );
  }

  private written(doc: Node, afresh: ReadonlySet<Node>): string {
    const { root, masks, closed } = this.reading;
    const definitions = definitionsIn(doc);
    const areNew = definitions !== definitionsIn(this.doc);
    if (this.writing?.definitions !== definitions) {
      const { references } = areNew ? read(definitions) : this.reading;
      // Links hold the address that was opened. They keep their name, and so follow its new definition.
      for (const name in references) references[name] = this.reading.references[name] ?? references[name];
      this.writing = { definitions, masks, references, closed, spelled: new WeakMap() };
    }
    const writer = new Writer(this.pairing, this.writing, areNew, afresh);
    return this.textOf(writer.content({ node: doc, origin: root, donors: [] }));
  }

  /** Write an edited document and read the whole text back. With a difference, ask before saving it. */
  save(doc: Node): { text: string; difference: Difference | null } {
    const attempt = (afresh: Set<Node>) => {
      const text = this.write(doc, afresh);
      if (text === this.text && doc.eq(this.doc)) return { text, difference: null };
      const { root } = read(text, { references: this.writing?.references });
      return { text, difference: differenceOf(doc, root.node) };
    };
    const afresh = new Set<Node>();
    const first = attempt(afresh);
    let last = first;
    for (let round = 0; last.difference && round < MOST_REPAIRS; round++) {
      const index = doc.resolve(last.difference.pos).index(0);
      const suspects = [index, index + 1, index - 1].map((at) => doc.maybeChild(at));
      const block = suspects.find((one) => one && !afresh.has(one));
      if (!block) break;
      last = attempt(afresh.add(block));
    }
    if (last.difference || last === first) return first;
    // A fence around indented lines of HTML would show the comments that were typed there.
    const exposes = isHtml(first.text) && commentSpans(last.text).length < commentSpans(first.text).length;
    return exposes ? first : last;
  }

  /** Join lines with the opened text's ends of lines, tabs and comments. */
  private textOf(lines: Line[]): string {
    const { head, masks, ends, lines: old } = this.reading;
    const usual = ends[0] ?? "\n";
    const marginOf = (line: string) => /^[ \t>]*/.exec(line)?.[0] ?? "";
    const tabbed = new Map(
      old.filter((line) => line.includes("\t")).map((line) => [expanded(marginOf(line)), marginOf(line)]),
    );
    const texts = lines.map(({ text, from, literal }, index) => {
      const isOpenEnd = index === lines.length - 1 && ends.length < old.length;
      const end = isOpenEnd ? "" : (ends[from ?? -1] ?? usual);
      const before: string | undefined = old[from ?? -1];
      if (before !== undefined && expanded(before) === text) return before + end;
      const margin = marginOf(text);
      const like =
        before !== undefined && expanded(marginOf(before)) === margin ? marginOf(before) : tabbed.get(margin);
      return (literal || like === undefined ? text : like + text.slice(margin.length)) + end;
    });
    return head + masks.unmask(texts.join(""));
  }
}

export const open = (text: string): Source => new Source(text);

export const parse = (text: string, isPasted = false): Node => read(text, { isPasted }).root.node;

/** Spell a document, blocks or inline content afresh, without a final newline. */
export function markdownOf(content: Node | Fragment): string {
  const { doc } = schema.nodes;
  let nodes = content instanceof Fragment || content.type !== doc ? Fragment.from(content) : content.content;
  const wrappers = nodes.firstChild ? doc.contentMatch.findWrapping(nodes.firstChild.type) : null;
  for (const type of wrappers?.toReversed() ?? []) nodes = Fragment.from(type.create(null, nodes));
  return open("").save(doc.create(null, nodes)).text.replace(/\n$/, "");
}
