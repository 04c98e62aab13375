// One tab's part in writing together: the daemon's events, the editor, and the ways into a running draft.

import type { Node } from "prosemirror-model";
import { isInTable } from "prosemirror-tables";
import type { Editor } from "../editor.ts";
import { Masks } from "../markdown/comments.ts";
import type { Batch, Fields } from "./batches.ts";
import { stepsBetween } from "./changes.ts";
import { type Cursor, cursorOf, cursorsKey, drawn } from "./cursors.ts";
import { Draft, type Start } from "./draft.ts";
import { batchesOf, type Earlier, replayed, stagesOf } from "./earlier.ts";
import { newName, type Update, updateOf } from "./line.ts";
import { afterMerges, answered, type MergeNow, Unmerged } from "./table-clashes.ts";

const POINT_MS = 100;
/** A cursor that rests is sent again, so that colleagues need not follow it through ever more batches. */
const REST_MS = 3000;
/** On Android a composition also ends without an event. */
const COMPOSING_MS = 50;
/** How long a tab waits for its own words to enter a new draft, before it shows that draft without them. */
const HANDOVER_MS = 3000;

/** A tab whose batches are published only up to the number `after`. */
export interface Typist {
  tab: string;
  after: number;
  name: string;
  own: boolean;
  absent: boolean;
  discarded: boolean;
}

export type LiveEvent =
  | ({ type: "draft"; versions: string[]; held: string[] } & Start)
  | { type: "batches"; keep: number; batches: Batch[]; head: string }
  | { type: "loose"; keep: number; batches: Batch[] }
  | {
      type: "people";
      people: { id: string; name: string; hue: string; own: boolean }[];
      cursors: Cursor[];
      behind: boolean;
      peers: boolean;
      typists: Typist[];
    };
export type FormEvent =
  LiveEvent | { type: "earlier"; drafts: Earlier[] } | { type: "ended"; reason: string; message: string };

/** The point of a draft that a form's text has reached. The form keeps it, with its own copy of the text. */
export interface Note {
  key: string;
  tab: string;
  count: number;
  last: string;
  clock: Record<string, number>;
  /** The people at the tabs with unpublished batches. */
  authors: Record<string, string | undefined>;
  /** The text has changes that the draft lacks. */
  ahead: boolean;
  /** The draft's text at that point. It outlasts the draft, which a colleague may publish. */
  since?: string;
}

/** The services that a session needs from the form around it. */
export interface Desk {
  send(message: object): void;
  /** Merge two texts that came from `since`, or else from the form's versions. `mine` keeps its comments. */
  merge(texts: { mine: string; theirs: string; since?: string }): Promise<string>;
  /** The first batches of a draft are here, so it can be joined. */
  ready(): void;
  /** The draft, its fields or the pending batches have changed. */
  changed(): void;
  failed(error: unknown): void;
  /** Ask the daemon for a text without its hidden comments. */
  shared(text: string): Promise<string>;
}

const marksIn = (text: string) => text.split(/%%|<!--/).length - 1;

export class Session {
  readonly tab = newName();
  draft: Draft | null = null;
  versions = "";
  /** Resolves when the editor saves in the spelling of the draft's start. */
  spelled: Promise<void> = Promise.resolve();
  typists: Typist[] = [];
  hasPeers = false;
  private readonly authors = new Map<string, string | undefined>();
  /** What each author's wording of a conflict is called. */
  private readonly owners = new Map<string | undefined, string>();
  private isAlone = true;
  private awaitedMerges = 0;
  private cursors: Cursor[] = [];
  private readonly held: (() => void)[] = [];
  private pointing = { timer: 0, due: Infinity, sent: "" };
  /** The draft that the editor showed before the daemon began another. */
  private former: Draft | null = null;
  /** The tabs whose unpublished batches the new draft still lacks, and the end of the wait for them. */
  private handover = { tabs: [] as string[], timer: 0 };
  private readonly opened: { doc: Node; shared: Node };

  constructor(
    private readonly editor: Editor,
    private readonly desk: Desk,
  ) {
    const { doc } = editor.view.state;
    this.opened = { doc, shared: editor.binding.shared(doc) };
    editor.binding.onTyped = (error) => (error ? desk.failed(error) : this.whenComposed(() => this.offer()));
    editor.onSelected = (isTakenAlong) => this.point(isTakenAlong ? REST_MS : POINT_MS);
    editor.ownerOf = (tab) =>
      tab === this.draft?.line.tab ? "Yours" : this.owners.get(this.authors.get(tab));
  }

  get isBound(): boolean {
    return this.draft !== null && this.editor.binding.line === this.draft.line;
  }

  /** Tell whether the editor still shows the former draft, in which its typing waits. */
  get isChangingDraft(): boolean {
    return this.former !== null;
  }

  get isSettled(): boolean {
    return this.isBound && !this.draft?.line.hasOffers;
  }

  /** Describe the point that the editor has reached. It must have joined. */
  note(withText = false): Note {
    const draft = (this.former ?? this.draft) as Draft;
    const { entries, hasOffers, confirmed } = draft.line;
    const ahead = hasOffers || this.editor.binding.holdsWords(this.editor.view.state.doc);
    const clock: Note["clock"] = {};
    for (const { tab, seq } of entries) clock[tab] = seq;
    const typed = [draft.line.tab, ...this.typists.map(({ tab }) => tab)];
    const authors = Object.fromEntries(typed.map((tab) => [tab, this.authors.get(tab)]));
    const point = {
      key: draft.key,
      tab: draft.line.tab,
      count: entries.length,
      last: entries.at(-1)?.id ?? "",
    };
    return { ...point, ahead, clock, authors, ...(withText && { since: draft.textOf(confirmed) }) };
  }

  hasMet(note: Note | null): boolean {
    const { draft } = this;
    return !!note && note.key === draft?.key && (draft.line.entries[note.count - 1]?.id ?? "") === note.last;
  }

  /** Tell whether the editor shows batches of a draft that the daemon no longer holds. */
  wouldLose(held: string[]): boolean {
    return this.isBound && !!this.draft?.line.entries.length && !held.includes(this.draft.key);
  }

  /** Write the draft without the unpublished batches of some tabs. Only with `merge` is it fit to publish. */
  without(typists: readonly Typist[], merge?: MergeNow): Required<Fields> & { text: string } {
    const draft = this.draft as Draft;
    const { doc, fields } = draft.line.without(typists, merge);
    return { ...fields, text: draft.textOf(doc, fields.title) };
  }

  /** Do an act that needs tables merged. Meanwhile events wait, since one may begin another draft. */
  merging<T>(act: (merge: MergeNow) => T): Promise<T> {
    this.awaitedMerges++;
    return afterMerges((texts) => this.desk.merge(texts), act).finally(() => {
      this.awaitedMerges--;
      this.release();
    });
  }

  /** Take the user's unpublished changes out of the draft, for all who are in it. */
  takeBack(merge: MergeNow): void {
    if (!this.draft) return;
    const { line } = this.draft;
    const own = this.typists.filter((one) => one.own);
    const { doc, fields } = line.without(own, merge, true);
    const steps = stepsBetween(line.doc, doc);
    line.type(steps, fields);
    this.show(updateOf(steps));
    this.offer();
  }

  /** Write an earlier draft's text without and with the changes that it would bring. */
  textsOf(earlier: Earlier): string[] {
    const old = replayed(earlier);
    const { doc } = old.line.without(earlier.discarded);
    return [old.textOf(old.line.docAt(earlier.known), old.title), old.textOf(doc)];
  }

  /** A colleague's change would end an input method's composition, and leave its half-made letters. */
  whenComposed(act: () => void): void {
    if (this.held.push(act) === 1) this.release();
  }

  private release(): void {
    while (this.held.length && !this.awaitedMerges) {
      if (this.editor.view.composing) {
        setTimeout(() => this.release(), COMPOSING_MS);
        return;
      }
      this.held.shift()?.();
    }
  }

  /** Do an act that may need a table merged. Until the daemon has answered, events wait, and the writer types on. */
  private withMerges(act: (merge: MergeNow) => void, merges = new Map<string, string>()): void {
    try {
      act((texts) => answered(merges, texts));
    } catch (error) {
      if (!(error instanceof Unmerged)) throw error;
      this.awaitedMerges++;
      const retry = (text: string) => this.withMerges(act, merges.set(JSON.stringify(error.texts), text));
      this.desk
        .merge(error.texts)
        .then(async (text) => {
          while (this.editor.view.composing) await new Promise((done) => setTimeout(done, COMPOSING_MS));
          if (this.draft) retry(text);
        })
        .catch((failure) => this.draft && this.desk.failed(failure))
        .finally(() => {
          this.awaitedMerges--;
          this.release();
        });
    }
  }

  take(event: LiveEvent): void {
    this.withMerges((merge) => this.takeNow(event, merge));
  }

  private takeNow(event: LiveEvent, merge: MergeNow): void {
    // The browser reports a click or an arrow key's move a moment later. A redraw before that would undo it.
    document.dispatchEvent(new Event("selectionchange"));
    if (event.type === "draft") {
      this.pointing.sent = "";
      this.draft?.line.reconnected();
      if (event.key === this.draft?.key) return;
      if (this.isBound) this.beginHandover();
      this.draft = new Draft(event, this.editor.source);
      this.versions = event.versions.join(" ");
    } else if (event.type === "people") {
      [this.cursors, this.typists, this.hasPeers] = [event.cursors, event.typists, event.peers];
      for (const { id, name, own } of event.people) this.owners.set(id, own ? "Yours" : `${name}’s`);
      const wasAlone = this.isAlone;
      this.isAlone = event.people.length < 2;
      if (wasAlone) this.point(POINT_MS);
      this.draw();
    } else if (this.draft) {
      const { line } = this.draft;
      const isFirst = !line.head;
      const { keep, batches } = event;
      for (const { tab, by } of batches) this.authors.set(tab, by);
      const update =
        event.type === "loose"
          ? line.adopt(keep, batches, merge)
          : line.receive(keep, batches, event.head, merge);
      if (this.former) {
        if (this.handover.tabs.every((tab) => line.entries.some((one) => one.tab === tab))) this.follow();
      } else if (isFirst) this.desk.ready();
      else this.show(update);
      this.offer();
      this.desk.changed();
    }
  }

  /** Tell whether the daemon took a comment out of the draft's start that this editor reads as text. */
  wouldExpose(versions: string, stored: string): boolean {
    if (!this.draft || versions !== this.versions) return false;
    return marksIn(new Masks().mask(stored)) > marksIn(this.draft.text);
  }

  /** Tell the same of a text that was written apart. */
  async wouldExposeOwn(text: string): Promise<boolean> {
    const shown = marksIn(new Masks().mask(text));
    return shown > 0 && shown > marksIn(await this.desk.shared(text));
  }

  /** Join with a text that has nothing new but what was typed since the editor opened it. */
  join(versions: string, note: Note | null): void {
    if (!this.draft) return;
    const { editor, draft } = this;
    const isStart = !note && versions === this.versions;
    const opened = editor.view.state.doc === this.opened.doc ? null : this.opened.shared;
    this.bind(isStart && !draft.line.entries.length ? draft.line.start : opened);
    if (!isStart && note?.key !== draft.key) this.respell(draft);
  }

  /** Join with a text that was written apart. `text` reads it, and `load` shows the merged one. */
  async joinWith(text: () => string, load: (text: string) => void, versions: string, note: Note | null) {
    const { draft } = this;
    if (!draft || this.isBound) return;
    const { entries, doc } = draft.line;
    const met = this.hasMet(note) ? note : null;
    const later = entries.slice(met?.count ?? 0);
    if (met ? later.every(({ tab }) => tab === met.tab) : !later.length && versions === this.versions)
      return this.bind(doc);
    const [mine, theirs] = [text(), draft.textOf(doc)];
    const ancestor = draft.docOf(theirs);
    const since = met ? draft.textOf(draft.line.docAt(met.count)) : note?.since;
    const merged = await this.desk.merge({ mine, theirs, ...(since !== undefined && { since }) });
    if (draft !== this.draft || mine !== text())
      await this.joinWith(text, load, versions, note && { ...note, since });
    else {
      load(merged);
      this.bind(ancestor);
    }
  }

  /** Offer the changes of an earlier draft. They come back as batches, once, however many tabs do this. */
  async joinEarlier(earlier: Earlier): Promise<void> {
    const { draft } = this;
    if (!draft) return;
    const stages = await stagesOf(earlier, draft, (texts) => this.desk.merge(texts));
    let offered = "";
    const offer = () =>
      this.withMerges((merge) => {
        const { head, isBeforeStart } = draft.line;
        if (draft !== this.draft || offered === head || isBeforeStart) return;
        const { key, known } = earlier;
        this.desk.send({ type: "join", key, known, head, batches: batchesOf(stages, draft.line, merge) });
        offered = head;
      });
    draft.line.needsStart = true;
    this.offer();
    offer();
    this.joining.set(earlier.key, offer);
  }

  /** The earlier drafts that are offered at each head, until the daemon no longer lists them. */
  readonly joining = new Map<string, () => void>();

  /** Share a new title or new tags. The last change counts. */
  set(fields: Fields): void {
    if (!this.isBound && !this.former) return;
    (this.former ?? this.draft)?.line.type([], fields);
    this.offer();
  }

  leave(): void {
    this.editor.binding.line = this.draft = this.former = null;
    this.cursors = [];
    this.joining.clear();
    this.draw();
  }

  /** Tell the colleagues where the caret is, within some milliseconds. */
  point(within: number): void {
    const { pointing, editor } = this;
    const due = performance.now() + within;
    if (!this.isBound || this.isAlone || pointing.due <= due) return;
    clearTimeout(pointing.timer);
    pointing.due = due;
    pointing.timer = window.setTimeout(() => {
      pointing.due = Infinity;
      if (!this.draft || !this.isBound || !editor.hasCaret) return;
      const cursor = cursorOf(editor.view.state, editor.binding, this.draft.line);
      if (cursor !== pointing.sent) this.desk.send({ type: "point", cursor });
      pointing.sent = cursor;
    }, within);
  }

  private bind(ancestor: Node | null, merge?: MergeNow): void {
    if (this.draft) this.editor.binding.bind(this.editor.view, this.draft.line, ancestor, merge);
    this.offer();
    this.draw();
    this.point(POINT_MS);
  }

  /** Keep the text and the caret in place until the new draft has the words of this one. */
  private beginHandover(): void {
    this.former = this.draft;
    const giveUp = () => {
      if (!this.former || !this.draft?.line.head) this.handover.tabs = [];
      else this.follow();
      this.desk.changed();
    };
    const timer = window.setTimeout(() => this.whenComposed(giveUp), HANDOVER_MS);
    this.handover = { tabs: this.typists.map(({ tab }) => tab), timer };
  }

  /** Go on in another draft. The daemon brings what was numbered in the former one, as an earlier draft. */
  private follow(): void {
    const { line } = this.former as Draft;
    clearTimeout(this.handover.timer);
    this.withMerges((merge) => {
      this.bind(line.entries.length ? line.confirmed : line.start, merge);
      this.former = null;
      this.set(Object.assign({}, ...line.pending.map((one) => one.fields)));
      if (this.draft) this.respell(this.draft);
      this.desk.changed();
    });
  }

  /** Untouched parts must be saved as the draft's start spells them, not as the text that this tab opened. */
  private respell(draft: Draft): void {
    const mine = this.editor.text();
    this.editor.respell(draft.text, draft.title);
    if (!this.editor.binding.pieces.length) return;
    // With the writer's comments in it, the lines around these keep their spelling too.
    this.spelled = this.desk.merge({ mine, theirs: draft.text, since: mine }).then(
      (own) => void (draft === this.draft && this.editor.respell(own, draft.title)),
      () => {},
    );
  }

  private show(update: Update | null): void {
    if (!update || !this.isBound) return;
    this.editor.binding.show(this.editor.view, update);
    this.draw();
    // Colleagues cannot follow a cursor through the move of a row or column.
    const mayHaveMoved = isInTable(this.editor.view.state) && update.changes.some(({ removed }) => removed);
    this.point(mayHaveMoved ? POINT_MS : REST_MS);
  }

  private offer(): void {
    const line = this.draft?.line;
    const batches = line?.offer();
    if (batches?.length) this.desk.send({ type: "offer", head: line?.head, batches });
    for (const offer of this.joining.values()) offer();
  }

  private draw(): void {
    const { view, binding } = this.editor;
    const [old, now] = [cursorsKey.getState(view.state), drawn(view.state, binding, this.cursors)];
    const placesOf = (set = now) => set.find().map(({ from, to, spec }) => [from, to, spec.key]);
    // Mostly the typing has taken the cursors along already.
    if (`${placesOf(old)}` !== `${placesOf()}`) view.dispatch(view.state.tr.setMeta(cursorsKey, now));
  }
}
