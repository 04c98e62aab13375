// A shared draft as the daemon describes it, and its Markdown.

import type { Node } from "prosemirror-model";
import { open, parse, type Source } from "../markdown/index.ts";
import { type Parted, withoutTitle } from "../title.ts";
import { Line } from "./line.ts";

/** The text that a draft began with. It has no hidden comments. */
export interface Start {
  key: string;
  title: string;
  tags: string[];
  text: string;
}

export class Draft {
  readonly key: string;
  readonly title: string;
  readonly text: string;
  readonly line: Line;
  private readonly parted: Parted;
  private readonly source: Source;

  /** `opened` is the editor's own text. It is mostly the same, and reading a long one takes time. */
  constructor({ key, title, tags, text }: Start, opened?: Source) {
    // A textarea has these ends of lines, and the daemon restores the others.
    [this.key, this.title, this.text] = [key, title, text.replace(/\r\n?/g, "\n")];
    this.parted = withoutTitle(this.text, title);
    this.source = opened?.text === this.parted.body ? opened : open(this.parted.body);
    // Release 0.15.0 hides the cells beyond a table's head. Its way to the start must not pass for ours.
    const name = this.source.hasSurplus ? key.slice(key.length / 2) : key;
    this.line = new Line(this.source.doc, { title, tags: tags.join(", ") }, this.source.formerDoc(), name);
  }

  textOf(doc: Node, title = this.line.fields.title): string {
    const { base, start } = this.line;
    return this.parted.whole(this.source.save(doc === base ? start : doc).text, title);
  }

  docOf(text: string, title = this.line.fields.title): Node {
    const hasHeading = this.parted.body !== this.text;
    return parse(hasHeading ? withoutTitle(text, title).body : text);
  }
}
