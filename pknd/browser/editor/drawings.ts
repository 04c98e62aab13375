// Parts of the text as the daemon renders them for readers. They are fetched when they come near the window.

import type { Host } from "./host.ts";

const MOST_KEPT = 500;

interface Wish {
  /** A long page has many parts that never come near, so their Markdown is written late. */
  markdown(): string;
  show(drawn: DocumentFragment): void;
}

export class Drawings {
  private readonly host: Host;
  private readonly kept = new Map<string, DocumentFragment>();
  private readonly wishes = new WeakMap<Element, Wish>();
  private readonly near = new Set<Element>();
  private isAsking = false;
  private readonly observer = new IntersectionObserver(
    (entries) => {
      for (const { target, isIntersecting } of entries) this.near[isIntersecting ? "add" : "delete"](target);
      this.ask();
    },
    { rootMargin: "100% 0px" },
  );

  constructor(host: Host) {
    this.host = host;
  }

  /** Call `show` with the rendering. A later wish for the same element replaces this one. */
  draw(place: Element, markdown: Wish["markdown"], show: Wish["show"]): void {
    this.forget(place);
    this.wishes.set(place, { markdown, show });
    if (!(this.kept.size && this.grant(place))) this.observer.observe(place);
  }

  forget(place: Element): void {
    this.wishes.delete(place);
    this.near.delete(place);
    this.observer.unobserve(place);
  }

  private grant(place: Element): boolean {
    const wish = this.wishes.get(place);
    const drawn = wish && this.kept.get(wish.markdown());
    if (!drawn) return false;
    this.forget(place);
    wish.show(document.importNode(drawn, true));
    return true;
  }

  /** One request at a time. What is typed meanwhile makes the next one. */
  private async ask(): Promise<void> {
    const parts = [...new Set([...this.near].flatMap((place) => this.wishes.get(place)?.markdown() ?? []))];
    if (this.isAsking || !parts.length) return;
    this.isAsking = true;
    // Without an answer the source stays in view, and the next scrolling asks again.
    const answers = await this.host.render(parts).catch(() => []);
    this.isAsking = false;
    if (this.kept.size > MOST_KEPT) this.kept.clear();
    for (const [index, drawn] of answers.entries()) {
      for (const part of drawn.querySelectorAll("[id]")) part.removeAttribute("id");
      for (const part of drawn.querySelectorAll(".diagram + .diagram-source")) part.remove();
      for (const part of drawn.querySelectorAll("a, img")) part.setAttribute("draggable", "false");
      for (const part of drawn.querySelectorAll("a")) part.tabIndex = -1;
      this.kept.set(parts[index], drawn);
    }
    for (const place of [...this.near]) this.grant(place);
    if (answers.length) this.ask();
  }
}
