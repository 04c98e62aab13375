// A page with much syntax and odd spelling, and seeded runs of edits on its parts.

import type { Node } from "prosemirror-model";
import { anyEdit, pick, type Random } from "./edits.ts";

export const PARTS = [
  "Setext  heading\n===",
  "##   Hashed *heading* ##",
  "Some __bold__ and _slanted_ words,\n   wrapped by hand &amp; with a \\* star.  \nAfter a break.",
  "A [link](<a b.md> 'title'), [one by name][ref], <https://example.org> and `` co`de ``.\n\n[ref]: /there",
  "See [[Other page|that]], ![[pic.png|100]], ![alt](pic.png), $a^2$, ==marked== and ~~gone~~ words.",
  "*   star\n*   entries\n\t* by a tab\n\t* and more\n*   last one\nlazy line",
  "1) one\n1) two\n\n   second paragraph\n1) three",
  "7. seven\n8. eight\n   - [ ] open\n   - [X] done",
  "> quoted words\ncontinued\n>\n>> deeper",
  "> [!warning]- Mind *this*\n> Body of the callout.\n> - entry",
  '!!! tip "A title"\n\n    Indented body.\n\n    More of it.',
  ":::note\nBetween colons.\n:::",
  "Name|Value\n-|-:\na \\| b|1\nc|",
  "| Left   | Centre |\n|:-------|:------:|\n| `x`    | y<br>z |\n| longer | w      |",
  "~~~ py\nif x:\n\tprint('%% no comment %%')\n~~~",
  "Before code:\n\n    indented code",
  "Words %%secret one%% around, and <!-- secret two --> more.",
  "%%\nsecret three\n\nsecret four\n%%\nBelow a comment.",
  "- entry %%secret five%%\n<!-- secret six -->\n- next",
  "* * *",
];

export const RAW_PARTS = [
  '<div align="center">\n<!-- secret seven -->\n<b>HTML</b>\n</div>',
  "A note[^1] and <span>tags</span>.\n\n[^1]: The footnote\n    goes on.",
  "$$\nx = 1\n$$",
  "Term\n: Its definition",
  "<<<<<<<\nmine\n=======\nyours\n>>>>>>>",
];

export const PAGE = `---\ntitle:   Odd # comment\n---\n\n\n${[...PARTS, ...RAW_PARTS].join("\n\n")}\n`;

export const someText = (random: Random) => `${[0, 1, 2].map(() => pick(PARTS, random)).join("\n\n")}\n`;

export function someEdits(doc: Node, random: Random): Node {
  let edited = doc;
  for (let left = 1 + random(5); left; left--) {
    try {
      edited = anyEdit(edited, random) ?? edited;
    } catch (error) {
      // ProseMirror refuses a few joins by throwing.
      if ((error as Error).name !== "TransformError") throw error;
    }
  }
  return edited;
}
