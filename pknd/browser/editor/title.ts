// A heading at the top that only repeats the title. Readers see it once, as the title, and so does the writer.

const FRONT_MATTER = /^(?:\n*(---|\+{3})\n(?:.*\n)*?\1(?:\n|$))?/;
const HEADING = /^(\n*# +)(.*?)([ \t]*(?:\n+|$))/;

const spaced = (words: string) => words.trim().replace(/\s+/g, " ");
const bare = (words: string) => spaced(words.replace(/\\([!-/:-@[-`{-~])/g, "$1")).toLowerCase();

export interface Parted {
  body: string;
  /** Put the heading back, with the present title. */
  whole(body: string, title: string): string;
}

export function withoutTitle(text: string, title: string): Parted {
  const front = FRONT_MATTER.exec(text)?.[0] ?? "";
  const found = HEADING.exec(text.slice(front.length));
  const rest = text.slice(front.length + (found?.[0].length ?? 0));
  // A rule below the heading would become the start of front matter.
  if (!found || !title.trim() || bare(found[2]) !== bare(title) || (!front && /^(?:---|\+\+\+)/.test(rest))) {
    return { body: text, whole: (body) => body };
  }
  const [, before, written, after] = found;
  return {
    body: front + rest,
    whole(body, now) {
      const isKept = !now.trim() || spaced(now) === spaced(title);
      const words = isKept ? written : spaced(now).replace(/[\\`*_[\]<$]|#$/g, "\\$&");
      const fields = FRONT_MATTER.exec(body)?.[0] ?? "";
      const [head, tail] = [fields.replace(/.$/, "$&\n"), body.slice(fields.length)];
      return head + before + words + (rest || !tail ? after + tail : `\n\n${tail.replace(/^\n+/, "")}`);
    },
  };
}
