// markdown-it 15 sets each field of a new token through a slow helper, which took a fifth of the time to open a
// page. The most frequent tokens are made here instead, with the same fields and methods.

import MarkdownIt, { type MarkdownIt as Parser, type Token } from "markdown-it";

class LightToken {
  map = null;
  children = null;
  attrs = null;
  meta = null;
  markup = "";
  info = "";
  hidden = false;

  constructor(
    readonly type: string,
    readonly tag: string,
    readonly nesting: number,
    readonly level: number,
    readonly block: boolean,
    readonly content: string,
  ) {}
}
Object.setPrototypeOf(LightToken.prototype, MarkdownIt.Token.prototype);

function added(tokens: Token[], light: LightToken): Token {
  const token = light as unknown as Token;
  tokens.push(token);
  return token;
}

export function lightTokens({ block, inline }: Parser): void {
  block.State = class extends block.State {
    push(type: string, tag: string, nesting: Token["nesting"]): Token {
      const level = Math.min(this.level, this.level + nesting);
      this.level += nesting;
      return added(this.tokens, new LightToken(type, tag, nesting, level, true, ""));
    }
  };
  inline.State = class extends inline.State {
    pushPending(): Token {
      const text = new LightToken("text", "", 0, this.pendingLevel, false, this.pending);
      this.pending = "";
      return added(this.tokens, text);
    }
  };
}
