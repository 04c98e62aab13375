// The visual editor: a view of one text, and what its form asks of it.

import { dropCursor } from "prosemirror-dropcursor";
import { gapCursor } from "prosemirror-gapcursor";
import { closeHistory, history } from "prosemirror-history";
import { keymap } from "prosemirror-keymap";
import type { Node } from "prosemirror-model";
import { EditorState, Selection, TextSelection } from "prosemirror-state";
import { isInTable, tableEditing } from "prosemirror-tables";
import { EditorView } from "prosemirror-view";
import { Anchors } from "./anchors.ts";
import { formatBar } from "./bar.ts";
import { frontMatterFirst, insertBlock, isFrontMatter } from "./blocks.ts";
import { completion } from "./completion.ts";
import { inlineOf } from "./dialogs.ts";
import { directions } from "./directions.ts";
import { handles } from "./handles.ts";
import { caretHints, linkHints } from "./hints.ts";
import type { Host, Keepable } from "./host.ts";
import { keys } from "./keys.ts";
import { lazyLayout } from "./lazy-layout.ts";
import { Binding, REMOTE } from "./live/binding.ts";
import { cursors } from "./live/cursors.ts";
import { sparingUndo } from "./live/undo.ts";
import { commentsIn, missingIn, open, parse, type Source, schema } from "./markdown/index.ts";
import { mentions } from "./mentions.ts";
import { Menu } from "./menu.ts";
import { pastePlugin } from "./paste/index.ts";
import { growPicture, shrinkPicture } from "./pictures.ts";
import { pointer } from "./pointer.ts";
import { closeLongComment, shortcuts } from "./rules.ts";
import { tidyTables } from "./tables.ts";
import { type Parted, withoutTitle } from "./title.ts";
import { nodeViews } from "./views.ts";

/** The top bar and a phone's format bar cover this much of the window. */
const COVERED_PX = { top: 72, bottom: 72, left: 8, right: 8 };

/** Make the state of an editor. Of two plugins that handle an event, the first one wins. */
function stateOf(doc: Node, menu: Menu, host: Host, binding: Binding, anchors: Anchors): EditorState {
  const plugins = [
    lazyLayout,
    binding.plugin,
    sparingUndo,
    cursors,
    menu.plugin,
    completion(menu, host),
    shortcuts,
    ...closeLongComment((shown, pos) => binding.openComments(shown, pos)),
    keymap({ "-": shrinkPicture, "+": growPicture, "=": growPicture }),
    ...keys(host),
    pointer(host),
    pastePlugin(),
    history(),
    gapCursor(),
    dropCursor({ class: "drop-cursor", color: false, width: 2 }),
    tableEditing({ allowTableNodeSelection: true }),
    tidyTables,
    frontMatterFirst,
    directions,
    caretHints,
    linkHints,
    mentions(host),
    anchors.plugin,
    formatBar(menu, host),
    ...handles(menu, host),
  ];
  const start = isFrontMatter(doc.firstChild) ? doc.child(0).nodeSize : 0;
  return EditorState.create({ doc, plugins, selection: Selection.near(doc.resolve(start)) });
}

export class Editor {
  readonly view: EditorView;
  readonly binding: Binding;
  readonly anchors = new Anchors();
  source!: Source;
  hasCaret = false;
  /** Called when the writer has moved the caret, or typing has only taken it along. */
  onSelected = (_isTakenAlong: boolean) => {};
  /** Name the writer at a tab of the shared draft, as in "Ben’s". */
  ownerOf = (_tab: string): string | undefined => undefined;
  private readonly host: Host;
  private readonly menu = new Menu();
  private parted!: Parted;
  private last: ({ doc: Node } & ReturnType<Source["save"]>) | null = null;
  private asked: { doc: Node; answer: Promise<Keepable> } | null = null;

  constructor(place: HTMLElement, text: string, host: Host) {
    this.host = host;
    this.binding = new Binding((name) => host.isUnpublished(name));
    this.view = new EditorView(place, {
      state: this.read(text),
      nodeViews: nodeViews(
        this.menu,
        host,
        () => this.keepable(),
        (tab) => this.ownerOf(tab),
      ),
      attributes: {
        class: "prose",
        role: "textbox",
        "aria-multiline": "true",
        "aria-label": "Text of the page",
        lang: place.dataset.lang ?? "",
      },
      scrollMargin: COVERED_PX,
      scrollThreshold: COVERED_PX,
      dispatchTransaction: (tr) => {
        const { selection } = this.view.state;
        this.view.updateState(this.binding.apply(this.view.state, tr));
        if (tr.docChanged) host.changed();
        if (tr.getMeta("uiEvent") && commentsIn(tr.doc).length > commentsIn(tr.before).length) host.hid();
        if ((tr.docChanged || tr.selectionSet) && !tr.getMeta(REMOTE))
          this.onSelected(
            tr.docChanged && selection.empty && selection.map(tr.doc, tr.mapping).eq(tr.selection),
          );
      },
    });
    this.view.dom.addEventListener("focus", () => {
      this.hasCaret = true;
      this.onSelected(false);
    });
  }

  /** Show another text, which begins a new history. */
  load(text: string): void {
    this.view.updateState(this.read(text));
    this.hasCaret = this.view.hasFocus();
    this.binding.loaded(this.view.state.doc);
  }

  /** Take the spelling of untouched parts from another text. */
  respell(text: string, title: string): void {
    this.parted = withoutTitle(text, title);
    this.source = open(this.parted.body);
    this.last = null;
  }

  /** Write the Markdown. Untouched parts keep their spelling. */
  text(): string {
    return this.parted.whole(this.saved().text, this.host.title());
  }

  /** Read the Markdown back. If it differs from what is shown, put the caret there and return its words. */
  difference(): string | null {
    const { difference } = this.saved();
    if (difference) this.pointAt(difference.pos);
    return difference?.seen ?? null;
  }

  private pointAt(pos: number): void {
    const { doc, tr } = this.view.state;
    this.view.dispatch(tr.setSelection(Selection.near(doc.resolve(Math.min(pos, doc.content.size)))));
  }

  /** Ask the daemon for the readers' page. Return the first words that it lacks, unless `published` lost them too. */
  async unread(published: string): Promise<string | null> {
    const missing = async (text: string, doc: Node) => missingIn((await this.host.render([text]))[0], doc);
    const now = await missing(this.saved().text, this.view.state.doc);
    const before = now.length ? await missing(published, parse(published)) : [];
    const first = now.find(({ words }) => !before.some((one) => one.words === words));
    if (first) this.pointAt(first.pos);
    return first?.words ?? null;
  }

  /** Replace what is shown by what its Markdown says, as a step that can be undone. */
  showAsSaved(): void {
    const { doc, tr, selection } = this.view.state;
    const text = this.text();
    tr.replaceWith(0, doc.content.size, parse(this.saved().text).content);
    tr.setSelection(Selection.near(tr.doc.resolve(Math.min(selection.from, tr.doc.content.size))));
    this.view.dispatch(closeHistory(tr).scrollIntoView());
    if (this.saved().difference) this.load(text);
    this.focus();
  }

  focus(): void {
    this.view.focus();
  }

  /** Return the ends of the selection in the DOM, if the text has had the caret. */
  selectedPoints(): [globalThis.Node, number][] {
    const { from, to } = this.view.state.selection;
    const points = this.hasCaret ? [from, to].map((pos) => this.view.domAtPos(pos, -1)) : [];
    return points.map(({ node, offset }) => [node, offset]);
  }

  selectPoints(points: [globalThis.Node, number][]): void {
    const { doc, tr, selection } = this.view.state;
    // A new editor's caret stands behind the front matter.
    const [$from, $to = $from] = points.map((point) =>
      doc.resolve(Math.max(selection.from, this.view.posAtDOM(...point))),
    );
    if ($from) this.view.dispatch(tr.setSelection(TextSelection.between($from, $to)));
  }

  /** Put an attachment on a line of its own at the caret, or at the end if the text never had the caret. */
  insert(markdown: string): void {
    const { view } = this;
    const content = inlineOf(markdown);
    view.dispatch(
      closeHistory(
        this.hasCaret ? view.state.tr : view.state.tr.setSelection(Selection.atEnd(view.state.doc)),
      ),
    );
    if (isInTable(view.state) && this.hasCaret)
      view.dispatch(view.state.tr.insert(view.state.selection.$head.pos, content));
    else insertBlock(schema.nodes.paragraph.create(null, content), "behind")(view.state, view.dispatch);
    // Undoing the next words must not take the file away.
    view.dispatch(closeHistory(view.state.tr));
    this.focus();
  }

  removeFile(name: string): void {
    const { tr, doc } = this.view.state;
    doc.descendants((node, pos) => {
      if (node.type === schema.nodes.image && node.attrs.src === name)
        tr.delete(tr.mapping.map(pos), tr.mapping.map(pos + 1));
    });
    this.view.dispatch(tr);
  }

  /** Tell whether a picture or link names a file. Hidden comments do not count. */
  hasFile(name: string): boolean {
    let has = false;
    this.view.state.doc.descendants((node) => {
      has ||= node.attrs.src === name || node.marks.some(({ attrs }) => attrs.href === name);
    });
    return has;
  }

  /** Let the pictures and links that name a file lead to its published item. */
  renameFile(name: string, address: string): void {
    const { tr, doc } = this.view.state;
    doc.descendants((node, pos) => {
      if (node.attrs.src === name) tr.setNodeAttribute(pos, "src", address);
      const link = node.marks.find(({ attrs }) => attrs.href === name);
      if (link) tr.addMark(pos, pos + node.nodeSize, link.type.create({ ...link.attrs, href: address }));
    });
    this.view.dispatch(tr.setMeta("addToHistory", false));
  }

  /** One request answers for all conflicts of the text. */
  private async keepable(): Promise<Keepable> {
    // A node view asks while its document is still being drawn.
    await Promise.resolve();
    const { doc } = this.view.state;
    if (this.asked?.doc !== doc) this.asked = { doc, answer: this.host.keepable(this.saved().text) };
    // Without an answer, the writer can still keep one wording or edit the source.
    return this.asked.answer.catch(() => ({}));
  }

  /** Write the text and read it back. Drafts get this text too, since the check may have repaired it. */
  private saved(): ReturnType<Source["save"]> {
    const { doc } = this.view.state;
    if (this.last?.doc !== doc) this.last = { doc, ...this.source.save(doc) };
    return this.last;
  }

  private read(text: string): EditorState {
    this.respell(text, this.host.title());
    return stateOf(this.source.doc, this.menu, this.host, this.binding, this.anchors);
  }
}
