// Markdown's shortcuts: typed marks become formats. Backspace right afterwards brings the marks back.

import { InputRule, inputRules, textblockTypeInputRule, wrappingInputRule } from "prosemirror-inputrules";
import type { MarkType, Node } from "prosemirror-model";
import { type EditorState, Plugin, Selection, type Transaction } from "prosemirror-state";
import { findWrapping } from "prosemirror-transform";
import type { EditorProps, EditorView } from "prosemirror-view";
import { commentLength, commentOf, maskedText } from "./comments.ts";
import { followsAmount } from "./markdown/comments.ts";
import { parse, schema } from "./markdown/index.ts";

const { nodes, marks } = schema;
const OUTSIDE_CODE = { inCodeMark: false };

function textBefore(state: EditorState, pos: number): string {
  const $pos = state.doc.resolve(pos);
  return maskedText($pos.parent).slice(0, $pos.parentOffset);
}

/** Within an open ` the signs are code. */
const isInOpenCode = (state: EditorState, pos: number) => textBefore(state, pos).split("`").length % 2 === 0;

/** The pattern's first group is the sign on both sides of the words. */
function markRule(pattern: RegExp, type: MarkType): InputRule {
  const apply = (state: EditorState, [whole, sign]: RegExpMatchArray, start: number, end: number) => {
    if (type !== marks.code && isInOpenCode(state, start)) return null;
    const last = start + whole.length;
    return state.tr
      .insertText(whole.slice(end - start), end)
      .delete(last - sign.length, last)
      .delete(start, start + sign.length)
      .addMark(start, last - 2 * sign.length, type.create())
      .removeStoredMark(type);
  };
  return new InputRule(pattern, apply, OUTSIDE_CODE);
}

/** Let the parser read what was typed, so that it means the same as in the Markdown editor. */
function parsedRule(pattern: RegExp): InputRule {
  const apply = (state: EditorState, [whole]: RegExpMatchArray, start: number, end: number) => {
    const block = whole.includes("\ufffc") || isInOpenCode(state, start) ? null : parse(whole).firstChild;
    if (block?.type !== nodes.paragraph || block.textContent === whole) return null;
    return state.tr.replaceWith(start, end, block.content);
  };
  return new InputRule(pattern, apply, OUTSIDE_CODE);
}

// The `%%` of `for %%i in (a) do echo %%i` open no comment.
const OPENING = /%%(?![a-z] +in +\()(?!(?:~[a-z]*)?[a-z]\b(?<=%%[a-z] +in +\(.*))|<!--/gis;

/** Find the mark that opens a comment at the end of a text. Earlier pairs of marks are words for the readers. */
function lastOpening(text: string): RegExpExecArray | null {
  let pairEnd = 0;
  for (const opening of text.matchAll(OPENING)) {
    const isInRun = opening.index > pairEnd && opening[0] === "%%" && text[opening.index - 1] === "%";
    if (opening.index < pairEnd || isInRun) continue;
    const length = commentLength(text.slice(opening.index));
    if (length) pairEnd = opening.index + length;
    if (pairEnd === text.length) return opening;
  }
  return null;
}

/** Close a hidden comment. It may be longer than a rule's pattern sees, and have links and broken lines. */
function comment(
  state: EditorState,
  [closing]: RegExpMatchArray,
  start: number,
  end: number,
): Transaction | null {
  const opening = lastOpening(textBefore(state, start) + closing);
  if (!opening) return null;
  const from = state.doc.resolve(start).start() + opening.index;
  if (isInOpenCode(state, from)) return null;
  return state.tr.replaceWith(from, end, commentOf(state.doc, from + opening[0].length, start, opening[0]));
}

/** In "100%% sure %%word", the second marks may close a comment or open one, so they do both. */
function reopenComment(state: EditorState, [sign]: RegExpMatchArray, start: number, end: number) {
  const before = state.doc.resolve(start).nodeBefore;
  if (before?.type !== nodes.comment || !/^%%\P{L}(?:.*\s)?%%$/su.test(before.attrs.text)) return null;
  const lead = textBefore(state, start - 1);
  return followsAmount(lead, lead.length) ? state.tr.insertText(`%%${sign}`, start, end) : null;
}

/**
 * Close a comment that began in an earlier paragraph. Only the marks at `typed` count, since another one would take
 * other people's text with it.
 */
export function closeLongComment(typed: (doc: Node, pos: number) => number[]): Plugin[] {
  const close = (state: EditorState, [closing]: string[], start: number, end: number) => {
    const text = maskedText(state.doc);
    const opening = closing === "%%" ? "%%" : "<!--";
    const places = Array.from(text.matchAll(OPENING), (mark) => mark[0] === opening && mark.index);
    const isAbove = (at: number) => at < state.doc.resolve(start).start();
    const from = typed(state.doc, start).findLast((at) => isAbove(at) && places.includes(at));
    if (from === undefined || isInOpenCode(state, from)) return null;
    return state.tr.replaceWith(from, end, commentOf(state.doc, from + opening.length, start, opening));
  };
  // `%%` that follow no word may open a new comment, so they close only when the writer leaves the line.
  const closeAtCaret = ({ state, dispatch }: EditorView) => {
    const { from, empty } = state.selection;
    const tr = empty && textBefore(state, from).endsWith("%%") && close(state, ["%%"], from - 2, from);
    if (tr) dispatch(tr);
    return false;
  };
  const props: EditorProps = {
    handleKeyDown: (view, { key }) => key === "Enter" && closeAtCaret(view),
    handleDOMEvents: { blur: (view) => document.hasFocus() && closeAtCaret(view) },
  };
  const afterWord = new InputRule(/(?<=[\p{L}\p{N}.!?)\]])%%$|-->$/u, close, OUTSIDE_CODE);
  return [inputRules({ rules: [afterWord] }), new Plugin({ props })];
}

function task(
  state: EditorState,
  [, tick]: RegExpMatchArray,
  start: number,
  end: number,
): Transaction | null {
  const tr = state.tr.delete(start, end);
  const $start = tr.doc.resolve(start);
  const checked = tick.toLowerCase() === "x";
  if ($start.node(-1).type === nodes.list_item && $start.index(-1) === 0) {
    return tr.setNodeAttribute($start.before(-1), "checked", checked);
  }
  const range = $start.blockRange();
  if (!range || !findWrapping(range, nodes.bullet_list)) return null;
  tr.wrap(range, [{ type: nodes.bullet_list }, { type: nodes.list_item, attrs: { checked } }]);
  return tr.doc.resolve(range.start).nodeBefore?.type === nodes.bullet_list ? tr.join(range.start) : tr;
}

function divider(state: EditorState, _: RegExpMatchArray, start: number, end: number): Transaction | null {
  const $start = state.doc.resolve(start);
  const index = $start.index(-1);
  if (!$start.node(-1).canReplaceWith(index, index, nodes.horizontal_rule)) return null;
  return state.tr.delete(start, end).insert($start.before(), nodes.horizontal_rule.create());
}

function callout(
  state: EditorState,
  [, kind]: RegExpMatchArray,
  start: number,
  end: number,
): Transaction | null {
  const $start = state.doc.resolve(start);
  const quote = $start.node(-1);
  if (quote.type !== nodes.blockquote || quote.content.size !== end - start + 2) return null;
  const made = nodes.callout.create({ kind }, [nodes.callout_title.create(), nodes.paragraph.create()]);
  const tr = state.tr.replaceWith($start.before(-1), $start.after(-1), made);
  return tr.setSelection(Selection.near(tr.doc.resolve(start)));
}

/** Blocks begin only in a paragraph: "1. " at the start of a heading is a part of the heading. */
function inParagraph(rule: InputRule): InputRule {
  const { match, handler } = rule as unknown as { match: RegExp; handler: typeof task };
  return new InputRule(match, (state, found, start, end) =>
    state.selection.$from.parent.type === nodes.paragraph ? handler(state, found, start, end) : null,
  );
}

export const shortcuts = inputRules({
  rules: [
    textblockTypeInputRule(/^(#{1,6})\s$/, nodes.heading, ([, signs]) => ({ level: signs.length })),
    ...[
      wrappingInputRule(/^[-*+•]\s$/, nodes.bullet_list),
      wrappingInputRule(
        /^(\d{1,3})[.)]\s$/,
        nodes.ordered_list,
        ([, number]) => ({ order: Number(number) }),
        ([, number], list) => list.childCount + list.attrs.order === Number(number),
      ),
      wrappingInputRule(/^>\s$/, nodes.blockquote),
      textblockTypeInputRule(/^```([\w+#-]*)\s$/, nodes.code_block, ([, language]) => ({ language })),
      textblockTypeInputRule(/^\$\$\s$/, nodes.math_block),
      new InputRule(/^\[([ xX]?)\]\s$/, task),
      new InputRule(/^(?:---|—-)$/, divider),
      new InputRule(/^\[!(\w+)\]\s$/, callout),
    ].map(inParagraph),
    markRule(/(?<!`)(`)[^`\s\ufffc](?:[^`\ufffc]*[^`\s\ufffc])?`$/, marks.code),
    markRule(/(?<![*\w])(\*\*)[^*\s](?:[^*]*[^*\s])?\*\*$/, marks.strong),
    markRule(/(?<![*\w])(\*)[^*\s](?:[^*]*[^*\s])?\*$/, marks.em),
    markRule(/(?<![^\s(])(_)[^_\s](?:[^_]*[^_\s])?_$/, marks.em),
    markRule(/(?<!~)(~~)[^~\s](?:[^~]*[^~\s])?~~$/, marks.strike),
    markRule(/(?<![=\w])(==)[^=\s](?:[^=]*[^=\s])?==$/, marks.highlight),
    parsedRule(/!?\[\[[^[\]]+\]\]$/),
    parsedRule(/!?\[[^[\]]+\]\([^()\s]+\)$/),
    parsedRule(/(?<![^\s(])\$[^\s\d$](?:[^$]*[^\s$])?\$$/),
    new InputRule(/%%$|-->$/, comment, OUTSIDE_CODE),
    new InputRule(/(?<=\ufffc)[^\s.,;:!?)\]%]$/u, reopenComment, OUTSIDE_CODE),
  ],
});
