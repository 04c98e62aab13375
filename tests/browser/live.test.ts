// Writing together without a browser: editors, and hosts that number batches as the daemon does.

import assert from "node:assert/strict";
import { test } from "node:test";
import { joinBackward, splitBlock, toggleMark, wrapIn } from "prosemirror-commands";
import { closeHistory, history, redo, undo } from "prosemirror-history";
import type { Node } from "prosemirror-model";
import { type Command, EditorState, TextSelection, type Transaction } from "prosemirror-state";
import { addColumnAfter, addRowAfter, deleteColumn, goToNextCell, tableEditing } from "prosemirror-tables";
import type { EditorView } from "prosemirror-view";
import type { Batch } from "../../pknd/browser/editor/live/batches.ts";
import { Binding } from "../../pknd/browser/editor/live/binding.ts";
import { Line, type Update } from "../../pknd/browser/editor/live/line.ts";
import { afterMerges, type MergeNow, type Texts } from "../../pknd/browser/editor/live/table-clashes.ts";
import { sparingUndo } from "../../pknd/browser/editor/live/undo.ts";
import { commentSpans } from "../../pknd/browser/editor/markdown/comments.ts";
import { open, parse, type Source, schema } from "../../pknd/browser/editor/markdown/index.ts";
import { closeLongComment, shortcuts } from "../../pknd/browser/editor/rules.ts";
import { add, move } from "../../pknd/browser/editor/tables.ts";

const ROUNDS = Number(process.argv[2] ?? 3);
const TEXT = "Topics  __first__.\n\n* one\n* two\n\n|A|B|\n|-|-|\n|left|right|\n\nThe end.\n";

const conflict: MergeNow = ({ mine, theirs }) => `<<<<<<<\n${theirs}=======\n${mine}>>>>>>>\n`;

class Host {
  static sent: string[] = [];
  constructor(readonly batches: Batch[] = []) {}
  get head(): string {
    return `head ${this.batches.map(({ tab, seq, steps }) => tab + seq + steps.length)}`;
  }
}

class Tab {
  readonly binding = new Binding((name) => name === "flock.png");
  readonly line: Line;
  readonly source: Source;
  state: EditorState;
  merge?: MergeNow;

  constructor(
    public host: Host,
    own = TEXT,
    shared = TEXT,
    isFormer = false,
  ) {
    this.source = open(own);
    const base = open(shared).formerDoc();
    this.line = new Line(isFormer ? base : parse(shared), { title: "", tags: "" }, base, "key");
    // A pause of the process must not split a step of undo.
    const steps = history({ newGroupDelay: Infinity });
    const plugins = [this.binding.plugin, sparingUndo, steps, tableEditing()];
    this.state = EditorState.create({ doc: isFormer ? base : this.source.doc, plugins });
    this.binding.onTyped = assert.ifError;
    this.line.receive(0, host.batches, host.head);
    this.binding.bind(this, this.line, host.batches.length ? null : this.line.start);
  }

  dispatch = (tr: Transaction) => {
    this.state = this.binding.apply(this.state, tr);
  };
  run = (command: Command) => command(this.state, this.dispatch);
  text = () => this.source.save(this.state.doc).text;
  show = (update: Update | null) => update && this.binding.show(this, update);
  pull = () => this.show(this.line.receive(0, this.host.batches, this.host.head, this.merge));

  push(): void {
    const batches = this.line.offer();
    Host.sent.push(...batches.map((one) => one.steps));
    if (this.line.head === this.host.head) this.host.batches.push(...batches);
  }

  /** Put the caret behind some words, or select them. */
  at(words: string, selects = false): this {
    let found = -1;
    this.state.doc.descendants((node, pos) => {
      if (found < 0 && node.text?.includes(words)) found = pos + node.text.indexOf(words) + words.length;
    });
    assert.ok(found >= 0, `${words} in ${this.state.doc}`);
    const selection = TextSelection.create(this.state.doc, selects ? found - words.length : found, found);
    this.dispatch(closeHistory(this.state.tr.setSelection(selection)));
    return this;
  }

  type(keys: string, between = () => {}): void {
    for (const key of keys) {
      if (key === "\n") this.run(splitBlock);
      else this.dispatch(this.state.tr.insertText(key));
      between();
    }
  }

  /** Type with the rules that turn marks into comments. */
  typeWithRules(keys: string, between: () => void): void {
    const view = this as unknown as EditorView;
    const plugins = [shortcuts, ...closeLongComment((doc, pos) => this.binding.openComments(doc, pos))];
    for (const key of keys) {
      const { from, to } = this.state.selection;
      const isHandled = plugins.some((plugin) =>
        key === "\n"
          ? plugin.props.handleKeyDown?.call(plugin, view, { key: "Enter" } as KeyboardEvent)
          : plugin.props.handleTextInput?.call(plugin, view, from, to, key, () => this.state.tr),
      );
      if (!isHandled) this.type(key);
      between();
    }
  }

  put(node: Node): void {
    this.dispatch(this.state.tr.replaceSelectionWith(node, false));
  }
}

function settle(...tabs: Tab[]): void {
  do
    for (const tab of tabs) {
      tab.pull();
      tab.push();
    }
  while (tabs.some((tab) => tab.line.hasOffers || tab.line.head !== tab.host.head));
  for (const { binding, state, line } of tabs) {
    assert.ok(line.doc.eq(tabs[0].line.doc));
    assert.equal(binding.shared(state.doc).textContent, line.doc.textContent);
  }
}

function pair(own = TEXT, shared = TEXT): [Tab, Tab] {
  const host = new Host();
  Host.sent = [];
  return [new Tab(host, own, shared), new Tab(host, shared, shared)];
}

test("two people's words at one place stay whole, and undo takes back only one's own", () => {
  const [ann, ben] = pair();
  for (const tab of [ann, ben]) tab.at("end");
  for (const [at, key] of [..." aaba"].entries()) {
    ann.type(key);
    ben.type(" abab"[at]);
    settle(...(at % 2 ? [ann, ben] : [ben, ann]));
  }
  assert.equal(ann.text(), TEXT.replace("end", "end aaba abab"));
  ann.run(undo);
  settle(ann, ben);
  assert.equal(ben.text(), TEXT.replace("end", "end abab"));
});

test("steps of release 0.4.0 keep their places in a text that it read otherwise", () => {
  const text = "ssh <user>@<host> now\n\n**注意：**不要 https://a.org/b\\_c\n\n<server>\nname\n\nThe end.\n";
  assert.equal(open(text).formerDoc().content.size, 68);
  for (const first of [0, 1, 2]) {
    const host = new Host();
    const tabs = [true, false, false].map((isFormer) => new Tab(host, text, text, isFormer));
    assert.deepEqual(tabs[1].line.offer(), []);
    for (const [at, words] of ["end", "now", "The"].entries()) tabs[at].at(words).type(`${at}`);
    settle(tabs[first], ...tabs);
    assert.equal(tabs[1].text(), text.replace("now", "now1").replace("The end", "The2 end0"));
  }
  // A stored draft, in which such a place was deleted.
  const old = new Tab(new Host(), text, text, true);
  old.dispatch(old.state.tr.delete(0, old.state.doc.child(0).nodeSize));
  old.at("end").type("s");
  settle(old);
  const { source, state } = new Tab(old.host, text, text);
  const expected = text.slice(text.indexOf("**")).replace("end", "ends");
  assert.deepEqual(source.save(state.doc), { text: expected, difference: null });
});

test("undo spares the words that a colleague typed into what it takes back", () => {
  const blocks = ["|Who|\n|-|\n|bread|", "- bread\n- jam", "```\nbread\njam\n```", "> bread"].map((text) =>
    parse(text).child(0),
  );
  for (const pasted of [...blocks, schema.text(" bread and jam")]) {
    const [ann, ben] = pair();
    ann.at("end.").put(pasted);
    settle(ann, ben);
    ben.at("bread").type(" cheese", () => settle(ann, ben));
    const whole = ben.text();
    ann.at("chee").type("ZZ");
    ann.run(undo);
    for (const command of [undo, redo, undo]) {
      ann.run(command);
      settle(ann, ben);
      if (command === redo) assert.equal(ben.text(), whole);
      else assert.match(ben.text(), /The end\.\s+cheese\n$/);
    }
  }
  for (const command of [addRowAfter, addColumnAfter]) {
    const [ann, ben] = pair();
    ann.at("right").run(command);
    settle(ann, ben);
    ben.at("right").run(goToNextCell(1));
    ben.type("cheese", () => settle(ann, ben));
    ann.run(undo);
    settle(ann, ben);
    assert.equal(ben.text(), TEXT.replace("The end", "cheese\n\nThe end"));
  }
});

test("undo spares a colleague's words that the writer had deleted and brought back", () => {
  const erase = (tab: Tab, count: number, side: -1 | 0) => {
    for (let left = count; left--;) {
      const at = tab.state.selection.from + side;
      tab.dispatch(tab.state.tr.delete(at, at + 1));
    }
  };
  const deletions: [number, (tab: Tab) => void][] = [
    [1, (tab) => tab.at("cheese", true).dispatch(tab.state.tr.deleteSelection())],
    [1, (tab) => tab.at("ead cheese a", true).type("other words")],
    [1, (tab) => erase(tab.at("cheese and"), 14, -1)],
    [1, (tab) => erase(tab.at("br"), 14, 0)],
    [2, (tab) => [erase(tab.at("chee"), 2, -1), erase(tab.at("chse"), 7, -1)]],
    [2, (tab) => [erase(tab.at("cheese"), 6, -1), tab.at("bread ").type("ham")]],
    [1, (tab) => tab.at("jam").dispatch(tab.state.tr.delete(0, tab.state.doc.content.size))],
  ];
  for (const [count, deletion] of deletions) {
    const [ann, ben] = pair();
    const repeat = (command: Command) => {
      for (let left = count; left--;) ann.run(command);
      settle(ann, ben);
    };
    ann.at("end.").put(schema.text(" bread and jam"));
    settle(ann, ben);
    ben.at("bread").type(" cheese", () => settle(ann, ben));
    const whole = ben.text();
    deletion(ann);
    settle(ann, ben);
    const shortened = ben.text();
    repeat(undo);
    repeat(redo);
    assert.equal(ben.text(), shortened, `${deletion}`);
    ben.dispatch(ben.state.tr.insertText("Z", 1));
    settle(ann, ben);
    repeat(undo);
    assert.equal(ben.text().replace(/Z\s*/, "").trim(), whole.trim(), `${deletion}`);
    ann.run(undo);
    settle(ann, ben);
    assert.match(ben.text(), /The end\.\s+cheeseZ?\n/, `${deletion}`);
  }
});

test("words outlive the deletion of their paragraph, whichever is numbered first", () => {
  for (const first of [0, 1]) {
    const tabs = pair();
    tabs[0].at("Topics").type(" for Monday");
    tabs[1].dispatch(tabs[1].state.tr.delete(0, tabs[1].state.doc.child(0).nodeSize));
    settle(tabs[first], tabs[1 - first]);
    assert.equal(tabs[1].text(), TEXT.replace("Topics  __first__.", "for Monday"));
  }
});

test("a table that two people widen and lengthen is mended once", () => {
  const [ann, ben] = pair();
  ann.at("right").run(addRowAfter);
  ben.at("right").run(addColumnAfter);
  settle(ann, ben);
  ann.at("left").type("!");
  settle(ann, ben);
  assert.deepEqual(
    ben.state.doc.child(2).children.map((row) => row.childCount),
    [3, 3, 3],
  );
});

test("typing waits for no merge, unless a colleague reshapes its table", () => {
  const [ann, ben] = pair();
  ann.merge = ben.merge = () => assert.fail("a merge");
  ann.at("left").type(" a");
  ben.at("left", true).run(toggleMark(schema.marks.em));
  ben.at("right").type(" b");
  settle(ann, ben);
  ann.at("right").run(addRowAfter);
  ben.at("end").type("\nof it");
  settle(ann, ben);
});

test("a caret and a hidden comment move with their cell, and a deleted cell's caret leaves the table", () => {
  const [ann, ben] = pair(TEXT.replace("right", "right%%secret%%"));
  ann.at("le");
  ben.at("right").run(move("column", () => 0));
  settle(ben, ann);
  ann.type("a");
  assert.match(ann.text(), /\|right%%secret%%\|leaft *\|/);
  settle(ann, ben);
  ben.at("leaft").run(deleteColumn);
  settle(ben, ann);
  ben.at("Topics").type("!");
  settle(ben, ann);
  ann.type("on");
  assert.match(ann.text(), /\|right%%secret%%\|\n\non\n\nThe end/);
});

test("a caret stays in its word when a colleague joins a cell's paragraphs", () => {
  for (const [back, expected] of [
    [0, "|left!|right|"],
    [2, "|le!ft|right|"],
  ] as const) {
    const [ann, ben] = pair();
    ann.at("le").type("\n");
    settle(ann, ben);
    ben.at("ft");
    ben.dispatch(
      ben.state.tr.setSelection(TextSelection.create(ben.state.doc, ben.state.selection.from - back)),
    );
    ann.run(joinBackward);
    settle(ann, ben);
    ben.type("!");
    assert.ok(ben.text().includes(expected), ben.text());
  }
});

test("a table's edits are merged once, although another tab brings in some of them", () => {
  const [ann, ben] = [new Tab(new Host()), new Tab(new Host())];
  // The daemon would move his value along with her column.
  const merge: MergeNow = ({ mine, since, theirs }) => {
    const [old, now] = [since, mine].map((text) => /left\w*/.exec(text)?.[0] ?? "");
    assert.match(theirs, new RegExp(`right \\| ${old} `));
    return theirs.replace(old, now);
  };
  ann.merge = ben.merge = merge;
  ann.at("right").run(move("column", () => 0));
  settle(ann);
  ben.at("left").type("1");
  settle(ben);
  const branch = ben.host.batches;
  ben.type("2");
  ben.host = ann.host;
  ben.pull();
  ben.type("3");
  ann.show(ann.line.adopt(0, branch, merge));
  settle(ann, ben);
  assert.match(ann.text(), /\|right\|left123\|/);
});

/** A table's Markdown as its rows, without the rule. */
const gridOf = (text: string) =>
  text
    .replace(/ /g, "")
    .match(/^\|[^-].*$/gm)
    ?.join(" ");

/** Ann changes the columns, and then Ben adds a row. */
function withNewRow(change: (ann: Tab) => void, ...values: string[]): [Tab, Tab] {
  const [ann, ben] = pair();
  change(ann);
  settle(ann, ben);
  ben.at("right").run(add("row", "last"));
  for (const value of values) {
    ben.type(value);
    ben.run(goToNextCell(1));
  }
  settle(ann, ben);
  return [ann, ben];
}

test("a colleague's new row keeps its heads when a change of columns is left out", async () => {
  const [ann] = withNewRow((tab) => tab.at("left").run(deleteColumn), "new");
  const ask = async ({ mine, since, theirs }: Texts) => {
    assert.deepEqual([since, mine].map(gridOf), ["|B| |right|", "|B| |right| |new|"]);
    return `${theirs}| | new |\n`;
  };
  const { doc } = await afterMerges(ask, (merge) =>
    ann.line.without([{ tab: ann.line.tab, after: 0 }], merge),
  );
  assert.equal(gridOf(ann.source.save(doc).text), "|A|B| |left|right| ||new|");
});

test("words that are left out come back in no conflict", () => {
  for (const isOneBatch of [true, false]) {
    const addSecret = (tab: Tab) => {
      tab.at("left").run(add("column", "after"));
      if (!isOneBatch) settle(tab);
      tab.type("secret");
    };
    const [ann, ben] = withNewRow(addSecret, "1", "2", "3");
    ben.at("secret").type("his");
    settle(ann, ben);
    const { text } = ann.source.save(ann.line.without([{ tab: ann.line.tab, after: 0 }], conflict).doc);
    assert.equal(gridOf(text), "|A|B| |left|right| |A|his|B| |left||right| |1|2|3|");
  }
});

test("a change of columns is not undone once a colleague has added a row", () => {
  for (const command of [deleteColumn, addColumnAfter]) {
    const [ann] = withNewRow((tab) => tab.at("left").run(command), "new");
    const before = ann.text();
    ann.run(undo);
    assert.equal(ann.text(), before);
  }
});

test("a conflict keeps its writers' names through a further merge", () => {
  const [ann, ben] = pair();
  ben.merge = conflict;
  ann.at("left").run(deleteColumn);
  settle(ann);
  ben.at("left").type("1");
  ben.pull();
  const names = ben.line.doc.child(2).attrs.tabs;
  assert.equal(names, `${ann.line.tab} ${ben.line.tab}`);
  ann.at("right").type("2");
  settle(ben);
  ann.merge = ({ theirs }) => theirs.replace("right", "right2");
  settle(ann, ben);
  assert.equal(ben.line.doc.child(2).attrs.tabs, names);
});

test("hidden comments and unpublished files stay with their writer, and keep their places", () => {
  const own =
    "%%secret one%%\n\nAsk <!-- secret two --> Ben. %%secret 3%%\n\nline\n%%secret 4%%\nmore\n\n<div>\nx\n</div>\n";
  const shared = "\nAsk Ben.\n\nline\nmore\n\n<div>\nx\n</div>\n";
  const [ann, ben] = pair(own, shared);
  settle(ann, ben);
  assert.deepEqual([ann.text(), ann.host.batches], [own, []]);
  ben.at("Ben").type(" and Cleo", () => settle(ann, ben));
  assert.equal(ann.text(), own.replace("Ben", "Ben and Cleo"));

  ann.at("x").type(" <!-- secret five --> y", () => settle(ann, ben));
  ann.at("more").put(schema.node("comment", { text: "%%secret six%%" }));
  ann.put(schema.node("image", { src: "flock.png", alt: "secret seven" }));
  ann.at("line").type(" %%secret eight", () => {
    ben.at("li").type("i");
    ben.run(
      (state, dispatch) => !dispatch?.(state.tr.delete(state.selection.from - 1, state.selection.from)),
    );
    settle(ann, ben);
  });
  ben.dispatch(ben.state.tr.delete(0, ben.state.doc.child(0).nodeSize));
  settle(ann, ben);
  assert.equal(ben.text(), "\nline\nmore\n\n<div>\nx  y\n</div>\n");
  assert.equal(ann.text().match(/secret/g)?.length, 8);
  assert.doesNotMatch(Host.sent.join(), /secret|comment|flock|%%|<!--/);
});

test("a half-typed comment stays private across paragraphs, until its opening marks go", () => {
  const [ann, ben] = pair();
  const exchange = () => {
    ben.at("Topics").type("s");
    settle(ann, ben);
  };
  ann.at("end.").type(" %%Z1\n Z2 Z3\n\nZ4", exchange);
  ann.at("Z2").type("\nZ5", exchange);
  ann.at("two").type(" <!-- Z6\nZ7", exchange);
  ann.at("left").type(" hand", exchange);
  assert.equal(ann.text().match(/Z\d/g)?.length, 7);
  assert.doesNotMatch(Host.sent.join(), /Z/);
  assert.match(ben.text(), /left hand/);
  for (const mark of ["<!--", "%%"]) ann.at(mark, true).dispatch(ann.state.tr.deleteSelection());
  settle(ann, ben);
  assert.equal(ben.text().match(/Z\d/g)?.length, 7);
});

test("a mark that was left open takes no shared text, and shows no later comment", () => {
  for (const stray of [" %% todo", ' printf("%d%%")', " <!-- todo"])
    for (const later of ["%%secret%%", " %% secret %%", "word%%secret%%", "a --> b %%secret%%"]) {
      const [ann, ben] = pair();
      ann.at("Topics").typeWithRules(stray, () => settle(ann, ben));
      ann.at("end.").typeWithRules(later, () => settle(ann, ben));
      assert.match(ben.text(), /\|left\|right\|/);
      assert.match(ann.text(), /%% ?secret ?%%/);
      assert.doesNotMatch(Host.sent.join(), /secret|todo/);
    }
});

test("only a sure mark closes a comment of several paragraphs", () => {
  for (const [keys, comment] of [
    ["%%Z1\nZ2%% open", /Z1\n\nZ2/],
    ["%%\nZ1\n%%\nopen", /Z1/],
    ["%% Z1\nZ2 %%\nopen", /Z1\n\nZ2/],
    ["<!-- Z1\nZ2 --> open", /Z1\n\nZ2/],
    ["%% Z1\n%%Z2%%\n(%%Z3%%)\n%% Z4 %%", /Z4/],
    ['100%%\nopen\nprintf("%d%%")\nopen\n%%Z1%%', /Z1/],
    ["100%% sure %%Z1%% open", /Z1/],
    ["100%% sure %%Z1\nZ2%% open", /Z1\n\nZ2/],
    ["100%% Z1 %%\nopen", /Z1/],
    ["100%%Z1%% open", /Z1/],
    ["500%% Z1 is 700 %% open", /Z1/],
    ["500%% Z1 %%, open", /Z1/],
    ["500%%700 Z1%%", /Z1/],
    ["500%% Z1 %%each", /Z1/],
  ] as const) {
    const [ann, ben] = pair();
    ann.at("end.").typeWithRules(`\n${keys}`, () => settle(ann, ben));
    const text = ann.text();
    assert.match(
      commentSpans(text)
        .map((span) => text.slice(...span))
        .join(),
      comment,
    );
    assert.doesNotMatch(Host.sent.join(), /Z/);
    assert.deepEqual(ben.text().match(/open/g), keys.match(/open/g));
  }
});

test("a half-typed comment stays private through undo, and when it comes back as Markdown", () => {
  const [ann, ben] = pair();
  const erase = (count: number) => {
    const { from } = ann.state.selection;
    ann.dispatch(ann.state.tr.delete(from - count, from));
  };
  ann.at("end").type(" %%ZZ");
  erase(4);
  ann.run(undo);
  ann.at("one").type(" %%Z");
  ann.at("%%Z").type("ZZ");
  erase(2);
  ann.run(undo);
  settle(ann, ben);
  const returned = new Tab(new Host(), TEXT.replace("end", "end \\%\\%ZZ ZZ"));
  settle(returned);
  assert.match(returned.text(), /ZZ ZZ/);
  assert.doesNotMatch(Host.sent.join(), /Z/);
});

test("comments in the indented lines of HTML stay private, also while they are typed", () => {
  const page = "<p>A</p>\n\n    bolt <!-- ZZ --> nut\n\n<p>C</p>\n";
  const [ann, ben] = pair(page, page.replace(" <!-- ZZ -->", ""));
  assert.equal(ann.text(), page);
  ann.at("nut").type("s <!-- ZZZ --> and washers");
  settle(ann, ben);
  assert.match(ben.text(), /washers/);
  assert.doesNotMatch(Host.sent.join(), /Z/);
  const written = ann.text();
  const comments = commentSpans(written).map((span) => written.slice(...span));
  assert.deepEqual(comments.sort(), ["<!-- ZZ -->", "<!-- ZZZ -->"]);
});

test("every tab skips a bad batch, and goes on", () => {
  const insert = (node: object, at = 1) => ({
    stepType: "replace",
    from: at,
    to: at,
    slice: { content: [node] },
  });
  const word = insert({ type: "text", text: "bad" });
  let deep: object = { type: "paragraph" };
  for (let depth = 0; depth < 300; depth++) deep = { type: "blockquote", content: [deep] };
  const cells = Array(99).fill({ type: "table_cell", content: [{ type: "paragraph" }] });
  const rows = [{ type: "table_row", content: cells }, ...Array(99).fill({ type: "table_row" })];
  const steps = [
    insert({ type: "table", content: rows }, 0),
    insert({ type: "script" }),
    insert({ type: "comment", attrs: { text: "%%x%%" } }),
    insert({ type: "heading", attrs: { level: "1 onclick=x" } }, 0),
    insert({ type: "bullet_list", content: [{ type: "text", text: "x" }] }, 0),
    insert({ type: "text", text: "x", marks: [{ type: "tag", attrs: { name: "iframe" } }] }),
    insert(deep, 0),
    { stepType: "attr", pos: 18, attr: "checked", value: "yes" },
    { stepType: "docAttr", attr: "x", value: 1 },
    { ...word, from: 1.5, to: 1.5 },
    { ...word, from: 5, to: 2 },
    { ...word, from: 9999, to: 9999 },
  ];
  const [ann, ben] = pair();
  ann.dispatch(ann.state.tr);
  const texts = [
    ...steps.map((one) => JSON.stringify({ steps: [insert({ type: "text", text: "b" }), one] })),
    "{",
    "null",
    '{"title":1}',
    '{"steps":"x"}',
  ];
  for (const [at, text] of texts.entries()) {
    ann.at("end").type("!");
    ann.host.batches.push({ tab: "bad", seq: at + 1, steps: text });
    settle(ann, ben);
    assert.equal(ben.text(), TEXT.replace("end", `end${"!".repeat(at + 1)}`), text.slice(0, 200));
  }
});

test("after takeovers and splits every typed word is there once", () => {
  for (let round = 1; round <= ROUNDS; round++) {
    let seed = round * 7919;
    const below = (count: number) => {
      seed = (seed * 48271) % 2147483647;
      return seed % count;
    };
    Host.sent = [];
    const main = new Host();
    const tabs = [0, 1, 2, 3].map(
      (at) => new Tab(main, at % 2 ? TEXT.replace("two", "two %%secret%%") : TEXT),
    );
    const words: string[] = [];
    const exchange = () => tabs[below(4)][below(2) ? "push" : "pull"]();
    const act = (tab: Tab) => {
      const kind = below(12);
      if (kind < 3) tab.at(["Topics", "one", "left", "end"][below(4)]);
      else if (kind === 3) tab.type("\n");
      else if (kind === 4 && !tab.state.selection.$from.parentOffset) tab.run(joinBackward);
      else if (kind === 5 && !below(4)) tab.run(wrapIn(schema.nodes.blockquote));
      else if (kind === 6) tab.at("first", true).run(toggleMark(schema.marks.em)) && tab.at("first");
      else if (kind === 7) tab.put(schema.node("comment", { text: "%%secret%%" }));
      else tab.type(` w${words.push(`w${words.length + 1}x`)}x`, exchange);
    };
    const work = () => {
      for (let turn = 0; turn < 25; turn++) act(tabs[below(4)]);
    };
    for (const tab of tabs) tab.at("end");
    work();
    // The next host lacks the last batches.
    for (const tab of tabs) tab.pull();
    const next = new Host(main.batches.slice(0, Math.max(0, main.batches.length - below(6))));
    for (const tab of tabs) tab.host = next;
    work();
    const apart = new Host([...next.batches]);
    const common = next.batches.length;
    tabs[2].host = tabs[3].host = apart;
    work();
    if (below(2)) {
      // The losing side has left, and the daemon has its branch.
      settle(tabs[2], tabs[3]);
      tabs.splice(2, 2, tabs[0], tabs[1]);
      settle(tabs[0], tabs[1]);
      for (const tab of tabs) tab.show(tab.line.adopt(common, apart.batches.slice(common)));
    } else for (const tab of tabs) tab.host = next;
    work();
    settle(...tabs);
    const text = tabs[0].text();
    assert.deepEqual(text.match(/w\d+x/g)?.sort(), words.sort(), `round ${round}: ${text}`);
    assert.doesNotMatch(Host.sent.join(), /secret/);
  }
});

test("a long paste is shared in several batches", () => {
  const words = "lorem 🐟 ipsum ".repeat(200);
  for (const long of [
    `${words}\n\n`.repeat(90),
    `* ${words}\n`.repeat(90),
    `~~~\n${words.repeat(90)}\n~~~`,
  ]) {
    const host = new Host();
    const tabs = [new Tab(host), new Tab(host)];
    const { tr, doc } = tabs[0].state;
    tabs[0].dispatch(tr.insert(doc.child(0).nodeSize, parse(long).content));
    settle(...tabs);
    assert.ok(host.batches.length > 1 && tabs[1].state.doc.eq(tr.doc));
  }
});

test("a draft can be written without one tab's typing", () => {
  const host = new Host();
  const [hers, his] = [new Tab(host), new Tab(host)];
  for (const [tab, word] of [
    [hers, "A"],
    [his, "x"],
    [hers, "B"],
    [his, "y"],
    [hers, "C"],
  ] as const) {
    tab.dispatch(tab.state.tr.insertText(word, tab.state.doc.content.size - 1));
    settle(hers, his);
  }
  const last = (after: number) =>
    hers.line.without([{ tab: his.line.tab, after }]).doc.lastChild?.textContent;
  assert.deepEqual([0, 1, 2].map(last), ["The end.ABC", "The end.AxBC", "The end.AxByC"]);
});
