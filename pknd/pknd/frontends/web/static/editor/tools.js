// @ts-nocheck
// Small tools of the editor's scripts.
import { bandLine } from "../workplace/band.js";

/** @typedef {HTMLFormElement & { elements: Record<string, HTMLTextAreaElement> }} Form */

export function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

/** @type {(parent: ParentNode, selector: string) => HTMLElement} Find an element that the template always has. */
export const part = (parent, selector) => parent.querySelector(selector);

export const newId = () => crypto.getRandomValues(new Uint32Array(2)).join("");

export const action = (words, onclick) => element("button", { type: "button", className: "button plain", onclick }, words);

const troubleLine = bandLine();

// Say in the top bar whether the draft is saved. Screen readers speak only the trouble.
export function showState(words, trouble = "") {
  const state = document.querySelector("[data-draft-state]");
  if (state.textContent !== words) state.textContent = words;
  if (troubleLine.textContent !== trouble) troubleLine.textContent = trouble;
  state.dataset.draftState = words;
}

// A warning stays while the user types on.
export function showSaving() {
  if (!troubleLine.textContent && !document.body.hasAttribute("data-stopped")) showState("Saving…");
}

// Change a text as typing would. Only execCommand keeps the browser's history for undo.
export function replace(field, start, end, text, from = start + text.length, to = from) {
  field.focus();
  field.setSelectionRange(start, end);
  const changes = text !== field.value.slice(start, end);
  if (changes && !(field === document.activeElement && document.execCommand(text ? "insertText" : "delete", false, text))) {
    field.setRangeText(text);
    field.dispatchEvent(new Event("input", { bubbles: true }));
  }
  field.setSelectionRange(from, to);
}

// Safari ends a composition before the key that confirms it, and marks that key only by this code.
export const composes = (event) => event.isComposing || event.keyCode === 229;

export const lineStart = (text, at) => (at ? text.lastIndexOf("\n", at - 1) + 1 : 0);

export function inCodeBlock(text, at) {
  let open = "";
  for (const [, fence] of text.slice(0, at).matchAll(/^[ \t>]*(`{3,}(?!.*`)|~{3,})/gm)) {
    if (!open) open = fence;
    else if (fence.startsWith(open)) open = "";
  }
  return Boolean(open);
}

/** @type {(form: Form, address: string, fields: Record<string, string> | string[][]) => Promise<any>} Post a question about the draft. */
export async function ask(form, address, fields) {
  const body = new URLSearchParams(fields);
  body.set("token", form.elements.token.value);
  return (await fetch(address, { method: "POST", body })).json();
}
