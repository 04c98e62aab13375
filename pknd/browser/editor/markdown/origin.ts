// The place of each block in the text that was opened.

import type { Node } from "prosemirror-model";

/** A line without the signs of the quotations and lists around it. */
export interface Line {
  text: string;
  /** The number of the opened text's line that it stands for. */
  from?: number;
  /** Its tabs and spaces are content, as in code. */
  literal?: boolean;
}

export const MARKER = /^( *)(?:(\d{1,9})([.)])|([-*+]))( {1,4}(?=\S)| ?)/;
export const BOX = /^\[([ xX])\][ \t]/;

export class Origin {
  node!: Node;
  readonly children: Origin[] = [];
  /** For a callout in a site generator's syntax, the columns by which its content is indented. */
  indent?: number;
  private margins?: string[];
  private inner?: string[];

  /** The block's lines are those from `from` to before `to`. Only the document has `all` and no parent. */
  constructor(
    readonly kind: string,
    readonly from: number,
    public to: number,
    readonly parent: Origin | null,
    all?: string[],
  ) {
    this.inner = all;
  }

  /** Return the block's lines. */
  lines(): Line[] {
    return (this.parent ?? this).content(this.from, this.to);
  }

  /** Return lines within the block, without its margin. */
  content(from: number, to: number): Line[] {
    this.inner ??= this.lines().map(({ text }, index) => text.slice(this.margin(this.from + index)?.length));
    return this.inner
      .slice(from - this.from, to - this.from)
      .map((text, index) => ({ text, from: from + index }));
  }

  /** Return the signs that this block puts before a line. */
  margin(line: number): string | undefined {
    this.margins ??= this.findMargins();
    return this.margins[line - this.from];
  }

  private findMargins(): string[] {
    const texts = this.lines().map(({ text }) => text);
    const begin = (pattern: RegExp) => texts.map((text) => pattern.exec(text)?.[0] ?? "");
    if (this.kind === "blockquote") return begin(/^ *> ?/);
    if (this.kind !== "list_item") return begin(new RegExp(`^ {0,${this.indent ?? 0}}`));
    const marker = MARKER.exec(texts[0])?.[0] ?? "";
    const margins = begin(new RegExp(`^ {0,${marker.length + Number(!marker.endsWith(" "))}}`));
    margins[0] = marker + (BOX.exec(texts[0].slice(marker.length))?.[0] ?? "");
    return margins;
  }
}
