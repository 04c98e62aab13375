// Pasting into the editor, and copying from it.

import { DOMSerializer, Fragment, type Node, type ResolvedPos, Slice } from "prosemirror-model";
import { Plugin } from "prosemirror-state";
import { markdownOf, schema } from "../markdown/index.ts";
import { holdBackComments, withComments } from "./hidden.ts";
import { blocksOfHtml } from "./html.ts";
import { blocksOfText, isPlain, tableOfText } from "./text.ts";

/** The attribute by which the editor knows its own HTML. That needs no conversion. */
const OWN = "data-pkn-copy";
const isOwn = (html: string) => html.includes(` ${OWN}=""`);

class Copier extends DOMSerializer {
  serializeFragment(...[content, options, target]: Parameters<DOMSerializer["serializeFragment"]>) {
    const made = super.serializeFragment(content, options, target);
    if (!target) {
      made.firstElementChild?.setAttribute(OWN, "");
      holdBackComments(made);
    }
    return made;
  }
}

/** Return the language of text from Visual Studio Code. Its HTML has only the colours of the source. */
const editedLanguage = (data: DataTransfer | null) =>
  /"mode":"([\w+#-]+)"/.exec(data?.getData("vscode-editor-data") ?? "")?.[1];

function blocksOf(html: string, data: DataTransfer | null, $place: ResolvedPos): readonly Node[] {
  const [language, text] = [editedLanguage(data), data?.getData("text/plain") ?? ""];
  if (!language || !text) return blocksOfHtml(html, data?.getData("text/rtf"));
  if (language === "markdown" || language === "plaintext") return blocksOfText(text, $place);
  const code = schema.text(text.replace(/\r\n?/g, "\n"));
  return [
    text.includes("\n")
      ? schema.node("code_block", { language }, code)
      : schema.node("paragraph", null, code),
  ];
}

/** Paragraphs at the ends join the text around the cursor. Any other block stays whole. */
function sliceOf(blocks: readonly Node[]): Slice {
  const depth = (block?: Node) => Number(block?.type === schema.nodes.paragraph);
  return new Slice(Fragment.from(blocks), depth(blocks[0]), depth(blocks.at(-1)));
}

function withoutComments(content: Fragment): Fragment {
  const kept = content.content.filter(({ type }) => type !== schema.nodes.comment);
  return Fragment.from(kept.map((node) => (node.isLeaf ? node : node.copy(withoutComments(node.content)))));
}

/** Return the text that other programs get: words as they are, and several blocks as Markdown. */
function copiedText(slice: Slice): string {
  let content = withoutComments(slice.content);
  for (let depth = Math.min(slice.openStart, slice.openEnd); depth && content.childCount === 1; depth--) {
    const only = content.child(0);
    if (only.isTextblock) return only.children.map((one) => one.text ?? (markdownOf(one) || "\n")).join("");
    if (only.childCount > 1) break;
    content = only.content;
  }
  return markdownOf(content);
}

/** Convert what is pasted or dropped. Pictures stay `data:` addresses, for the editor to attach. */
export function pastePlugin(): Plugin {
  // ProseMirror hands over only the HTML, and Word's pictures are elsewhere on the clipboard.
  let data: DataTransfer | null = null;
  let isParsed = false;
  const plain = DOMSerializer.fromSchema(schema);
  return new Plugin({
    props: {
      handleDOMEvents: {
        paste(_, event) {
          data = event.clipboardData;
        },
        drop(_, event) {
          data = event.dataTransfer;
        },
      },
      transformPastedHTML(html, { state }) {
        if (isOwn(html)) return withComments(html);
        const { content, openStart, openEnd } = sliceOf(blocksOf(html, data, state.selection.$from));
        const holder = document.createElement("div");
        holder.append(plain.serializeFragment(content));
        holder.firstElementChild?.setAttribute("data-pm-slice", `${openStart} ${openEnd} []`);
        return holder.innerHTML;
      },
      // With Shift held, ProseMirror pastes the text as it is.
      clipboardTextParser(text, $place, asItIs) {
        isParsed = !asItIs;
        return (asItIs ? null : sliceOf(blocksOfText(text, $place))) as Slice;
      },
      // ProseMirror would pour a text's first and last block into the line at the cursor.
      transformPasted(slice, { state: { selection } }) {
        const { content, openStart } = slice;
        const whole = isParsed ? sliceOf(content.content) : slice;
        const isList = (isParsed || !openStart) && content.firstChild?.type.name.endsWith("_list");
        isParsed = false;
        // Entries that are pasted into a list join it.
        const joins = isList && selection.$from.node(-1)?.type === schema.nodes.list_item;
        return joins ? new Slice(content, Slice.maxOpen(content, false).openStart, whole.openEnd) : whole;
      },
      clipboardSerializer: new Copier(plain.nodes, plain.marks),
      clipboardTextSerializer: copiedText,
    },
  });
}

/** Convert a clipboard for the Markdown form. Return null if its plain text loses nothing. */
export function markdownOfClipboard(data: DataTransfer): string | null {
  const html = data.getData("text/html");
  if (editedLanguage(data) || isOwn(html)) return null;
  const blocks = html ? blocksOfHtml(html) : tableOfText(data.getData("text/plain"));
  return !blocks || isPlain(blocks) ? null : markdownOf(Fragment.from(blocks));
}
