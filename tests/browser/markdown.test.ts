// The editor's Markdown: examples and seeded properties. `test_editor_source.py` runs them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { joinBackward, selectAll, splitBlock, toggleMark } from "prosemirror-commands";
import { type Node, ValidationError } from "prosemirror-model";
import { sinkListItem, splitListItem } from "prosemirror-schema-list";
import { type Command, EditorState, TextSelection } from "prosemirror-state";
import { addColumnAfter, addRowAfter, deleteColumn, setCellAttr } from "prosemirror-tables";
import { commentSpans } from "../../pknd/browser/editor/markdown/comments.ts";
import { markdownOf, open, parse, schema } from "../../pknd/browser/editor/markdown/index.ts";
import { isLocal, SMALL_EDITS, seeded } from "./edits.ts";
import { PAGE, someEdits, someText } from "./sample.ts";

const { nodes, marks } = schema;
type Step = Command | string | Node;

/** Select the first `words` ("^" marks the cursor's place among them), take steps, and return the document. */
function after(doc: Node, words: string, steps: Step[]): Node {
  const plain = words.replace("^", "");
  let from = -1;
  doc.descendants(({ text }, pos) => {
    if (from < 0 && text?.includes(plain)) from = pos + text.indexOf(plain);
  });
  assert.ok(from >= 0, `no "${plain}" in ${doc}`);
  const range = words === plain ? [from, from + plain.length] : [from + words.indexOf("^")];
  let state = EditorState.create({ doc, selection: TextSelection.create(doc, range[0], range[1]) });
  for (const step of steps) {
    if (typeof step === "string") state = state.apply(state.tr.insertText(step));
    else if (typeof step !== "function") state = state.apply(state.tr.replaceSelectionWith(step));
    else
      step(state, (change) => {
        state = state.apply(change);
      });
  }
  return state.doc;
}

const newEntry = splitListItem(nodes.list_item);
const bold = toggleMark(marks.strong);
const lineBreak = nodes.hard_break.create();
const tick: Command = (state, dispatch) => {
  dispatch?.(state.tr.setNodeAttribute(state.selection.$from.before(-1), "checked", true));
  return true;
};
const TABLE = "| A   | B    |\n|-----|:-----|\n| one | two  |\n";

const EXAMPLES: [name: string, before: string, words: string, steps: Step[], expected: string][] = [
  ["spelling stays", "__a__ \\* b &amp;\n  c _d_  \ne", "b", ["x"], "__a__ \\* x &amp;\n  c _d_  \ne"],
  ["CRLF stays", "\ufeffa\r\n\r\n\r\nb\r\n", "a^", [splitBlock, "c"], "\ufeffa\r\n\r\nc\r\n\r\nb\r\n"],
  ["no final newline comes", "a", "a^", [splitBlock, "b"], "a\n\nb"],
  ["a split keeps wraps", "a\nb c\n_d_\n", "b ^c", [splitBlock], "a\nb\n\nc\n_d_\n"],
  ["a join keeps wraps", "a\nb\n\nc\n_d_\n", "^c", [joinBackward, " "], "a\nb c\n_d_\n"],
  ["a link by name stays", "[a][r] b\n\n[r]: /x\n", "b", ["c"], "[a][r] c\n\n[r]: /x\n"],
  ["a link outlives its name", "[ab]\n\n[ab]: /x\n", "a^b", ["c"], "[acb](/x)\n\n[ab]: /x\n"],
  [
    "a link follows its definition",
    "[a][r] [r] [b](/x)\n\n[r]: /x\n",
    "/x",
    ["/y"],
    "[a][r] [r] [b](/x)\n\n[r]: /y\n",
  ],
  ["a link outlives its definition", "[a][r]\n\n[r]: /x\n", "[r]: /x", [""], "[a](/x)\n"],
  ["an entry is like its neighbour", "*   a\n\t* b\n", "b^", [newEntry, "c"], "*   a\n\t* b\n\t* c\n"],
  ["numbers count on", "9. a\n10. b\n", "a^", [newEntry, "c"], "9. a\n10. c\n11. b\n"],
  ["equal numbers stay", "1) a\n\n1) b\n", "a^", [newEntry, "c"], "1) a\n\n1) c\n\n1) b\n"],
  ["an entry moves in", "- a\n- _b_\n- c\n", "b^", [sinkListItem(nodes.list_item)], "- a\n  - _b_\n- c\n"],
  ["a task is ticked", "+ [ ] _a_\n+ [X] b\n", "a^", [tick], "+ [x] _a_\n+ [X] b\n"],
  ["bars stay aligned", TABLE, "two", ["x"], TABLE.replace("two", "x  ")],
  ["a bar is escaped", "A|B\n-|-\nc|d\n", "d^", ["|e", lineBreak, "f"], "A|B\n-|-\nc|d\\|e<br>f\n"],
  ["a row is added", TABLE, "two^", [addRowAfter], `${TABLE}|     |      |\n`],
  [
    "a column is added",
    "|A|B|\n|-|:-|\n|c|d|\n",
    "A^",
    [addColumnAfter],
    "|A|  |B|\n|-| --- |:-|\n|c|  |d|\n",
  ],
  ["a column is deleted", TABLE, "A^", [deleteColumn], "| B    |\n|:-----|\n| two  |\n"],
  ["a cell beyond the head is shown", "|A|\n|-|\n|b|c|\n", "c", ["d"], "|A|  |\n|-| --- |\n|b|d|\n"],
  [
    "it outlasts a deleted column",
    "|A|B|\n|-|-|\n|c|d|e|\n",
    "A^",
    [deleteColumn],
    "|B|  |\n|-| --- |\n|d|e|\n",
  ],
  ["a comment there stays", "|A|B|\n|-|-|\n|c|d|%%e%%|\n", "A^", [deleteColumn], "|B|\n|-|\n|d|%%e%%|\n"],
  ["a column is aligned", TABLE, "A^", [setCellAttr("align", "right")], TABLE.replace("-----|:", "----:|:")],
  ["a callout keeps its dialect", "!!! tip\n    a\n", "a^", [splitBlock, "b"], "!!! tip\n    a\n\n    b\n"],
  ["a callout's title changes", "> [!Tip|x]+ a\n> b\n", "a", ["c"], "> [!Tip|x]+ c\n> b\n"],
  ["code outgrows its fence", "```js\na\n```\n", "a^", ["\n```"], "````js\na\n```\n````\n"],
  ["front matter is edited", "---\na:  1\nb:\t2\n---\nc\n", "1", ["3"], "---\na:  3\nb:\t2\n---\nc\n"],
  ["typed signs stay text", "a\n", "a", ["# *b* [[c]] %%d%%"], "\\# \\*b\\* \\[\\[c\\]\\] \\%\\%d\\%\\%\n"],
  ["plain signs stay plain", "a\n", "a", ["#tag @a_b 2 * 3 [c] $5 & 9%"], "#tag @a_b 2 * 3 [c] $5 & 9%\n"],
  ["an address is not escaped", "a\n", "a", ["*b* https://x.org/_c_/d"], "\\*b\\* https://x.org/_c_/d\n"],
  ["a line break stays one", "a\n", "a^", [lineBreak, "1. b"], "a\\\n1\\. b\n"],
  ["bold leaves its space out", "a b c\n", "b ", [bold], "a **b** c\n"],
  ["bold needs tags here", "_a_ b:c\n", "b:", [bold], "_a_ <strong>b:</strong>c\n"],
  ["bold beside Chinese stays", "**注意：**不要\n", "不要^", ["关"], "**注意：**不要关\n"],
  ["a placeholder is text", "ssh <user>\n", "user", ["name"], "ssh <name>\n"],
  ["an indentation stays", "a\n", "a^", [lineBreak, "  b"], "a\\\n&nbsp;\u00a0b\n"],
  ["a comment stays", "a %%s%% b\n", "b", ["c"], "a %%s%% c\n"],
  ["a comment is no code", "a %%s%%\n", "a ", [toggleMark(marks.code), "`"], "`` ` ``%%s%%\n"],
  ["a comment parts no code", "a %%s%% b\n", "a", [selectAll, toggleMark(marks.code)], "`a  b`%%s%%\n"],
  ["a comment is no percent sign", "a%% s %% b\n", "a", ["100"], "100<!-- s --> b\n"],
  ["a comment in HTML stays", "<p>\n<!-- s -->\na</p>\n", "a", ["b"], "<p>\n<!-- s -->\nb</p>\n"],
  ["a comment leaves new code", "<p>%%s%%</p>\n", "<p>", ["<code>"], "<code>%%s%%</p>\n"],
];

for (const [name, before, words, steps, expected] of EXAMPLES)
  test(name, () => {
    const source = open(before);
    assert.deepEqual(source.save(after(source.doc, words, steps)), { text: expected, difference: null });
  });

const shared = (text: string) =>
  commentSpans(text).reduceRight((rest, [begin, end]) => rest.slice(0, begin) + rest.slice(end), text);

test("a comment stays hidden when other blocks make code of it", () => {
  const source = open("<p>a</p>\n\nb %%secret%%\n\n<p></code></p>\n");
  const { text } = source.save(after(source.doc, "a", ["<code>"]));
  assert.match(text, /secret/);
  assert.doesNotMatch(shared(text), /secret/);
});

test("a comment that was open to the end does not swallow new text", () => {
  const source = open("a\n\n<!-- secret\n");
  const doc = source.doc.copy(source.doc.content.append(parse("b").content));
  assert.deepEqual(source.save(doc), { text: "a\n\n<!-- secret\n-->\n\nb", difference: null });
});

test("comments are nodes, and no other node holds their words", () => {
  const doc = parse(`${PAGE}\n[[a %%secret%%]] ![b %%secret%%](c.png)`);
  const others = JSON.stringify(doc, (_, value) => (value?.type === "comment" ? undefined : value));
  assert.doesNotMatch(others, /secret/);
  assert.equal(JSON.stringify(doc).match(/secret/g)?.length, 9);
});

test("a text that would be read otherwise is reported with its place", () => {
  const source = open("a\n\n<p>b</p>\n\nc\n");
  const doc = after(source.doc, "<p>b</p>", ["```"]);
  assert.equal(source.save(doc).difference?.pos, doc.child(0).nodeSize);
});

test("tables that would unfold to millions of cells stay source", () => {
  const text = `${"|a".repeat(250)}|\n${"|-".repeat(250)}|\n${"x\n".repeat(250)}\n`.repeat(30);
  const source = open(text);
  assert.deepEqual(
    source.doc.children.map((block) => block.type.name),
    ["raw_block"],
  );
  assert.equal(source.write(source.doc), text);
});

test("a table's conflicts are one block with all its rows", () => {
  const text = "|A|\n|-|\n<<<<<<<\n|b|\n=======\n>>>>>>>\n|c|\n|d|\n<<<<<<<\n=======\n|e|\n>>>>>>>\n|f|";
  assert.deepEqual(
    parse(`${text}\n\ng\n`).children.map((block) => block.textContent),
    [text, "g"],
  );
});

test("any text is kept byte for byte", () => {
  const odd = [
    "",
    "\n",
    " \t\n\n",
    "a\rb\0\r\n\u2e000\u2e01",
    `${"> ".repeat(200)}deep\n\nend`,
    "```\nopen\n\n",
  ];
  for (const text of [PAGE, PAGE.replaceAll("\n", "\r\n"), PAGE.trimEnd(), ...odd]) {
    const source = open(text);
    const copy = schema.nodeFromJSON(JSON.parse(JSON.stringify(source.doc)));
    copy.check();
    // An empty paragraph is not written, and makes the writer go through the document.
    assert.equal(source.write(copy.copy(copy.content.addToEnd(schema.node("paragraph")))), text);
  }
});

test("a small edit changes its own line, also in a copy of the document", () => {
  const source = open(PAGE);
  for (const [name, edit] of Object.entries(SMALL_EDITS))
    for (let seed = 0; seed < 20; seed++) {
      const doc = edit(source.doc, seeded(seed)) as Node;
      const { text, difference } = source.save(doc);
      assert.ok(!difference && isLocal(name, PAGE, text), `${name}, seed ${seed}`);
      if (seed < 3) assert.equal(open(PAGE).write(schema.nodeFromJSON(doc.toJSON())), text);
    }
});

test("any edits read back right and show no comment", () => {
  for (let seed = 0; seed < 120; seed++) {
    const random = seeded(seed);
    const source = open(someText(random));
    const doc = someEdits(source.doc, random);
    assert.equal(source.save(doc).difference, null, `seed ${seed}`);
    assert.doesNotMatch(shared(source.write(doc)) + shared(markdownOf(doc)), /secret/, `seed ${seed}`);
  }
});

test("a document from elsewhere cannot run or load anything", () => {
  const invalid = [
    { type: "heading", attrs: { level: "1 onclick" } },
    { type: "comment", attrs: { text: "no marks" } },
    { type: "image", attrs: { src: ["img", { src: "x" }] } },
    { type: "raw_block", attrs: { kind: "script" } },
    { type: "text", text: "a", marks: [{ type: "tag", attrs: { name: "script" } }] },
  ];
  const isRefusal = (error: unknown) => error instanceof RangeError || error instanceof ValidationError;
  for (const json of invalid) assert.throws(() => schema.nodeFromJSON(json).check(), isRefusal);
  const link = schema.mark("link", { href: " Java\tScript:alert(1)" });
  const image = schema.node("image", { src: "https://example.org/a.png" });
  const drawn = JSON.stringify([link.type.spec.toDOM?.(link, true), image.type.spec.toDOM?.(image)]);
  assert.doesNotMatch(drawn, /"(?:href|src|img)"/);
});
