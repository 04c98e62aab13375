// Lists that open while one types: blocks after /, pages after [[ and people after @.

import { closeHistory } from "prosemirror-history";
import { type EditorState, Plugin, type PluginView } from "prosemirror-state";
import type { EditorView } from "prosemirror-view";
import { insertChoices } from "./choices.ts";
import { inlineOf } from "./dialogs.ts";
import type { Host, Offer } from "./host.ts";
import { isRemote } from "./live/binding.ts";
import { schema } from "./markdown/index.ts";
import type { Choice, Menu } from "./menu.ts";

const LOOKED_BACK_CHARS = 110;
const TRIGGERS = [
  ["titles", /!?\[\[([^[\]|\ufffc]{0,100})$/],
  // In Thai, Japanese, Chinese and Korean, no space comes before the sign.
  [
    "people",
    /(?<![/`]|(?![\u0e00-\u0eff\u3040-\u30ff\u3400-\u9fff\uac00-\ud7af])[\p{L}\p{N}])[@＠]((?:[^\s@\ufffc]{1,40}(?: [^\s@\ufffc]{1,40})?)?)$/u,
  ],
  ["blocks", /(?<![^\s\ufffc])\/((?:[\p{L}\d][\p{L}\d' ]{0,30})?)$/u],
] as const;
const NAMES = { titles: "Pages", people: "People", blocks: "Insert" };

interface Typed {
  source: keyof typeof NAMES;
  words: string;
  from: number;
  embeds: boolean;
}

function typedAt({ selection: { $from, empty } }: EditorState): Typed | null {
  const { parent, parentOffset: at } = $from;
  if (!empty || !parent.isTextblock || parent.type.spec.code || schema.marks.code.isInSet($from.marks()))
    return null;
  const before = parent.textBetween(Math.max(0, at - LOOKED_BACK_CHARS), at, null, "\ufffc");
  for (const [source, pattern] of TRIGGERS) {
    const found = pattern.exec(before);
    if (found)
      return { source, words: found[1], from: $from.pos - found[0].length, embeds: found[0][0] === "!" };
  }
  return null;
}

const begins = (text: string, typed: string) => ` ${text}`.toLowerCase().includes(` ${typed}`.toLowerCase());

class Completion implements PluginView {
  private typed: Typed | null = null;
  private offers: Offer[] = [];
  /** The start of a trigger whose list the writer has closed. */
  private dismissed = -1;
  private readonly view: EditorView;
  private readonly menu: Menu;
  private readonly host: Host;

  constructor(view: EditorView, menu: Menu, host: Host) {
    this.view = view;
    this.menu = menu;
    this.host = host;
    menu.onDismiss = () => {
      this.dismissed = this.typed?.from ?? this.dismissed;
      this.typed = null;
    };
  }

  update({ state }: EditorView, before: EditorState): void {
    const hasChanged = state.doc !== before.doc;
    if (!hasChanged && state.selection.eq(before.selection)) return;
    if (hasChanged && isRemote(state)) {
      // A colleague's typing only moves an open list.
      const moved = typedAt(state);
      if (this.dismissed >= 0) this.dismissed = moved?.from ?? -1;
      if (this.typed && moved?.words === this.typed.words) this.typed.from = moved.from;
      else if (this.menu.owner === this) this.menu.close();
      return;
    }
    // Moving the caret opens nothing.
    const now = hasChanged ? typedAt(state) : null;
    if (now?.from !== this.dismissed) this.dismissed = -1;
    if (now?.from !== this.typed?.from) this.offers = [];
    this.typed = this.dismissed < 0 ? now : null;
    if (this.typed) this.offer(this.typed);
    else if (this.menu.owner === this) this.menu.close();
  }

  private async offer(typed: Typed): Promise<void> {
    if (typed.source === "blocks") {
      const words = typed.words.split(" ");
      const all = insertChoices(this.view, this.host);
      const fitting = all.filter((one) =>
        words.every((word) => begins(`${one.label} ${one.also ?? ""}`, word)),
      );
      const rank = ({ label }: Choice) => Number(!label.toLowerCase().startsWith(typed.words.toLowerCase()));
      this.show(
        typed,
        fitting.toSorted((one, other) => rank(one) - rank(other)),
      );
      return;
    }
    // Enter may come before the daemon's answer. Until then, only offers with the typed words stay.
    const show = (offers: Offer[]) =>
      this.show(
        typed,
        offers.map((one) => choiceOf(one, typed)),
      );
    show(this.offers.filter(({ label }) => begins(label, typed.words)));
    const offers = await this.host.complete(typed.source, typed.words).catch(() => []);
    if (this.typed !== typed) return;
    this.offers = offers;
    show(offers);
  }

  private show(typed: Typed, choices: Choice[]): void {
    const replacing = choices.map((choice) => ({
      ...choice,
      run(view: EditorView) {
        view.dispatch(closeHistory(view.state.tr.delete(typed.from, view.state.selection.from)));
        choice.run(view);
      },
    }));
    this.menu.open(NAMES[typed.source], replacing, this.view.coordsAtPos(typed.from), this);
  }
}

function choiceOf({ label, detail, insert }: Offer, { source, embeds }: Typed): Choice {
  const run = ({ state: { tr }, dispatch }: EditorView) => {
    if (source === "people") dispatch(tr.insertText(`${insert.trimEnd()} `));
    else dispatch(tr.insert(tr.selection.from, inlineOf(embeds ? `!${insert}` : insert)));
  };
  return { label, detail, run };
}

export const completion = (menu: Menu, host: Host) =>
  new Plugin({ view: (view) => new Completion(view, menu, host) });
