// The format bar. It floats at a selection or link. On a narrow screen it stays above the keyboard.

import { redo } from "prosemirror-history";
import type { MarkType } from "prosemirror-model";
import { liftListItem, sinkListItem } from "prosemirror-schema-list";
import { type Command, type EditorState, NodeSelection, Plugin, type PluginView } from "prosemirror-state";
import { isInTable } from "prosemirror-tables";
import type { EditorView } from "prosemirror-view";
import { around, isDrawn } from "./blocks.ts";
import * as choices from "./choices.ts";
import { editLink, editSelected, linkAt, removeLink, selectedAtom } from "./dialogs.ts";
import { element, icon, keyName, place, tool } from "./dom.ts";
import type { Host } from "./host.ts";
import { MARKS } from "./keys.ts";
import { markdownOf, schema } from "./markdown/index.ts";
import type { Choice, Menu } from "./menu.ts";
import { undoOrUnformat } from "./paste/index.ts";
import * as pictures from "./pictures.ts";

const { nodes } = schema;
const NARROW = matchMedia("(width < 60rem)");

interface Tool {
  button: HTMLButtonElement;
  isShown(state: EditorState): unknown;
  refresh?(state: EditorState): void;
}

function hasMark({ selection, storedMarks, doc }: EditorState, type: MarkType): boolean {
  if (selection.empty) return Boolean(type.isInSet(storedMarks ?? selection.$from.marks()));
  return selection.ranges.some(({ $from, $to }) => doc.rangeHasMark($from.pos, $to.pos, type));
}

/** The Markdown of the link at the caret, if there is one. */
function linkSource(state: EditorState): string | null {
  const atom = selectedAtom(state);
  if (atom?.type === nodes.wiki_link)
    return markdownOf(nodes.paragraph.create(null, atom.type.create({ ...atom.attrs, embed: false })));
  const link = linkAt(state);
  return link && markdownOf(nodes.paragraph.create(null, schema.text("link", [link.mark])));
}

class Bar implements PluginView {
  private readonly dom = element("div", {
    class: "menu format",
    role: "toolbar",
    "aria-label": "Format",
    hidden: "",
  });
  private readonly listening = new AbortController();
  private readonly view: EditorView;
  private readonly menu: Menu;
  private readonly host: Host;
  private tools: Tool[] = [];
  private isSelecting = false;
  /** The keyboard has asked for the bar, so it shows all that works at the caret. */
  private isCalled = false;

  constructor(view: EditorView, menu: Menu, host: Host) {
    this.view = view;
    this.menu = menu;
    this.host = host;
    view.dom.after(this.dom);
    const on = (target: EventTarget | null, type: string, listener: (event: never) => void) =>
      target?.addEventListener(type, listener as EventListener, { signal: this.listening.signal });
    const selecting = (isSo: boolean) => () => {
      this.isSelecting = isSo;
      this.update();
    };
    on(view.dom, "mousedown", selecting(true));
    for (const type of ["mouseup", "dragend"]) on(document, type, selecting(false));
    on(view.dom, "focus", () => {
      this.isCalled = false;
      this.update();
    });
    on(view.dom.parentElement, "focusout", () => setTimeout(() => this.update()));
    for (const type of ["resize", "scroll"]) on(visualViewport, type, () => this.update());
    on(document, "scroll", () => this.update());
    on(view.dom, "keydown", (event: KeyboardEvent) => {
      if (event.key !== "F10" || !event.altKey) return;
      event.preventDefault();
      this.isCalled = true;
      this.update();
      this.buttons()[0]?.focus();
    });
    on(this.dom, "keydown", (event: KeyboardEvent) => {
      const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
      const buttons = this.buttons();
      if (step)
        buttons.at((buttons.indexOf(event.target as HTMLButtonElement) + step) % buttons.length)?.focus();
      else if (event.key === "Escape") view.focus();
    });
    on(this.dom, "mousedown", (event: Event) => event.preventDefault());
  }

  update(): void {
    const { state } = this.view;
    const hasFocus = this.view.dom.parentElement?.contains(document.activeElement);
    const isWanted =
      NARROW.matches || this.isCalled || (!this.isSelecting && (!state.selection.empty || linkAt(state)));
    if (!hasFocus || !isWanted) {
      if (!this.dom.hidden) this.dom.hidden = true;
      return;
    }
    if (!this.tools.length) {
      this.tools = this.makeTools();
      this.dom.append(...this.tools.map((one) => one.button));
    }
    for (const { button, isShown, refresh } of this.tools) {
      button.hidden = !isShown(state);
      if (!button.hidden) refresh?.(state);
    }
    this.dom.hidden = !this.buttons().length;
    if (NARROW.matches) {
      const covered = visualViewport ? innerHeight - visualViewport.height - visualViewport.offsetTop : 0;
      this.dom.style.cssText = `bottom: ${Math.max(0, covered)}px`;
      return;
    }
    const { from, to } = state.selection;
    const [start, end] = [this.view.coordsAtPos(from, 1), this.view.coordsAtPos(to, -1)];
    this.dom.style.bottom = "";
    place(
      this.dom,
      pictures.selectedPicture(this.view)?.closest(".atom")?.getBoundingClientRect() ?? {
        ...start,
        left: start.top === end.top ? Math.min(start.left, end.left) : start.left,
        bottom: Math.min(end.bottom, innerHeight / 2 + start.bottom / 2),
      },
      "above",
    );
  }

  destroy(): void {
    this.listening.abort();
    this.dom.remove();
  }

  private buttons(): HTMLButtonElement[] {
    return this.tools.map((one) => one.button).filter((button) => !button.hidden);
  }

  private makeTools(): Tool[] {
    const { view, host } = this;
    const button = (label: string, command: Command, ...content: (Node | string)[]) => {
      const act = () => {
        view.focus();
        command(view.state, view.dispatch, view);
      };
      return tool("button plain", label, act, ...content);
    };
    const opener = (label: string, list: () => Choice[], ...content: (Node | string)[]) => {
      const made = tool(
        "button plain",
        label,
        () => this.menu.open(label, list(), made.getBoundingClientRect()),
        ...content,
      );
      made.ariaHasPopup = "listbox";
      return made;
    };
    const isWhole = () => NARROW.matches || this.isCalled;
    const isText = (state: EditorState) =>
      !(state.selection instanceof NodeSelection) && (isWhole() || !state.selection.empty);
    const isProse = (state: EditorState) => isText(state) && !state.selection.$from.parent.type.spec.code;
    const within = (name: string) => (state: EditorState) =>
      isWhole() && around(state.selection.$from, nodes[name]);
    const isPicture = () => pictures.selectedPicture(view);
    const takesCaption = (state: EditorState) => isPicture() && selectedAtom(state)?.type === nodes.image;
    const sizer = (label: string, command: Command, content: Node | string = label) => ({
      button: button(label, command, content),
      isShown: isPicture,
    });
    const kind = element("span");
    const kinds = opener("Kind of text", () => choices.kindChoices(view.state), kind, icon("down"));
    const address = element("span");
    const opening = tool("button plain address", "Open the link", () => this.openLink(), address);

    return [
      {
        button: opener("Insert", () => choices.insertChoices(view, host), icon("plus")),
        isShown: (state) => isWhole() && isProse(state),
      },
      {
        button: kinds,
        isShown: (state) => isText(state) && !isInTable(state) && !isDrawn(state.selection.$from.parent),
        refresh(state) {
          const name = choices.kindName(state);
          if (kind.textContent !== name) kind.textContent = name;
          kinds.ariaLabel = `${name}: change the kind of text`;
        },
      },
      {
        button: opener("Table", () => choices.tableChoices(view), "Table", icon("down")),
        isShown: (state) => isText(state) && isInTable(state),
      },
      { button: opener("Kind of callout", choices.calloutChoices, icon("info")), isShown: within("callout") },
      {
        button: opener("Language", choices.languageChoices, "Language", icon("down")),
        isShown: within("code_block"),
      },
      {
        button: button("Indent", sinkListItem(nodes.list_item), icon("indent")),
        isShown: within("list_item"),
      },
      {
        button: button("Outdent", liftListItem(nodes.list_item), icon("outdent")),
        isShown: within("list_item"),
      },
      ...MARKS.map(({ label, icon: name, key, type, command }) => {
        const made = Object.assign(button(label, command, icon(name)), {
          title: `${label} (${keyName(key)})`,
        });
        return {
          button: made,
          isShown: isProse,
          refresh: (state: EditorState) => made.setAttribute("aria-pressed", `${hasMark(state, type)}`),
        };
      }),
      {
        button: opening,
        isShown: (state) => linkAt(state) ?? selectedAtom(state)?.type === nodes.wiki_link,
        refresh(state) {
          const href: string = linkAt(state)?.mark.attrs.href ?? "";
          address.textContent = /^https?:/.test(href) ? `Open ${href.replace(/^https?:\/\//, "")}` : "Open";
          opening.ariaLabel = address.textContent;
        },
      },
      {
        button: button("Link", editLink(host), icon("link")),
        isShown: (state) => isProse(state) && !linkAt(state),
      },
      { button: button("Change the link", editLink(host), icon("pencil")), isShown: linkAt },
      { button: button("Remove the link", removeLink, icon("close")), isShown: linkAt },
      {
        button: tool(
          "button plain commenting",
          "Comment",
          () => host.comment?.(),
          icon("comment"),
          "Comment",
        ),
        isShown: (state) => host.comment && isText(state) && !state.selection.empty,
      },
      sizer("Smaller", pictures.shrinkPicture, icon("rule")),
      sizer("Larger", pictures.growPicture, icon("plus")),
      sizer("Full width", pictures.widenPicture),
      sizer("Usual size", pictures.resetPicture),
      { button: button("Caption", editSelected, icon("pencil"), "Caption"), isShown: takesCaption },
      {
        button: button("Change", editSelected, icon("pencil"), "Change"),
        isShown: (state) => selectedAtom(state) && !takesCaption(state),
      },
      {
        button: button(
          "Remove",
          (state, dispatch) => Boolean(dispatch?.(state.tr.deleteSelection())),
          icon("trash"),
        ),
        isShown: (state) => state.selection instanceof NodeSelection,
      },
      { button: button("Undo", undoOrUnformat, icon("undo")), isShown: () => NARROW.matches },
      { button: button("Redo", redo, icon("redo")), isShown: (state) => NARROW.matches && redo(state) },
      {
        button: opener("Move or delete", () => choices.blockChoices(view.state), icon("more")),
        isShown: isWhole,
      },
    ];
  }

  /** Only the daemon knows where a title or path leads. */
  private async openLink(): Promise<void> {
    const source = linkSource(this.view.state);
    const [shown] = source ? await this.host.render([source]) : [];
    const href = shown?.querySelector("a[href]")?.getAttribute("href");
    if (href) open(href, "_blank", "noopener,noreferrer");
  }
}

export const formatBar = (menu: Menu, host: Host) =>
  new Plugin({ view: (view) => new Bar(view, menu, host) });
