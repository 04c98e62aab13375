// The tie between an editor's state and a shared draft.

import { GapCursor } from "prosemirror-gapcursor";
import { type Node, Slice } from "prosemirror-model";
import { type EditorState, Plugin, TextSelection, type Transaction } from "prosemirror-state";
import { isInTable } from "prosemirror-tables";
import { ReplaceStep, type Step, Transform } from "prosemirror-transform";
import { mapWithCells } from "./cell-places.ts";
import { changesOf, stepsBetween } from "./changes.ts";
import { carried, type Line, type Update } from "./line.ts";
import * as hidden from "./private.ts";
import { rebase } from "./rebase.ts";
import type { MergeNow } from "./table-clashes.ts";

/** Marks a transaction that brings colleagues' changes, and the states that it leads to. */
export const REMOTE = "remote";
const remoteDocs = new WeakSet<Node>();
export const isRemote = (state: EditorState) => remoteDocs.has(state.doc);

export interface Shown {
  readonly state: EditorState;
  dispatch(tr: Transaction): void;
}

export class Binding {
  line: Line | null = null;
  pieces: hidden.Piece[] = [];
  /** Called after each change of the writer's. With an error, the editor has left the draft. */
  onTyped: (error?: unknown) => void = () => {};
  private spans: hidden.Span[] = [];
  private isReceiving = false;

  readonly plugin = new Plugin({
    // If every tab mended a colleague's table, it would get each missing cell several times.
    filterTransaction: (tr) => !(this.isReceiving && tr.docChanged) || tr.getMeta(REMOTE) === true,
    // Undo must not join the writer's keys into a range that colleagues have typed in.
    historyPreserveItems: true,
  });

  constructor(private readonly isUnpublished: (name: string) => boolean) {}

  /** Apply a transaction, and share what the writer changed. */
  apply(before: EditorState, root: Transaction): EditorState {
    const { state, transactions } = before.applyTransaction(root);
    const changing = transactions.filter((tr) => tr.docChanged && !tr.getMeta(REMOTE));
    for (const tr of changing) this.spans = hidden.spansAfter(this.spans, tr);
    if (changing.length)
      this.share(
        state.doc,
        changing.flatMap((tr) => tr.steps),
      );
    return state;
  }

  /** The editor shows another text. */
  loaded(doc: Node): void {
    this.spans = [];
    this.share(doc);
  }

  shared(doc: Node): Node {
    return hidden.parted(doc, this.spans, this.isUnpublished).shared;
  }

  /** Tell whether words are held back as the beginning of a comment. */
  holdsWords(doc: Node): boolean {
    return hidden.hasWords(doc, this.spans);
  }

  /** List where the comments begin that a closing mark at `pos` may close. */
  openComments(doc: Node, pos: number): number[] {
    return hidden.openingsBefore(doc, this.spans, pos);
  }

  /** Before publishing: marks in a paragraph that never became a comment are text, which readers get. */
  release(doc: Node): void {
    if (!this.holdsWords(doc)) return;
    this.spans = this.spans.filter(
      (one) => doc.resolve(one[0]).parent.type.spec.code || !hidden.hasWords(doc, [one]),
    );
    this.share(doc);
  }

  /** Show a draft. What the editor has changed since `ancestor` becomes a part of it. */
  bind(view: Shown, line: Line, ancestor: Node | null, merge?: MergeNow): void {
    const { doc } = view.state;
    if (ancestor && ancestor !== doc && !this.spans.length) {
      // A half-typed comment comes back from Markdown as plain text.
      const tr = new Transform(ancestor);
      for (const step of stepsBetween(ancestor, doc)) tr.step(step);
      this.spans = hidden.spansAfter([], tr);
    }
    const first = hidden.parted(doc, this.spans, this.isUnpublished);
    this.spans.push(...hidden.spacesBeside(first.pieces, first.shared, ancestor ?? line.doc));
    const { shared, pieces } = hidden.parted(doc, this.spans, this.isUnpublished);
    const { runs, mapping, changes } = carried(ancestor ?? shared, shared, line.doc, ["", line.tab], merge);
    line.type(runs[0].steps.filter((step) => step !== null));
    [this.line, this.pieces] = [line, pieces];
    this.show(view, { mapping, changes });
  }

  /** Bring the editor up to the draft. */
  show(view: Shown, { mapping, changes, steps }: Update): void {
    if (!this.line) return;
    const { tr, selection, storedMarks, doc: before } = view.state;
    const [old, now] = [this.pieces.length ? this.shared(before) : before, this.line.doc];
    const map = (pos: number, side: number) => mapWithCells(old, now, mapping, pos, side);
    const { doc, pieces, spans, moved } = hidden.rejoined(now, this.pieces, map);
    [this.pieces, this.spans] = [pieces, spans];
    const expected = changes.map(({ from, to, removed }) => {
      const start = hidden.toShown(pieces, from, 1);
      return { from: start, to: Math.max(start, hidden.toShown(pieces, to, -1)), removed };
    });
    for (const step of steps && !pieces.length ? steps : stepsBetween(before, doc, expected)) tr.step(step);
    if (!tr.docChanged) return;
    if (selection instanceof TextSelection) {
      // The caret stays with the writer's own last letter.
      const place = (pos: number) => tr.doc.resolve(moved(pos, pos < selection.to ? 1 : -1));
      const $head = place(selection.head);
      // If its cell is gone, the next words must not enter another one.
      const hasLostCell = isInTable(view.state) && !$head.parent.inlineContent;
      tr.setSelection(
        hasLostCell ? new GapCursor($head) : TextSelection.between(place(selection.anchor), $head, -1),
      );
    } else if (selection instanceof GapCursor) {
      // Its own mapping would put it into the nearest text.
      const $head = tr.doc.resolve(moved(selection.head, -1));
      if (!$head.parent.inlineContent) tr.setSelection(new GapCursor($head));
    }
    remoteDocs.add(tr.doc);
    this.isReceiving = true;
    try {
      view.dispatch(tr.setStoredMarks(storedMarks).setMeta(REMOTE, true).setMeta("addToHistory", false));
    } finally {
      this.isReceiving = false;
    }
  }

  private share(doc: Node, steps: Step[] = []): void {
    const { line } = this;
    if (!line) return;
    try {
      const { shared, pieces } = hidden.parted(doc, this.spans, this.isUnpublished);
      line.type(this.translated(line.doc, steps, shared, pieces));
      this.pieces = pieces;
    } catch (error) {
      this.line = null;
      this.onTyped(error);
      return;
    }
    this.onTyped();
  }

  /** Say the writer's steps in the shared document, from `before` to `after`. */
  private translated(before: Node, steps: Step[], after: Node, pieces: hidden.Piece[]): Step[] {
    // A comment, or some of its words, may have stood in the text only between two of the steps.
    const signs = steps.length > 1 ? /[%<!-]/ : /%%|<!--/;
    const mayHide = signs.test(JSON.stringify(steps)) || (steps.length > 1 && this.pieces.some(isHalfTyped));
    if (steps.length && !mayHide) {
      if (!pieces.length && !this.pieces.length) return steps;
      const cuts = hidden.rangesOf(this.pieces).map(([from, to]) => new ReplaceStep(from, to, Slice.empty));
      const { runs, doc } = rebase([{ id: "own", steps }], [{ id: "cuts", steps: cuts.reverse() }], before);
      if (doc.eq(after)) return runs[0].steps.filter((step) => step !== null);
    }
    const expected = changesOf(steps).map(({ from, to, removed }) => ({
      from: hidden.toShared(pieces, from),
      to: hidden.toShared(pieces, to),
      removed,
    }));
    return stepsBetween(before, after, expected);
  }
}

const isHalfTyped = ({ content, spans }: hidden.Piece) =>
  spans.some(([from, to]) => content.textBetween(from, to).trim());
