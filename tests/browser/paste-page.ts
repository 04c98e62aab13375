// An editor with nothing but the paste plugin, for the tests that need a browser's clipboard events.

import { AllSelection, EditorState, Selection } from "prosemirror-state";
import { EditorView } from "prosemirror-view";
import { open } from "../../pknd/browser/editor/markdown/index.ts";
import { markdownOfClipboard, pastePlugin } from "../../pknd/browser/editor/paste/index.ts";

function clipboard(formats: Record<string, string>): DataTransfer {
  const data = new DataTransfer();
  for (const [type, content] of Object.entries(formats)) data.setData(type, content);
  return data;
}

function withEditor<T>(text: string, act: (view: EditorView, source: ReturnType<typeof open>) => T): T {
  const source = open(text);
  const state = EditorState.create({
    doc: source.doc,
    selection: Selection.atEnd(source.doc),
    plugins: [pastePlugin()],
  });
  const view = new EditorView(document.body, { state });
  try {
    return act(view, source);
  } finally {
    view.destroy();
  }
}

function send(view: EditorView, type: string, clipboardData: DataTransfer): void {
  view.dom.dispatchEvent(new ClipboardEvent(type, { clipboardData, bubbles: true, cancelable: true }));
}

Object.assign(window, {
  /** Paste at the end of a text, and return what is saved. */
  pasted: (formats: Record<string, string>, text = "") =>
    withEditor(text, (view, source) => {
      send(view, "paste", clipboard(formats));
      view.state.doc.check();
      const saved = source.save(view.state.doc);
      return saved.difference ? `differs: ${JSON.stringify(saved)}` : saved.text;
    }),
  /** Copy a whole text, and return the clipboard's formats. */
  copied: (text: string) =>
    withEditor(text, (view) => {
      const data = new DataTransfer();
      view.dispatch(view.state.tr.setSelection(new AllSelection(view.state.doc)));
      send(view, "copy", data);
      return Object.fromEntries(data.types.map((type) => [type, data.getData(type)]));
    }),
  pastedInForm: (formats: Record<string, string>) => markdownOfClipboard(clipboard(formats)),
});
