// Markdown as the daemon reads it.

import MarkdownIt, { type Env } from "markdown-it";
import { blockRules } from "./block-rules.ts";
import type { Masks } from "./comments.ts";
import { inlineRules } from "./inline-rules.ts";
import { lightTokens } from "./light-tokens.ts";
import { proseRules } from "./prose.ts";

/** Two for each level of a list. The parser drops all that follows a deeper place. */
export const MOST_NESTING = 120;

export const markdown = MarkdownIt("commonmark", { html: true, maxNesting: MOST_NESTING })
  .enable(["table", "strikethrough"])
  .use(proseRules)
  .use(blockRules)
  .use(inlineRules)
  .use(lightTokens);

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
