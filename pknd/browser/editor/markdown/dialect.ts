// Markdown as the daemon reads it.

import MarkdownIt from "markdown-it";
import { blockRules } from "./block-rules.ts";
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
