// Prints seeded texts with the editor's reading of them, for `test_editor_source.py` to compare with the daemon's.

import { commentSpans } from "../../pknd/browser/editor/markdown/comments.ts";
import { open, parse } from "../../pknd/browser/editor/markdown/index.ts";
import { pick, seeded } from "./edits.ts";
import { outline } from "./outline.ts";
import { PAGE, someEdits, someText } from "./sample.ts";

const SIGNS = [
  ..."%% %% %% <!-- --> % ` `` ``` ~~~ \\ > - 1. # 100 %d a b <code> </code> ]( ) :::mermaid".split(" "),
  ...[" ", " ", "    ", "\t", "\n", "\n", "\n\n", "\r\n", "{% highlight", "endhighlight"],
];
const count = Number(process.argv[2]);

const edited = Array.from({ length: count }, (_, seed) => {
  const random = seeded(seed);
  const source = open(someText(random));
  const doc = someEdits(source.doc, random);
  return [source.save(doc).text, outline(doc)];
});

const commented = Array.from({ length: 10 * count }, (_, seed) => {
  const random = seeded(seed);
  const text = Array.from({ length: 3 + random(25) }, () => pick(SIGNS, random)).join("");
  return [text, commentSpans(text).map((span) => text.slice(...span).trim())];
});

console.log(JSON.stringify({ edited: [[PAGE, outline(parse(PAGE))], ...edited], commented }));
