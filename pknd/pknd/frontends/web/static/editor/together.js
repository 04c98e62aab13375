// Writing together: the form's part. It connects the visual editor to the daemon's shared draft of a page.
// A text that was written apart, in an earlier draft or as Markdown, stays apart until its writer brings it in.
import { connect, daemonIsBack, namesOf, showFaces, watchWriters } from "../workplace/writers.js";
import { askAboutAbsent, difference } from "./absent.js";
import { action, element, part, showState } from "./tools.js";

/** @import * as Built from "/static/built/editor.js" */
/** @import { Attachments } from "./attachments.js" */
/** @import { Autosave } from "./autosave.js" */
/** @import { Form } from "./tools.js" */
/** @import { Visual } from "./switching.js" */

const SETTLE_MS = 15000; // longer than a takeover
const RETRY_MS = 1000;
const FIELDS = /** @type {const} */ (["title", "tags"]);
/** @type {Record<string, string>} */
const ENDED = {
  reader: "You can no longer edit this page.",
  left: "You are no longer in this team.",
  trashed: "This page was moved to the trash.",
};

const TOGETHER = "One person’s Done publishes the words of all who are here.";
const OWN_FILES = " Only you see your new files until you press Done.";
const ALONE = "Colleagues who press Edit here see your text before it is published.";
const APART = "In the visual editor you write together. Here your texts are merged afterwards.";
const EXPOSING =
  "A hidden comment in this text looks like code, so you write alone. Done merges your text with the others’.";
const UNSHARED =
  "Your last change cannot be shared, so you go on alone. Done merges your text with the others’.";

const listOf = (/** @type {{ name: string }[]} */ people) =>
  new Intl.ListFormat("en-GB").format(new Set(people.map((one) => one.name)));

export class Together {
  session = /** @type {Built.Session | null} */ (null);
  others = /** @type {Parameters<typeof namesOf>[0]} */ ([]);
  earlier = /** @type {Built.Earlier[]} */ ([]);
  agreed = new Set(); // the keys of earlier drafts that are being joined
  watching = /** @type {{ close(): void } | null} */ (null);
  differences = new Map();
  trouble = "";
  shown = "";
  waiting = /** @type {(() => void) | null} */ (null); // for Done

  /** @param {Form} form @param {Attachments} attachments @param {Autosave} autosave */
  constructor(form, attachments, autosave) {
    // The form began with the "page", a "draft", or the page "apart" from a stored draft.
    const { opening } = form.dataset;
    this.autosave = autosave;
    this.form = form;
    this.attachments = attachments;
    this.opening = opening;
    // After each key, `form.elements` would search the whole text for them again.
    this.inputs = Object.fromEntries(
      ["text", "token", "base", "live", "head", ...FIELDS].map((name) => [name, form.elements[name]]),
    );
    const { text, live } = this.inputs;
    this.item = /** @type {HTMLInputElement} */ (form.elements.namedItem("item")).value;
    this.address = `/items/${this.item}/live`;
    this.notice = part(form, "[data-together]");
    this.leaving = part(form, "[data-leaving]");
    this.note = opening === "draft" && live.value ? JSON.parse(live.value) : null;
    this.firstKey = this.note?.key;
    this.isResumed = this.note?.ahead === false && !this.note.gone;
    this.hadCompany = Boolean(this.note?.company);
    this.leaving.hidden = !this.hadCompany;
    // The text has changes that no shared draft has.
    this.isOwn = opening === "draft" && !this.isResumed;
    this.isApart = this.isOwn || opening === "apart";
    this.known = this.words();
    form.addEventListener("input", (event) => this.typed(/** @type {Form} */ (event.target)), true);
    if (!this.note) live.value = "";
    text.addEventListener("input", () => this.others.length && this.show());
  }

  words() {
    return JSON.stringify(["text", ...FIELDS].map((name) => this.inputs[name].value));
  }

  /** @param {string} route @param {Record<string, string | File>} fields */
  post(route, fields, options = {}) {
    const body = new FormData();
    for (const [name, value] of Object.entries({ token: this.inputs.token.value, ...fields }))
      body.set(name, value);
    return fetch(`${this.address}/${route}`, { method: "POST", body, ...options }).then((answer) =>
      answer.json(),
    );
  }

  // The visual editor shows the text. Resolves once it shows the shared draft, or does not.
  /** @param {typeof Built} module @param {Visual} visual */
  enter(module, visual) {
    this.module = module;
    this.visual = visual;
    this.show();
    if (this.isApart) this.watch();
    if (this.isApart || this.session) return Promise.resolve();
    this.watching?.close();
    this.watching = null;
    const { promise, resolve } = /** @type {PromiseWithResolvers<void>} */ (Promise.withResolvers());
    const session = new module.Session(visual.editor, {
      send: (message) =>
        this.socket?.readyState === WebSocket.OPEN && this.socket.send(JSON.stringify(message)),
      merge: async (texts) => (await this.post("merge", { ...texts, base: this.inputs.base.value })).text,
      shared: async (text) => (await this.post("shared", { text })).text,
      ready: () =>
        this.join()
          .catch((error) => this.fail(error))
          .finally(resolve),
      changed: () => this.follow(),
      failed: (error) => this.fail(error),
    });
    this.session = session;
    this.connect(session, resolve, this.isOwn && Boolean(this.met()?.company));
    return promise;
  }

  // The point at which the text met a shared draft whose steps are still there.
  met() {
    return this.note?.gone ? null : this.note;
  }

  // Tell whether the kept text came from another draft than the running one. That one may wait for a yes.
  hasMoved() {
    return this.session?.draft?.key !== this.firstKey;
  }

  /** @param {Built.Session} session @param {() => void} closed @param {boolean} resumes */
  connect(session, closed, resumes) {
    const socket = connect(this.address);
    this.socket = socket;
    socket.onopen = () =>
      socket.send(JSON.stringify({ token: this.inputs.token.value, tab: session.tab, resumes }));
    socket.onmessage = ({ data }) =>
      session.whenComposed(() => {
        try {
          if (session === this.session) this.take(JSON.parse(data));
        } catch (error) {
          this.fail(error);
        }
      });
    socket.onclose = () => {
      closed();
      if (session !== this.session) return;
      if (this.others.length)
        this.trouble = "The connection to pkn is lost. Your typing reaches the others when it is back.";
      this.others = [];
      this.show();
      daemonIsBack(RETRY_MS).then(
        () => session === this.session && this.connect(session, closed, resumes || Boolean(session.draft)),
      );
    };
  }

  take(/** @type {Built.FormEvent} */ event) {
    if (!this.session) return;
    if (event.type === "ended") {
      // A daemon that stops may be back soon.
      if (event.reason === "closed") return;
      // Another tab of the user has discarded the draft.
      if (event.reason === "discarded")
        return this.autosave.leave(`${location.pathname}?draft=new`, "replace");
      // The answer to the next save says what has happened to the page.
      if (event.reason === "erased")
        return this.stop("This page has changed. Your draft is brought up to it…");
      const why = ENDED[event.reason] ?? `You go on alone: ${event.message}.`;
      return this.stop(this.hasJoined ? `${why} Your text stays in your draft.` : "");
    }
    if (event.type === "draft" && this.session.wouldLose(event.held)) return this.loseSteps();
    if (event.type === "earlier") {
      // A colleague's shorter copy of a draft may have come in first.
      const outdated = event.drafts.filter(({ key, known }) =>
        this.earlier.some((old) => old.key === key && old.known !== known),
      );
      this.earlier = event.drafts;
      for (const draft of outdated) if (this.agreed.delete(draft.key)) this.bringIn(draft);
      for (const key of this.session.joining.keys())
        if (!event.drafts.some((one) => one.key === key)) this.session.joining.delete(key);
      for (const one of event.drafts) if (!one.ask) this.bringIn(one);
      return this.show();
    }
    this.session.take(event);
    if (event.type === "draft") this.trouble = "";
    if (event.type !== "people") return;
    this.others = event.people.filter((one) => !one.own);
    this.hadCompany ||= this.others.length > 0;
    if (this.hadCompany) this.leaving.hidden = false;
    this.isBehind = event.behind;
    this.show();
  }

  async join() {
    const { session, visual } = this;
    if (!session?.draft || !visual) return;
    const { text, base } = this.inputs;
    if (this.isResumed && !session.hasMet(this.note)) {
      if (!this.note.company) return this.loseSteps();
      // The daemon offers its steps as an earlier draft.
      this.autosave.setAside();
      this.opening = "page";
      this.form.querySelector("[data-resumed]")?.remove();
    }
    if (this.isOwn) visual.flush();
    const isExposing =
      (!this.note && session.wouldExpose(base.value, text.defaultValue)) ||
      (this.isOwn && (await session.wouldExposeOwn(text.value)));
    if (session !== this.session) return;
    if (isExposing) return this.stop(EXPOSING);
    const own = FIELDS.filter(
      (name) => this.inputs[name].value !== (this.fields?.[name] ?? this.inputs[name].defaultValue),
    );
    const fields = Object.fromEntries(
      (this.isResumed ? [] : own).map((name) => [name, this.inputs[name].value]),
    );
    const hadBatches = session.draft.line.entries.length > 0 && !this.isOwn;
    const wasOwn = this.isOwn;
    if (this.isOwn) {
      const read = () => {
        visual.flush();
        return text.value;
      };
      const load = (merged = "") => {
        text.value = merged;
        visual.follow();
      };
      await session.joinWith(read, load, base.value, this.met());
    } else session.join(base.value, this.note);
    if (session !== this.session) return;
    this.isOwn = this.isResumed = false;
    this.hasJoined = true;
    session.set(fields);
    this.follow();
    visual.flush();
    if (wasOwn) this.attachments.changed();
    const differs = ["text", ...FIELDS].some(
      (name) => this.inputs[name].value !== this.inputs[name].defaultValue,
    );
    this.isUnpublished ??= differs && (hadBatches || this.opening === "draft");
    this.show();
  }

  // Take over what the draft says of the form.
  follow() {
    const { session } = this;
    if (!session?.isBound || !session.draft || !this.visual) return;
    if (this.inputs.base.value !== session.versions) this.inputs.base.value = session.versions;
    this.fields = session.draft.line.fields;
    for (const name of FIELDS) {
      const field = this.inputs[name];
      // A field cannot hold every text, such as a line break among the tags.
      if (field.value === this.fields[name] || field.dataset.shared === this.fields[name]) continue;
      const { selectionStart: start, selectionEnd: end } = field;
      field.value = field.dataset.shared = this.fields[name];
      if (document.activeElement === field) field.setSelectionRange(start, end);
      this.visual.changed();
      this.visual.flush();
    }
    if (!session.isSettled) return;
    // The kept draft must not claim words that the shared one has too. After more typing it is written anyway.
    if (this.note?.ahead && !this.visual.changedAt) {
      const { ahead, count } = this.noteOf(session);
      if (!ahead || count !== this.note.count) this.attachments.changed();
    }
    this.waiting?.();
  }

  // The shared draft lacks the writer's files, so the kept draft must outlast a colleague's Done.
  noteOf(/** @type {Built.Session} */ session, withText = false) {
    const hasFiles = this.hasFiles();
    const note = session.note(withText || hasFiles);
    return { ...note, ahead: note.ahead || hasFiles, company: this.hadCompany && note.count > 0 };
  }

  // This comes before the listener that keeps the draft.
  typed(/** @type {HTMLTextAreaElement | Form} */ target) {
    if (target.closest("[data-visual]")) return;
    if (this.session?.isBound || this.session?.isChangingDraft) {
      if (FIELDS.some((name) => name === target.name)) {
        delete target.dataset.shared;
        this.session.set({ [target.name]: target.value });
      }
      this.note = this.noteOf(this.session, this.hadCompany && !this.session.isSettled);
    } else if (this.words() !== this.known) {
      this.isOwn = true;
      this.isResumed = false;
      if (this.note) this.note.ahead = true;
      if (this.differences.has("own")) {
        clearTimeout(this.comparing);
        this.comparing = window.setTimeout(() => {
          this.differences.delete("own");
          this.shown = "";
          this.show();
        }, RETRY_MS);
      }
    }
    this.known = this.words();
    this.inputs.live.value = this.note ? JSON.stringify(this.note) : "";
  }

  // Go on alone, with the text as it is. With `isAhead` it has a change that the shared draft lacks.
  leave(isAhead = false) {
    const { session } = this;
    if (session && this.hasJoined) {
      this.visual?.flush();
      this.note = this.noteOf(session, true);
      this.isOwn = this.note.ahead ||= isAhead;
    }
    const hadJoined = this.hasJoined;
    this.hasJoined = false;
    this.session = null;
    this.earlier = [];
    this.agreed.clear();
    session?.leave();
    this.socket?.close();
    if (hadJoined) this.attachments.changed();
    this.waiting?.();
    this.watch();
    this.show();
  }

  stop(/** @type {string} */ trouble, isAhead = false) {
    this.isApart = true;
    this.trouble = trouble;
    this.leave(isAhead);
  }

  // The steps of the form's text are gone. It can join a shared draft only as a text.
  loseSteps() {
    this.stop("");
    this.isOwn = true;
    this.isResumed = false;
    this.note.gone = true;
    this.typed(this.form);
    this.show();
  }

  fail(/** @type {unknown} */ error) {
    if (!(error instanceof RangeError)) reportError(error);
    this.stop(this.others.length ? UNSHARED : "", true);
  }

  watch() {
    this.watching ??= watchWriters(this.item, (writers) => {
      if (this.session) return;
      this.others = writers.filter((one) => !one.own);
      // With nothing of its own, the tab has nothing to ask.
      if (this.others.length && this.isApart && !this.isOwn && !this.trouble && !this.visual?.changedAt)
        this.bringOwn();
      this.show();
    });
  }

  bringOwn() {
    this.isApart = false;
    this.trouble = "";
    if (this.module && this.attachments.visual) this.enter(this.module, this.attachments.visual);
  }

  bringIn(/** @type {Built.Earlier} */ draft) {
    if (this.agreed.has(draft.key)) return;
    this.agreed.add(draft.key);
    this.session?.joinEarlier(draft).catch((error) => {
      this.agreed.delete(draft.key);
      draft.ask = true;
      this.show();
      reportError(error);
    });
    this.show();
  }

  // Resolves to whether the user's words have left the colleagues' editors too.
  async discard() {
    const { session } = this;
    if (!session?.isBound) return false;
    if (session.hasPeers) {
      await session.merging((merge) => session.takeBack(merge)).catch((error) => this.fail(error));
      await new Promise((done) => {
        this.waiting = () => done(null);
        setTimeout(done, session.isSettled ? 0 : SETTLE_MS);
      });
      this.waiting = null;
    } else this.socket?.send(JSON.stringify({ type: "forget", key: session.draft?.key }));
    const isUndone = session.hasPeers && session.isSettled;
    this.stop("You have left the shared draft.");
    return isUndone;
  }

  // Each is made once, since every move of a cursor shows the notices again.
  /** @param {string} key @param {() => string[]} texts */
  differenceOf(key, texts) {
    if (!this.differences.has(key)) {
      const [before, after] = texts();
      this.differences.set(key, difference(before, after));
    }
    return this.differences.get(key);
  }

  show() {
    const { others, form } = this;
    const lines = /** @type {HTMLElement[]} */ ([]);
    /** @type {(words: (Node | string)[], ...actions: Node[]) => void} */
    const say = (words, ...actions) =>
      lines.push(element("p", {}, element("span", {}, ...words), ...actions));
    const who = element("b", {}, `${namesOf(others)} ${others.length > 1 ? "are" : "is"} editing too. `);
    const kept = part(form, "[data-draft]");
    if (this.trouble) say([this.trouble]);
    else if (others.length && this.session) say([who, TOGETHER, this.hasFiles() ? OWN_FILES : ""]);
    else if (this.session) say([ALONE]);
    else if (others.length && !this.attachments.visual) say([who, APART]);
    else if (others.length && this.isOwn) {
      const later = element("a", { href: `${location.pathname}?draft=new` }, "Join without it");
      say(
        [who, "Only you see your draft. Shall it join the shared text?"],
        action("Add my draft", () => this.bringOwn()),
        later,
      );
      const { text } = this.inputs;
      lines.push(this.differenceOf("own", () => [text.defaultValue, text.value]));
    }
    for (const one of this.earlier.filter(({ ask, key }) => ask && !this.agreed.has(key))) {
      const time = new Date(one.time).toLocaleString("en-GB", { dateStyle: "long", timeStyle: "short" });
      const forget = () => this.socket?.send(JSON.stringify({ type: "forget", key: one.key }));
      const writers = one.writers.length ? `, with unpublished words of ${one.writers.join(", ")}` : "";
      say(
        [`You have an earlier draft of ${time}${writers}. Shall it join this text?`],
        action("Add my draft", () => this.bringIn(one)),
        action("Discard it", forget),
      );
      if (one.discarded.length) say([`Changes that ${listOf(one.discarded)} discarded are left out.`]);
      lines.push(
        this.differenceOf(`${one.key} ${one.discarded.length}`, () => this.session?.textsOf(one) ?? []),
      );
    }
    if (this.session?.isBound) {
      // The form's own words on its draft are true only of a text that nobody else is writing.
      if (others.length || !this.isUnpublished) kept.querySelector("[data-resumed]")?.remove();
      if (others.length) this.isUnpublished = false;
      if (this.isUnpublished && this.opening === "page") {
        const discard = action("Discard it", null);
        discard.dataset.discard = "";
        say(["This draft has changes that are not published."], discard);
      }
    }
    if (this.session && this.isBehind)
      say(["The page was changed outside this draft. Those changes are kept when you press Done."]);
    // Each move of a cursor comes here, and a screen reader would repeat the notice.
    const shown = JSON.stringify([
      lines.map((one) => one.textContent),
      others,
      this.earlier.map((one) => one.key),
    ]);
    if (shown === this.shown) return;
    this.shown = shown;
    this.notice.replaceChildren(...lines);
    showFaces(part(document, "[data-faces]"), others);
  }

  hasFiles() {
    return this.autosave.names().length > 0;
  }

  // At Done, the files enter the shared draft first. A colleague's later Done would otherwise drop them.
  shareFiles() {
    if (!this.session?.isBound || !this.others.length) return null;
    const files = this.attachments.all.filter((one) => this.visual?.editor.hasFile(one.file.name));
    return Promise.all(files.map((one) => this.shareFile(one)));
  }

  async shareFile(/** @type {Attachments["all"][0]} */ one) {
    await one.copied;
    if (!this.attachments.all.includes(one)) return;
    // The draft takes the file anyway, so it crosses the line once.
    await this.autosave.send();
    const file = Object.fromEntries(this.autosave.referToStored([["files", one.file]]));
    const draft = this.autosave.inputs.draft.value;
    const { item, message } = await this.post("files", { draft, ...file }).catch(() => ({}));
    if (!item) return this.attachments.say(`The others do not see ${one.file.name} yet. ${message ?? ""}`);
    this.attachments.all = this.attachments.all.filter((other) => other !== one);
    this.visual?.editor.renameFile(one.file.name, `pkn:${item}`);
    this.visual?.flush();
    this.attachments.changed();
  }

  // Tell whether Done has to return to the shared draft first. An ordinary merge would double the words that both have.
  returns() {
    if (this.session || this.trouble || this.hasReturned || !this.met()?.company) return false;
    this.isApart = false;
    showState("Sending…");
    this.hasReturned = true;
    return true;
  }

  // Done publishes the draft up to a numbered batch. Returns false if the form has to wait, and sends it later.
  mayPublish() {
    const { session, form } = this;
    this.inputs.head.value = "";
    if (!session?.isBound || !session.draft || !this.visual) return true;
    const { editor } = this.visual;
    editor.binding.release(editor.view.state.doc);
    if (this.waitsForAbsent(session)) return false;
    const hasFiles = this.others.length > 0 && this.hasFiles();
    if (this.isPrepared || (session.isSettled && !hasFiles)) {
      // Without a number for each batch, the text is merged as if it was written apart.
      if (session.isSettled) this.inputs.head.value = session.draft.line.head;
      this.typed(form);
      return true;
    }
    if (!this.waiting) this.prepare();
    return false;
  }

  // Discarded words are left out. Other absent writers may have discarded theirs unheard, so the user is asked.
  waitsForAbsent(/** @type {Built.Session} */ session) {
    const absent = session.typists.filter(
      (one) => one.discarded || (one.absent && !this.agreed.has(one.tab)),
    );
    if (!absent.length) return false;
    const discarded = absent.filter((one) => one.discarded);
    const doubted = absent.filter((one) => !one.discarded);
    const [without, wanted, all] = [absent, discarded, []]
      .map((typists) => session.without(typists))
      .map(({ title, tags, text }) => `${title}\n${tags}\n${text}`);
    if (without === all) return false;
    this.autosave.show();
    const answer =
      without === wanted
        ? Promise.resolve(false)
        : askAboutAbsent(this.form, listOf(doubted), difference(without, wanted));
    answer
      .then(async (isWanted) => {
        for (const one of isWanted ? doubted : []) this.agreed.add(one.tab);
        if (!isWanted) await this.leaveWithout(session, absent);
        if (!isWanted && wanted !== all)
          this.form.append(element("input", { type: "hidden", name: "left_out", value: listOf(discarded) }));
        this.form.requestSubmit();
      })
      .catch(() => this.attachments.say("Nothing was published. Press Done again."));
    return true;
  }

  // The version must not count as having their batches, or their own drafts would end.
  /** @param {Built.Session} session @param {Built.Session["typists"]} absent */
  async leaveWithout(session, absent) {
    const { wanted, clock, mine } = await session.merging((merge) => {
      this.visual?.flush();
      return {
        wanted: session.without(absent, merge),
        clock: session.note().clock,
        mine: this.inputs.text.value,
      };
    });
    const { text } = await this.post("merge", { mine, since: mine, theirs: wanted.text });
    this.loseSteps();
    for (const { tab, after } of absent) {
      if (after) clock[tab] = after;
      else delete clock[tab];
    }
    Object.assign(this.note, { clock, since: wanted.text, company: true });
    for (const [name, value] of Object.entries({ ...wanted, text })) this.inputs[name].value = value;
    this.attachments.changed();
  }

  async prepare() {
    const { session, attachments } = this;
    this.waiting = () => {};
    showState("Sending…");
    if (this.others.length)
      for (const one of attachments.all)
        if (one.chosen && !this.visual?.editor.hasFile(one.file.name)) attachments.insert(one);
    await Promise.all([this.shareFiles(), session?.spelled]);
    // The form is sent at the very moment that nothing is pending.
    const send = () => {
      clearTimeout(timer);
      this.waiting = null;
      this.isPrepared = true;
      this.form.requestSubmit();
      this.isPrepared = false;
    };
    this.waiting = send;
    const timer = setTimeout(send, SETTLE_MS);
    // A form ignores a request from within its own event.
    setTimeout(() => (session?.isSettled || session !== this.session) && this.waiting?.());
  }
}
