// ProseMirror as its makers ship it for Markdown, in the place of pkn's editor. See editor.py.

import { baseKeymap } from "prosemirror-commands";
import { history } from "prosemirror-history";
import { keymap } from "prosemirror-keymap";
import { defaultMarkdownParser } from "prosemirror-markdown";
import { EditorState } from "prosemirror-state";
import { EditorView } from "prosemirror-view";

const form = document.querySelector("[data-editor]") as HTMLFormElement;
const doc = defaultMarkdownParser.parse((form.elements.namedItem("text") as HTMLTextAreaElement).value);
new EditorView(form.querySelector("[data-visual]"), {
  state: EditorState.create({ doc, plugins: [history(), keymap(baseKeymap)] }),
  attributes: { role: "textbox", "aria-label": "Text of the page" },
});
form.dataset.mode = "visual";
