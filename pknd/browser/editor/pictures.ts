// A picture's width and caption. The width stands behind the description, as in Obsidian: `![Kitchen|320](…)`.

import { closeHistory } from "prosemirror-history";
import type { Attrs, Node } from "prosemirror-model";
import { type Command, NodeSelection } from "prosemirror-state";
import type { EditorView } from "prosemirror-view";
import { element } from "./dom.ts";
import { schema } from "./markdown/index.ts";

const SIZE = /\|(\d{1,4})(?:x\d{1,4})?$/;
const FILE_NAME = /\S\.[A-Za-z]\w{1,3}$/;
const LEAST_PX = 32;
/** The text's width on a large screen. A phone must be able to choose it too. */
const FULL_PX = 704;
const STEP_PX = 64;

/** In `![[pond.png|200]]` the width stands alone. */
const sizedWords = ({ alt, label }: Attrs): string =>
  alt ?? (SIZE.exec(`|${label}`)?.index === 0 ? `|${label}` : (label ?? ""));
export const widthOf = (attrs: Attrs) => Number(SIZE.exec(sizedWords(attrs))?.[1] ?? 0);
export const descriptionOf = (attrs: Attrs) => sizedWords(attrs).replace(SIZE, "");

export const captionOf = (attrs: Attrs): string =>
  attrs.title ?? (FILE_NAME.test(descriptionOf(attrs)) ? "" : descriptionOf(attrs));

export const embedLabel = (words: string, width: number) => [words, width].filter(Boolean).join("|") || null;

const takesWidth = ({ type, attrs }: Node) => type === schema.nodes.image || attrs.embed;

/** Describe a picture. Every release shows a title as the caption, but not one word, nor words with a width. */
export function described(words: string, width: number): Attrs {
  const needsTitle = words && !FILE_NAME.test(words) && (width || !words.includes(" "));
  return { alt: width ? `${words}|${width}` : words, title: needsTitle ? words : null };
}

/** Give a picture a width, or with 0 its usual one. Its caption stays. */
export function withWidth(node: Node, width: number): Node {
  const { type, attrs } = node;
  if (!takesWidth(node)) return node;
  if (attrs.embed) return type.create({ ...attrs, label: embedLabel(descriptionOf(attrs), width) });
  const { alt, title } = described(descriptionOf(attrs), width);
  return type.create({ ...attrs, alt, title: attrs.title ?? (title?.includes(" ") ? title : null) });
}

export const pictureIn = (atom: Element) =>
  atom.querySelector<HTMLImageElement>(":scope > img, :scope > figure > img");

export function selectedPicture(view: EditorView): HTMLImageElement | null {
  const { selection } = view.state;
  if (!(selection instanceof NodeSelection && takesWidth(selection.node))) return null;
  return pictureIn(view.nodeDOM(selection.from) as Element);
}

const bounded = (width: number) => Math.round(Math.max(LEAST_PX, Math.min(width, FULL_PX)));

function resizing(next: (width: number) => number): Command {
  return ({ selection, tr }, dispatch, view) => {
    const picture = view && selectedPicture(view);
    if (!picture) return false;
    const { node, from } = selection as NodeSelection;
    // Steps on attributes keep the selection, and never double a picture that two people resize.
    for (const [name, value] of Object.entries(
      withWidth(node, next(widthOf(node.attrs) || picture.width)).attrs,
    ))
      if (value !== node.attrs[name]) tr.setNodeAttribute(from, name, value);
    dispatch?.(closeHistory(tr));
    return true;
  };
}

export const shrinkPicture = resizing((width) => Math.min(width, bounded(width - STEP_PX)));
export const growPicture = resizing((width) => Math.max(width, bounded(width + STEP_PX)));
export const widenPicture = resizing(() => FULL_PX);
export const resetPicture = resizing(() => 0);

/** Show a node's width in its drawing, and add the grip that drags it. */
export function showWidth(
  view: EditorView,
  atom: HTMLElement,
  node: () => Node,
  getPos: () => number | undefined,
): void {
  const picture = pictureIn(atom);
  if (!picture || !takesWidth(node())) return;
  const show = () => {
    const width = widthOf(node().attrs);
    if (width) picture.width = width;
    else picture.removeAttribute("width");
  };
  show();
  if (atom.querySelector(".grip")) return;
  const grip = atom.appendChild(element("span", { class: "grip", title: "Drag to resize" }));
  let start: { x: number; width: number } | null = null;
  let dragged = 0;
  grip.addEventListener("pointerdown", (event) => {
    if (event.button) return;
    event.preventDefault();
    grip.setPointerCapture(event.pointerId);
    [start, dragged] = [{ x: event.clientX, width: picture.width }, 0];
  });
  grip.addEventListener("pointermove", ({ clientX }) => {
    if (!start) return;
    dragged = bounded(start.width + (clientX - start.x) * (atom.matches(":dir(rtl)") ? -1 : 1));
    picture.width = dragged;
  });
  grip.addEventListener("pointerup", () => {
    const pos = getPos();
    if (!start || !dragged || pos === undefined) return;
    view.dispatch(view.state.tr.setSelection(NodeSelection.create(view.state.doc, pos)));
    resizing(() => dragged)(view.state, view.dispatch, view);
    view.focus();
  });
  grip.addEventListener("lostpointercapture", () => {
    start = null;
    show();
  });
}
