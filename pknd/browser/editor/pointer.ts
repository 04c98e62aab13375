// Clicks, dropped files, and the parts of pasting that need the form.

import { Fragment, type Node, Slice } from "prosemirror-model";
import { NodeSelection, Plugin, Selection, TextSelection } from "prosemirror-state";
import type { EditorView } from "prosemirror-view";
import { editSelected } from "./dialogs.ts";
import type { Host } from "./host.ts";
import { schema } from "./markdown/index.ts";

const { nodes, marks } = schema;
const ADDRESS = /^(?:https?:\/\/|pkn:)\S+$/;
const INLINE_PICTURE = /^data:(image\/(png|jpeg|gif|webp|avif|bmp|svg)(?:\+xml)?);base64,([\w+/=\s]+)$/;

/** Make attachments of the pictures that pasted HTML carries within itself. */
function withAttachments(content: Fragment, host: Host): Fragment {
  const attached = (node: Node): Node[] => {
    const found = node.type === nodes.image && INLINE_PICTURE.exec(node.attrs.src);
    if (!found) return [node.isLeaf ? node : node.copy(withAttachments(node.content, host))];
    let bytes: Uint8Array<ArrayBuffer>;
    try {
      bytes = Uint8Array.from(atob(found[3]), (letter) => letter.charCodeAt(0));
    } catch {
      return [node];
    }
    // The form says why it refuses a file.
    const src = host.attach(new File([bytes], `picture.${found[2]}`, { type: found[1] }));
    return src ? [node.type.create({ ...node.attrs, src }, null, node.marks)] : [];
  };
  return Fragment.from(content.content.flatMap(attached));
}

function selectAtom(view: EditorView, target: Element): boolean {
  const atom = target.closest(".atom, .wiki-link, .raw-inline, .hidden-comment");
  if (!atom?.parentNode || target.closest("audio, video, summary")) return false;
  const pos = view.posAtDOM(atom.parentNode, [...atom.parentNode.childNodes].indexOf(atom));
  view.dispatch(view.state.tr.setSelection(NodeSelection.create(view.state.doc, pos)));
  view.focus();
  return true;
}

export function pointer(host: Host): Plugin {
  return new Plugin({
    props: {
      transformPasted: (slice) =>
        new Slice(withAttachments(slice.content, host), slice.openStart, slice.openEnd),

      // An address that is pasted over words links them.
      handlePaste({ state, dispatch }, { clipboardData }) {
        const href = clipboardData?.getData("text/plain").trim() ?? "";
        const { selection } = state;
        const isWords =
          selection instanceof TextSelection && !selection.empty && !selection.$from.parent.type.spec.code;
        if (
          !isWords ||
          !ADDRESS.test(href) ||
          ADDRESS.test(state.doc.textBetween(selection.from, selection.to))
        )
          return false;
        dispatch(state.tr.addMark(selection.from, selection.to, marks.link.create({ href })));
        return true;
      },

      // The form attaches dropped files at the caret.
      handleDrop(view, event, _, isMoved) {
        if (!event.dataTransfer?.files.length) return false;
        if (isMoved) {
          event.stopPropagation();
          return false;
        }
        const pos = view.posAtCoords({ left: event.clientX, top: event.clientY })?.pos;
        if (pos !== undefined)
          view.dispatch(view.state.tr.setSelection(Selection.near(view.state.doc.resolve(pos))));
        view.focus();
        return true;
      },

      handleDOMEvents: {
        // Within a drawn formula or picture, ProseMirror would put the caret beside it.
        click: (view, event) => !event.shiftKey && selectAtom(view, event.target as Element),
        dblclick: (view, event) =>
          selectAtom(view, event.target as Element) && editSelected(view.state, view.dispatch, view),
      },

      // A click near the window's edge would move the text, and so end on another line.
      handleScrollToSelection: () => window.event?.type === "mousedown",

      // A click below the last block begins a new line.
      handleClick({ dom, state, dispatch }, _, { target, clientY }) {
        const last = state.doc.lastChild;
        const isBelow =
          target === dom && clientY > (dom.lastElementChild?.getBoundingClientRect().bottom ?? 0);
        if (!isBelow || (last?.type === nodes.paragraph && !last.content.size)) return false;
        const tr = state.tr.insert(state.doc.content.size, nodes.paragraph.create());
        dispatch(tr.setSelection(Selection.atEnd(tr.doc)));
        return true;
      },
    },
  });
}
