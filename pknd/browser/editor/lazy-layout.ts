// A long text is laid out only near the window (see visual.css), which makes opening and typing quicker.
// Browsers move the caret past blocks without a layout. So a key that could reach one has the whole text laid out.

import { Plugin } from "prosemirror-state";
import type { EditorView } from "prosemirror-view";

const LAID_OUT = "laid-out";

function isCaretInWindow(view: EditorView): boolean {
  const { top, bottom } = view.coordsAtPos(view.state.selection.head);
  return bottom > 0 && top < innerHeight;
}

export const lazyLayout = new Plugin({
  props: {
    handleDOMEvents: {
      keydown(view, { key }) {
        // ProseMirror owns the classes of the text itself.
        const classes = view.dom.parentElement?.classList;
        if (!classes || classes.contains(LAID_OUT)) return;
        if (key === "PageUp" || key === "PageDown" || !isCaretInWindow(view)) classes.add(LAID_OUT);
      },
    },
  },
});
