// Elements, icons and the placing of what floats over the text.

const SVG = "http://www.w3.org/2000/svg";
const GAP_PX = 6;
const APPLE = /Mac|iPhone|iPad/.test(navigator.platform);
/** ⌘⇧3 takes a screenshot on a Mac. Elsewhere Ctrl+Alt is AltGr, which types signs. */
export const HEADING_KEYS = APPLE ? "Mod-Alt" : "Mod-Shift";
/** With an arrow, each system's other pair selects a paragraph. */
export const MOVING_KEYS = APPLE ? "Ctrl-Shift" : "Alt-Shift";

/** Icons that the page's sprite lacks. */
const PATHS: Record<string, string> = {
  text: "M4 6V4h12v2M10 4v12M7.5 16h5",
  list: "M8 5h9M8 10h9M8 15h9M3.5 5v.1M3.5 10v.1M3.5 15v.1",
  numbers: "M9 5h8M9 10h8M9 15h8M3 4l1.5-1v5M3 12.5c1-1.5 3.5-.5 2.3 1.2L3 16.5h3",
  quote: "M4 4v12M8 6h9M8 10h9M8 14h5",
  rule: "M3 10h14",
  formula: "M15 4H5l5.5 6L5 16h10",
  indent: "M3 4h14M10 8h7M10 12h7M3 16h14M3.5 7.5 6 10l-2.5 2.5",
  outdent: "M3 4h14M10 8h7M10 12h7M3 16h14M6 7.5 3.5 10 6 12.5",
  redo: "M13 4l3.5 3.5L13 11M16.5 7.5H8a4.5 4.5 0 0 0 0 9h4",
  up: "M6 12l4-4 4 4",
  left: "M12 6l-4 4 4 4",
  right: "M8 6l4 4-4 4",
  "align-left": "M3 5h14M3 10h8M3 15h11",
  "align-center": "M3 5h14M6 10h8M4.5 15h11",
  "align-right": "M3 5h14M9 10h8M6 15h11",
};

export interface Box {
  left: number;
  right: number;
  top: number;
  bottom: number;
}

export function element<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Record<string, string> = {},
  ...children: (Node | string)[]
): HTMLElementTagNameMap[Tag] {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

export function icon(name: string): SVGElement {
  const svg = document.createElementNS(SVG, "svg");
  const shape = svg.appendChild(document.createElementNS(SVG, name in PATHS ? "path" : "use"));
  shape.setAttribute(name in PATHS ? "d" : "href", PATHS[name] ?? `#i-${name}`);
  svg.setAttribute("class", "icon");
  svg.setAttribute("viewBox", "0 0 20 20");
  svg.setAttribute("aria-hidden", "true");
  return svg;
}

/** Make a button that leaves the caret in the text. Keys and menus reach what it does, so Tab skips it. */
export function tool(
  classes: string,
  label: string,
  act: (button: HTMLButtonElement) => void,
  ...children: (Node | string)[]
): HTMLButtonElement {
  const attributes = { type: "button", class: classes, tabindex: "-1", contenteditable: "false" };
  const button = element("button", { ...attributes, "aria-label": label, title: label }, ...children);
  button.addEventListener("mousedown", (event) => event.preventDefault());
  button.addEventListener("click", () => act(button));
  return button;
}

/** Spell a key of the keymap as the keyboard does. */
export function keyName(key: string): string {
  const parts = key.split("-").map((part) => (part.length === 1 ? part.toUpperCase() : part));
  return parts.join("+").replace("Mod", APPLE ? "⌘" : "Ctrl");
}

/** Put an absolutely placed element at a point of the window. */
export function moveTo(floating: HTMLElement, left: number, top: number): void {
  const origin = (floating.offsetParent ?? document.body).getBoundingClientRect();
  floating.style.left = `${left - origin.left}px`;
  floating.style.top = `${top - origin.top}px`;
}

/** Put an element above or below a box, or on the other side if the window has more room there. */
export function place(floating: HTMLElement, box: Box, wanted: "above" | "below"): void {
  const top = Math.max(
    visualViewport?.offsetTop ?? 0,
    document.querySelector(".bar")?.getBoundingClientRect().bottom ?? 0,
  );
  const bottom = (visualViewport?.offsetTop ?? 0) + (visualViewport?.height ?? innerHeight);
  const room = { above: box.top - top - 2 * GAP_PX, below: bottom - box.bottom - 2 * GAP_PX };
  floating.style.removeProperty("--room");
  const roomier = room.above > room.below ? "above" : "below";
  const side = room[wanted] >= floating.offsetHeight ? wanted : roomier;
  floating.style.setProperty("--room", `${room[side]}px`);
  const { offsetWidth: width, offsetHeight: height } = floating;
  const left = Math.min(box.left, document.documentElement.clientWidth - width - GAP_PX);
  const beside = side === "above" ? box.top - height - GAP_PX : box.bottom + GAP_PX;
  // A tall picture may leave no room on either side. Its tools then lie on it.
  const isOnIt = room[side] < height - 1 && box.bottom - box.top > height;
  moveTo(floating, Math.max(GAP_PX, left), isOnIt ? top + GAP_PX : beside);
}
