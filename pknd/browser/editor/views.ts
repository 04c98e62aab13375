// Node views: the blocks that have buttons, and the parts that the daemon draws.

import type { Node } from "prosemirror-model";
import { Selection } from "prosemirror-state";
import type { EditorView, NodeView, NodeViewConstructor, ViewMutationRecord } from "prosemirror-view";
import { isDiagram } from "./blocks.ts";
import { calloutChoices, capitalised, languageChoices, TONE_ICONS } from "./choices.ts";
import { conflictIn } from "./conflicts.ts";
import { commentWords } from "./dialogs.ts";
import { element, icon, tool } from "./dom.ts";
import { Drawings } from "./drawings.ts";
import type { Host, Keepable } from "./host.ts";
import { commentsIn, markdownOf, parse, schema, sourceOf, toneOf } from "./markdown/index.ts";
import type { Choice, Menu } from "./menu.ts";
import { descriptionOf, pictureIn, showWidth, withWidth } from "./pictures.ts";
import { add } from "./tables.ts";

const { nodes } = schema;
const FIXED = { contenteditable: "false" };
const SOURCE_NAMES: Record<string, string> = {
  front_matter: "Properties",
  definition: "Addresses of links",
  footnote: "Footnote",
  html: "HTML",
};

type GetPos = () => number | undefined;

/** Make a view whose frame, around the content, is none of ProseMirror's business. */
function framed(dom: HTMLElement, contentDOM: HTMLElement, more: Partial<NodeView> = {}): NodeView {
  return {
    dom,
    contentDOM,
    ignoreMutation: (change: ViewMutationRecord) =>
      change.type !== "selection" && !contentDOM.contains(change.target),
    stopEvent: ({ target, type }) =>
      !type.startsWith("dr") && (target as Element).closest?.("button, input, .drawn") != null,
    ...more,
  };
}

/** Put the caret at the end of a node, unless it is within already. */
function enter(view: EditorView, getPos: GetPos): void {
  const pos = getPos() ?? 0;
  const end = pos + (view.state.doc.nodeAt(pos)?.nodeSize ?? 0);
  const { from, to } = view.state.selection;
  if (from <= pos || to >= end)
    view.dispatch(view.state.tr.setSelection(Selection.near(view.state.doc.resolve(end), -1)));
  view.focus();
}

const hasContent = (drawn: DocumentFragment) =>
  Boolean(drawn.textContent?.trim() || drawn.querySelector("img, hr, audio, video"));

/** Read the chosen wording of a conflict. The others showed no hidden comments, so theirs stay too. */
function chosen(conflict: Node, source: string): readonly Node[] {
  const lost = commentsIn(conflict).filter(({ text }) => !source.includes(text));
  const comments = lost.map(({ text }) => nodes.comment.create({ text }));
  // A table's further conflicts have the same writers.
  const blocks = parse(source).children.map((block) =>
    block.attrs.kind === "conflict" ? block.type.create(conflict.attrs, block.content) : block,
  );
  return [...blocks, ...(lost.length ? [nodes.paragraph.create(null, comments)] : [])];
}

const task: NodeViewConstructor = (node, view, getPos) => {
  const content = element("div");
  const box = element("input", { type: "checkbox", tabindex: "-1", "aria-label": "Done", ...FIXED });
  box.checked = node.attrs.checked;
  box.addEventListener("mousedown", (event) => event.preventDefault());
  box.addEventListener("change", () =>
    view.dispatch(view.state.tr.setNodeAttribute(getPos() ?? 0, "checked", box.checked)),
  );
  return framed(element("li", { "data-checked": `${node.attrs.checked}` }, box, content), content);
};

const table: NodeViewConstructor = (_, view, getPos) => {
  const body = element("tbody");
  const buttons = (["row", "column"] as const).map((axis) => {
    const act = () => {
      enter(view, getPos);
      add(axis, "last")(view.state, view.dispatch);
    };
    return tool(`add of-${axis}`, `Add a ${axis}`, act, icon("plus"));
  });
  // The caret scrolls a wide table. Checkers of accessibility do not see that the attribute is inherited.
  const frame = element("div", { class: "table", contenteditable: "true" }, element("table", {}, body));
  return framed(element("div", { class: "grid" }, frame, ...buttons), body);
};

export function nodeViews(
  menu: Menu,
  host: Host,
  keepable: () => Promise<Keepable>,
  ownerOf: (tab: string) => string | undefined,
): Record<string, NodeViewConstructor> {
  const drawings = new Drawings(host);

  function opener(
    view: EditorView,
    getPos: GetPos,
    label: string,
    choices: () => Choice[],
    content: Element | string,
  ) {
    const act = (button: HTMLElement) => {
      const box = button.getBoundingClientRect();
      enter(view, getPos);
      menu.open(label, choices(), box);
    };
    return tool("button plain corner", label, act, content);
  }

  const callout: NodeViewConstructor = ({ attrs: { kind } }, view, getPos) => {
    const content = element("div");
    const button = opener(view, getPos, "Kind of callout", calloutChoices, icon(TONE_ICONS[toneOf(kind)]));
    const dom = element("div", { class: `box box-${toneOf(kind)}`, role: "note" }, button, content);
    // Readers see the kind in place of an empty title.
    dom.style.setProperty("--kind", JSON.stringify(capitalised(kind)));
    return framed(dom, content);
  };

  const code: NodeViewConstructor = (node, view, getPos) => {
    const content = element("code");
    const name = node.attrs.language || "Code";
    const button = opener(view, getPos, `${name}: choose the language`, languageChoices, name);
    return framed(
      element("div", { class: "code" }, button, element("pre", { spellcheck: "false" }, content)),
      content,
    );
  };

  /** The choice among a conflict's wordings. */
  function wordings(node: Node, view: EditorView, getPos: GetPos): HTMLElement | null {
    const conflict = node.attrs.kind === "conflict" ? conflictIn(sourceOf(node)) : null;
    if (!conflict) return null;
    const button = (label: string, act: () => void) =>
      Object.assign(tool("button", label, act, label), { tabIndex: 0 });
    const keep = (kept: string[]) => {
      const pos = getPos();
      if (pos === undefined || !view.state.doc.nodeAt(pos)?.eq(node)) return;
      const tr = view.state.tr.replaceWith(pos, pos + node.nodeSize, chosen(node, conflict.keeping(kept)));
      view.dispatch(tr.setSelection(Selection.near(tr.doc.resolve(pos))));
      view.focus();
    };
    const sides = conflict.samples.map((sample, index) => {
      const words = element("div", {}, sample || element("i", {}, "Nothing"));
      if (sample)
        drawings.draw(
          words,
          () => sample,
          (drawn) => hasContent(drawn) && words.replaceChildren(drawn),
        );
      const owners = [
        ...new Set<string | undefined>(node.attrs.tabs.split(" ")[index]?.split(",").map(ownerOf)),
      ];
      const owner = owners.every(Boolean) && conflict.samples.length === 2 ? owners.join(" and ") : "";
      const name = element("small", {}, host.sides[index] ?? (owner || `Wording ${index + 1}`));
      const keepThis = button("Keep this", () => keep(conflict.wordings[index]));
      return element("div", {}, name, words, keepThis);
    });
    const header = element(
      "p",
      {},
      element("b", {}, "This place has more than one wording."),
      host.sides.length ? "" : " Choose now, or leave it for later.",
    );
    const footer = element(
      "p",
      { class: "row" },
      button("Edit the source", () => enter(view, getPos)),
    );
    // The text around the conflict may have changed since the button was offered.
    const keepAll = button(sides.length > 2 ? "Keep all" : "Keep both", async () => {
      const kept = (await keepable())[conflict.marked];
      if (kept === undefined) keepAll.remove();
      else keep(kept.split("\n"));
    });
    keepable().then((found) => found[conflict.marked] !== undefined && footer.prepend(keepAll));
    return element("div", { class: "wordings" }, header, element("div", {}, ...sides), footer);
  }

  /** A block that shows its rendering, and its source while the caret is within. */
  const drawnBlock: NodeViewConstructor = (first, view, getPos) => {
    const content = element("code");
    const shown = element("div", { class: "drawn", ...FIXED });
    const name =
      first.type === nodes.math_block
        ? "Formula"
        : isDiagram(first)
          ? "Diagram"
          : (SOURCE_NAMES[first.attrs.kind] ?? "Source");
    const source = element("pre", { spellcheck: "false", "data-name": name }, content);
    const dom = element("div", { class: "sourced" }, source, shown);
    shown.addEventListener("click", (event) => {
      if ((event.target as Element).closest(".wordings :not(a), summary, audio, video")) return;
      event.preventDefault();
      enter(view, getPos);
    });
    let drawnNode: Node | null = null;
    const update = (node: Node) => {
      if (!node.sameMarkup(first)) return false;
      if (node === drawnNode) return true;
      drawnNode = node;
      const choice = wordings(node, view, getPos);
      drawings.forget(dom);
      if (choice) shown.replaceChildren(choice);
      else
        drawings.draw(
          dom,
          () => markdownOf(node),
          (drawn) => shown.replaceChildren(...(hasContent(drawn) ? [drawn] : [])),
        );
      return true;
    };
    update(first);
    return framed(dom, content, { update, destroy: () => drawings.forget(dom) });
  };

  /** An inline node that shows `words` until its rendering arrives. */
  function drawnInline(first: Node, words: string, view: EditorView, getPos: GetPos): NodeView {
    const dom = element("span", { class: "atom" }, words);
    let node = first;
    const resize = () => showWidth(view, dom, () => node, getPos);
    const address = node.type === nodes.image && host.pictureOf(node.attrs.src);
    if (address)
      dom.replaceChildren(element("img", { src: address, alt: node.attrs.alt, draggable: "false" }));
    resize();
    drawings.draw(
      dom,
      () => markdownOf(nodes.paragraph.create(null, node.mark([]))),
      (drawn) => {
        const only =
          drawn.children.length === 1 && drawn.firstElementChild?.matches("p")
            ? drawn.firstElementChild
            : drawn;
        // A kept drawing may show an earlier file of this name.
        if (address) drawn.querySelector("img")?.setAttribute("src", address);
        if (address ? drawn.querySelector("figure img") : hasContent(drawn))
          dom.replaceChildren(...only.childNodes);
        resize();
      },
    );
    // A picture that only changes its width is not loaded again.
    const update = (next: Node) => {
      if (!(next.eq(node) || (pictureIn(dom) && withWidth(next, 1).eq(withWidth(node, 1))))) return false;
      node = next;
      resize();
      return true;
    };
    // The browser would drag the whole picture by its grip.
    dom.addEventListener("dragstart", (event) => dom.querySelector(".grip:hover") && event.preventDefault());
    dom.addEventListener(
      "click",
      (event) => (event.target as Element).closest("a") && event.preventDefault(),
    );
    return { dom, update, destroy: () => drawings.forget(dom) };
  }

  // Without a view of its own a node is drawn as the schema says.
  const plain = undefined as unknown as NodeView;
  return {
    callout,
    table,
    list_item: (node, ...more) => (node.attrs.checked === null ? plain : task(node, ...more)),
    code_block: (node, ...more) => (isDiagram(node) ? drawnBlock : code)(node, ...more),
    math_block: drawnBlock,
    raw_block: drawnBlock,
    image: (node, view, getPos) => drawnInline(node, descriptionOf(node.attrs) || "Picture", view, getPos),
    math: (node, view, getPos) => drawnInline(node, node.attrs.tex, view, getPos),
    wiki_link: (node, view, getPos) =>
      node.attrs.embed ? drawnInline(node, node.attrs.target, view, getPos) : plain,
    comment: ({ attrs }) => ({
      dom: element(
        "span",
        { class: "hidden-comment", title: "Only you see this" },
        icon("lock"),
        commentWords(attrs.text),
      ),
    }),
  };
}
