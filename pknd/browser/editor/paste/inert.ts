// Pasted HTML as a document without a window, in which nothing runs or loads.

/** The properties of an element's style, in lower case. */
export type Style = Record<string, string | undefined>;

const TAG = /<[a-z](?:"[^"]*"|'[^']*'|[^'"<>])*>/gi;
const SHEET = /<style\b[^<>]*>(.*?)(?:<\/style>|$)/gis;

function properties(declarations: string): Style {
  const pairs = declarations.toLowerCase().matchAll(/(?:^|;)\s*([\w-]+)\s*:([^;!]*)/g);
  return Object.fromEntries(Array.from(pairs, ([, name, value]) => [name, value.trim()]));
}

export class Pasted {
  readonly body: HTMLElement;
  private readonly classes = new Map<string, Style>();

  constructor(html: string) {
    // The page's policy forbids styles, also in a parsed document. So they are taken out and read here.
    for (const [, sheet] of html.matchAll(SHEET))
      for (const [, name, rule] of sheet.matchAll(/(?:^|[},]|<!--)\s*\w*\.([\w-]+)\s*\{([^{}]*)(?=\})/g))
        this.classes.set(name, properties(rule));
    const plain = html
      .replace(SHEET, "")
      .replace(TAG, (tag) =>
        /^<(?:base|link|meta)\b/i.test(tag) ? "" : tag.replace(/\sstyle\s*=/gi, " data-style="),
      );
    const whole = /^\s*(?:<!--.*?-->\s*)?<(?:t[rdh]|tbody|thead|col)\b/i.test(plain)
      ? `<table>${plain}</table>`
      : plain;
    this.body = new DOMParser().parseFromString(whole, "text/html").body;
  }

  styleOf(element: Element): Style {
    const shared = Array.from(element.classList, (name) => this.classes.get(name));
    return Object.assign({}, ...shared, properties(element.getAttribute("data-style") ?? ""));
  }
}

/** Extract pictures from RTF as data: addresses. Word's HTML only names temporary files for them. */
export function picturesIn(rtf: string): string[] {
  // Each picture has a second copy for old programs.
  const pictures = rtf
    .replace(/\{\\nonshppict[^{}]*\{\\pict/g, "")
    .split("{\\pict")
    .slice(1);
  return pictures.flatMap((picture) => {
    const [, kind, rest] = /\\(png|jpeg)blip(.*)/s.exec(picture) ?? [];
    const digits = /[\s}]([0-9a-f]{16}[0-9a-f\s]*)\}/i.exec(
      rest?.replace(/\{\\\*\\blipuid[^}]*\}/, " ") ?? "",
    )?.[1];
    const bytes = digits
      ?.replace(/\s/g, "")
      .replace(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16)));
    return bytes ? `data:image/${kind};base64,${btoa(bytes)}` : [];
  });
}
