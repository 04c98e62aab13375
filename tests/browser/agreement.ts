// Prints seeded texts with the editor's reading of them, for `test_editor_source.py` to compare with the daemon's.
// The arguments are the number of texts, and any Markdown files to read as well.

import { readFileSync } from "node:fs";
import { commentSpans } from "../../pknd/browser/editor/markdown/comments.ts";
import { open, parse } from "../../pknd/browser/editor/markdown/index.ts";
import { pick, seeded } from "./edits.ts";
import { outline } from "./outline.ts";
import { PAGE, someEdits, someText } from "./sample.ts";

const SIGNS = [
  ..."%% %% %% <!-- --> % ` `` ``` ~~~ \\ > - 1. # 100 %d a b <code> </code> ]( ) :::mermaid".split(" "),
  ...[" ", " ", "    ", "\t", "\n", "\n", "\n\n", "\r\n", "{% highlight", "endhighlight"],
];
/** Syntax that both `formats/html` and the editor's rules must know. A new rule in either gets a line here. */
const DIALECT = [
  "Go to $HOME/$USER, $a/$b and $AB_$y_z, not $a^2$.",
  "[a](b){: .button} _c_{.red} `d`{data-x} **e**{width=3}",
  '# A {id="b"}\n\n## C {#d}\n\n### E {style="color:red"}',
  'A\n{: title="b"}\n\nC\n{ #d }\n\nE ^f1',
  ":::spoiler A\nB\n:::\n\n::: mermaid\ngraph LR\n:::",
  '{% hint style="info" %}\nA\n{% endhint %}\n\n??? tip "B"\n    C\n\n=== "D"\n    E',
  "[[1]](https://example.org) [[a|b]] ==c== d==e== [f](g h.md) ![i](j.png =10x20)",
  "\n+++\na = 1\n+++\n\nB",
  "ssh <user>@<host>, cp <source> <path to file>\n\n<server>\n*a*\n</server>\n\n<?xml *b* ?>",
  "**注意：**不要 これは**「重要」**です **스크립트(js)**는 ~~旧。~~新",
  "https://a.org/__init__.py https://a.org/b\\_c _www.a.org/d_ https://a.org/?$top=a&$skip=b ida_berg@a.org",
  'for %%i in (a) do echo %%i\n\nFOR /F "b" %%A IN (c) DO echo %%~nA\n\ngood for %%a in (my view) bad%% reason',
  "a|b\n-|-\n` %%c%%|` <!-- d -->\n\n- e\nf\n\n    g <!-- h --> `%%i%%`",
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

/** Pages of HTML, in which indentation makes no code, and texts that only resemble one. */
const INDENTED = [
  "<p>A</p>\n\n    b <!-- c --> `<!-- d -->`\n\n<p>E</p>\n",
  "<!doctype html>\n<body>\n\n    <div>\n\n        <!-- a -->\n\n\t%%b%%\n\n```\n<!-- c -->\n```\n",
  "---\na: b\n---\n<!-- c -->\n<ul>\n\n    <li>d<!--\n\n    e --></li>\n\n</ul>",
  "<p>A</p>\n\n    b <!-- c -->\n\n# D\n\n<p>E</p>\n",
  "<p>A</p>\n\n    b <!-- c -->\n\nD\n",
];
for (const text of INDENTED)
  commented.push([text, commentSpans(text).map((span) => text.slice(...span).trim())]);

const files = process.argv.slice(3).map((path) => readFileSync(path, "utf8"));
const written = [PAGE, ...DIALECT, ...files].map((text) => [text, outline(parse(text))]);
console.log(JSON.stringify({ edited: [...written, ...edited], commented }));
