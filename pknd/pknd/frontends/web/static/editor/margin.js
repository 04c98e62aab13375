// The editor's margin: the contents, and each thread at the height of its passage.
// Beside plain text it is a list. A narrow screen shows the caret's thread below its passage, and the list on request.
import { directionOf } from "../workplace/direction.js";
import { element, part } from "./tools.js";

/** @import { Attachments } from "./attachments.js" */
/** @import { Form } from "./tools.js" */

const WIDE = matchMedia("(width >= 76rem)");
const GAP_PX = 12;
const PAUSE_MS = 100;
const LEAST_HEADINGS = 2;

export class Margin {
  dom = part(document, "#margin");
  list = part(this.dom, "[data-cards]");
  contents = part(this.dom, "nav");
  button = part(document, "#margin-switch");
  headings = /** @type {Element[]} */ ([]);
  outline = "";
  isListed = WIDE.matches;
  timer = 0;
  sizes = new ResizeObserver(() => this.later());

  /** @param {Form} form @param {Attachments} attachments */
  constructor(form, attachments) {
    this.form = form;
    this.attachments = attachments;
    this.sizes.observe(form);
    form.addEventListener("switched", () => {
      const editor = this.editor();
      if (editor) editor.anchors.onChanged = () => this.later();
      // The text and its contents then share one layout.
      this.listHeadings();
      this.later();
    });
    WIDE.addEventListener("change", () => this.showList(WIDE.matches));
    this.button.addEventListener("click", () => this.showList(!this.isListed));
    this.list.addEventListener("click", ({ target }) => {
      const quote = target instanceof Element && target.closest(".quoted q");
      if (quote) this.goToPassage(quote);
    });
    addEventListener("scroll", () => this.markHeading(), { passive: true });
  }

  editor() {
    return this.attachments.visual?.editor;
  }

  cards() {
    return [...this.list.querySelectorAll("aside")];
  }

  add(/** @type {Element} */ card) {
    this.list.append(card);
    this.sizes.observe(card);
  }

  showList(/** @type {boolean} */ isListed) {
    this.isListed = isListed;
    this.update();
  }

  later() {
    this.timer ||= window.setTimeout(() => this.update(), PAUSE_MS);
  }

  update() {
    clearTimeout(this.timer);
    this.timer = 0;
    const [editor, cards] = [this.editor(), this.cards()];
    this.listHeadings();
    const isAligned = Boolean(editor) && WIDE.matches;
    this.button.hidden = isAligned || (!cards.length && this.contents.hidden);
    const isListed = this.isListed && !this.button.hidden;
    const count = this.list.querySelectorAll(".comment").length;
    const [label, words] = [
      part(this.button, "span"),
      count ? `${count} comment${count > 1 ? "s" : ""}` : "Contents",
    ];
    if (label.textContent !== words) label.textContent = words;
    this.button.ariaExpanded = `${isListed}`;
    this.button.classList.toggle("counts", count > 0);
    this.dom.dataset.layout = isAligned ? "aligned" : isListed ? "list" : "single";
    const hasThreads = WIDE.matches && cards.length > 0 && (isAligned || isListed);
    if (hasThreads !== this.form.classList.contains("has-threads")) {
      this.form.classList.toggle("has-threads");
      this.form.dispatchEvent(new Event("narrowed"));
    }
    const chosen = editor?.hasCaret ? editor.anchors.atCaret() : undefined;
    for (const card of cards) card.classList.toggle("chosen", card.id === chosen);
    const card = cards.find(({ id }) => id === chosen);
    if (isAligned) this.align(cards, card);
    else if (card && !isListed)
      card.style.top = `${this.edge(this.marksOf(card).at(-1), "bottom") + GAP_PX}px`;
  }

  marksOf(/** @type {Element} */ card) {
    return [...this.form.querySelectorAll(`mark[aria-details="${card.id}"]`)];
  }

  /** @param {Element | undefined} place @param {"top" | "bottom"} side */
  edge(place, side) {
    return place ? place.getBoundingClientRect()[side] - this.dom.getBoundingClientRect().top : 0;
  }

  /** Stack the cards. Those without a passage come last. @param {HTMLElement[]} cards @param {HTMLElement} [chosen] */
  align(cards, chosen) {
    const { contents } = this;
    if (contents.hidden && !cards.length) return;
    // A wide table reaches into the margin, and the contents end above it.
    const { left } = this.dom.getBoundingClientRect();
    const table = [...this.form.querySelectorAll(".grid")].find(
      (one) => one.getBoundingClientRect().right > left,
    );
    contents.style.setProperty("--room", table ? `${this.edge(table, "top")}px` : "70vh");
    // One search of the text serves all cards. A passage's first mark wins.
    const marks = [...this.form.querySelectorAll("mark.anchor")].reverse();
    const first = new Map(marks.map((mark) => [mark.getAttribute("aria-details"), mark]));
    const rows = cards
      .map((card) => ({
        card,
        top: this.edge(first.get(card.id), "top"),
        height: card.offsetHeight + GAP_PX,
      }))
      .sort((one, other) => Number(!one.top) - Number(!other.top) || one.top - other.top);
    rows.unshift({ card: contents, top: 0, height: contents.offsetHeight });
    let end = 0;
    for (const row of rows) {
      if (row.card !== chosen) row.top = Math.max(row.top, end);
      end = row.top + row.height;
    }
    // The caret's thread is level with its passage, and pushes earlier ones up.
    for (const { card, top, height } of rows.reverse()) {
      end = Math.min(top, end - height);
      card.style.top = `${end}px`;
    }
  }

  listHeadings() {
    const all = [...(this.editor()?.view.dom.children ?? [])].filter(
      (block) => /^H\d$/.test(block.tagName) && block.textContent.trim(),
    );
    const levels = [...new Set(all.map(({ tagName }) => tagName))].sort().slice(0, 3);
    this.headings = all.filter(({ tagName }) => levels.includes(tagName));
    this.contents.hidden = this.headings.length < LEAST_HEADINGS;
    const outline = this.headings.map((heading) => heading.tagName + heading.textContent).join("\n");
    if (outline === this.outline) return;
    this.outline = outline;
    const rows = this.headings.map(({ tagName, textContent }, index) => {
      const onclick = (/** @type {Event} */ event) => {
        event.preventDefault();
        this.goTo(this.headings[index], "start");
      };
      const row = element(
        "li",
        {},
        element("a", { href: "#editor", dir: directionOf(textContent), onclick }, textContent),
      );
      row.dataset.depth = levels.indexOf(tagName);
      return row;
    });
    part(this.contents, "ol").replaceChildren(...rows);
    requestAnimationFrame(() => this.markHeading());
  }

  markHeading() {
    const next = this.headings.findIndex((heading) => heading.getBoundingClientRect().top >= innerHeight / 6);
    const current = [...this.contents.querySelectorAll("a")].at(next < 0 ? -1 : Math.max(0, next - 1));
    if (!current || current.ariaCurrent) return;
    this.contents.querySelector("[aria-current]")?.removeAttribute("aria-current");
    current.ariaCurrent = "location";
  }

  /** @param {Element | undefined} place @param {ScrollLogicalPosition} block */
  goTo(place, block) {
    if (!place) return;
    if (!WIDE.matches) this.showList(false);
    place.scrollIntoView({ block });
  }

  goToPassage(/** @type {Element} */ quote) {
    if (this.editor()) return this.goTo(this.marksOf(quote.closest("aside") ?? quote)[0], "center");
    const { text } = this.form.elements;
    const at = text.value.indexOf(quote.textContent);
    if (at < 0) return;
    if (!WIDE.matches) this.showList(false);
    text.setSelectionRange(at, at + quote.textContent.length);
    text.focus();
  }
}
