// Markdown as the daemon reads it.

import MarkdownIt, { type MarkdownIt as Parser } from "markdown-it";
import { blockRules } from "./block-rules.ts";
import { inlineRules } from "./inline-rules.ts";
import { lightTokens } from "./light-tokens.ts";
import { proseRules } from "./prose.ts";

/** Two for each level of a list. The parser drops all that follows a deeper place. */
export const MOST_NESTING = 120;

/** Short rows below a wide head are filled with cells. Written markup gives at most three tokens a character. */
export const hasTooManyCells = (tokens: unknown[], text: string) => tokens.length > 3 * text.length + 30_000;

/** Skip the rest of such a text. The library limits only each single table. */
function cellLimit({ block }: Parser): void {
  block.ruler.before("table", "cell_limit", (state, _line, end) => {
    if (!hasTooManyCells(state.tokens, state.src)) return false;
    state.line = end;
    return true;
  });
}

export const markdown = MarkdownIt("commonmark", { html: true, maxNesting: MOST_NESTING })
  .enable(["table", "strikethrough"])
  .use(proseRules)
  .use(blockRules)
  .use(inlineRules)
  .use(cellLimit)
  .use(lightTokens);
