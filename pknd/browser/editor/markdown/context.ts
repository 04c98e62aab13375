import type { Env } from "markdown-it";
import type { Masks } from "./comments.ts";

/** The parts of a whole text that are needed to read a piece of it. */
export interface Context {
  masks: Masks;
  references: NonNullable<Env["references"]>;
  /** The elements that have an end tag. */
  closed: ReadonlySet<string>;
  /** Pasted Markdown keeps its line breaks, and the signs within its words. */
  isPasted?: boolean;
  /** Read as release 0.4.0 did. The steps of shared drafts count in that document, so it must never change. */
  isFormer?: boolean;
}
