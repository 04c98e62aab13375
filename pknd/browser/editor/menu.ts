// The one list of choices. The focus stays in the text, which passes its keys on.

import { Plugin } from "prosemirror-state";
import type { EditorView } from "prosemirror-view";
import { type Box, element, icon, place } from "./dom.ts";
import { isRemote } from "./live/binding.ts";

export interface Choice {
  label: string;
  detail?: string;
  icon?: string;
  /** A shortcut to learn. */
  hint?: string;
  run(view: EditorView): void;
}

const LIST = "editor-choices";

export class Menu {
  /** The plugin that has opened the list closes it too. A list of a button closes with the next change. */
  owner: unknown = null;
  /** Called when the writer closes the list without a choice. */
  onDismiss = () => {};
  private readonly list = element("div", { id: LIST, class: "menu choices", role: "listbox", tabindex: "0" });
  private choices: Choice[] = [];
  private at = 0;
  private view!: EditorView;

  readonly plugin = new Plugin({
    props: { handleKeyDown: (_, event) => this.handleKey(event) },
    view: (view) => {
      this.view = view;
      const listening = new AbortController();
      const { signal } = listening;
      const pressed = (event: Event) =>
        this.list.contains(event.target as Node) ? event.preventDefault() : this.dismiss();
      document.addEventListener("mousedown", pressed, { signal, capture: true });
      view.dom.addEventListener("blur", () => this.dismiss(), { signal });
      const follow = () =>
        this.list.isConnected && place(this.list, view.coordsAtPos(view.state.selection.from), "below");
      addEventListener("resize", follow, { signal });
      return {
        update: ({ state }, before) => {
          if (state.doc !== before.doc && isRemote(state)) return;
          if (!this.owner && (state.doc !== before.doc || !state.selection.eq(before.selection)))
            this.close();
        },
        destroy: () => {
          listening.abort();
          this.close();
        },
      };
    },
  });

  open(name: string, choices: Choice[], box: Box, owner: unknown = null): void {
    if (!choices.length) {
      this.close();
      return;
    }
    const words = (list: Choice[]) => JSON.stringify(list.map((one) => [one.label, one.detail]));
    // New rows would lose a click that has begun, and undo the arrow keys.
    const isSame = words(choices) === words(this.choices);
    this.choices = choices;
    this.owner = owner;
    if (!isSame) this.list.replaceChildren(...choices.map((one, index) => this.row(one, index)));
    this.list.ariaLabel = name;
    if (!this.list.isConnected) this.view.dom.after(this.list);
    if (!owner) this.view.focus();
    this.view.dom.setAttribute("aria-controls", LIST);
    place(this.list, box, "below");
    this.highlight(isSame ? this.at : 0);
  }

  close(): void {
    if (!this.choices.length) return;
    this.choices = [];
    this.owner = null;
    this.list.remove();
    for (const name of ["aria-controls", "aria-activedescendant"]) this.view.dom.removeAttribute(name);
  }

  private dismiss(): void {
    this.onDismiss();
    this.close();
  }

  private row(choice: Choice, index: number): HTMLElement {
    const words = element("div", {}, element("bdi", {}, choice.label));
    const row = element("div", { id: `${LIST}-${index}`, class: "entry", role: "option" }, words);
    if (choice.detail) words.append(" ", element("small", {}, choice.detail));
    if (choice.icon) {
      const shape = icon(choice.icon);
      row.prepend(choice.detail ? element("span", { class: "tile large" }, shape) : shape);
    }
    if (choice.hint) row.append(element("kbd", { class: "end", "aria-hidden": "true" }, choice.hint));
    row.addEventListener("click", () => this.choose(index));
    return row;
  }

  private highlight(at: number): void {
    this.at = (at + this.choices.length) % this.choices.length;
    const rows = [...this.list.children] as HTMLElement[];
    for (const [index, row] of rows.entries()) row.ariaSelected = `${index === this.at}`;
    const { id, offsetTop, offsetHeight } = rows[this.at];
    const least = offsetTop + offsetHeight - this.list.clientHeight;
    this.list.scrollTop = Math.min(offsetTop, Math.max(this.list.scrollTop, least));
    this.view.dom.setAttribute("aria-activedescendant", id);
  }

  private choose(index: number): void {
    const choice = this.choices[index];
    this.dismiss();
    choice.run(this.view);
  }

  private handleKey({ key, isComposing, ctrlKey, metaKey, shiftKey }: KeyboardEvent): boolean {
    if (!this.choices.length || isComposing || ctrlKey || metaKey || shiftKey) return false;
    if (key === "ArrowDown" || key === "ArrowUp") this.highlight(this.at + (key === "ArrowUp" ? -1 : 1));
    else if (key === "Enter" || key === "Tab") this.choose(this.at);
    else if (key === "Escape") this.dismiss();
    else return false;
    return true;
  }
}
