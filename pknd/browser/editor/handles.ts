// Handles for the pointer: at the caret's row and column, and beside the block under the mouse.

import { NodeSelection, Plugin, type PluginView, Selection } from "prosemirror-state";
import type { EditorView } from "prosemirror-view";
import { around, insertBlock } from "./blocks.ts";
import { blockChoices, insertChoices, kindChoices, tableChoices } from "./choices.ts";
import { element, icon, moveTo, tool } from "./dom.ts";
import type { Host } from "./host.ts";
import { isRemote } from "./live/binding.ts";
import { schema } from "./markdown/index.ts";
import type { Menu } from "./menu.ts";
import { type Axis, move } from "./tables.ts";

const { nodes } = schema;
const DRAG_PX = 6;

class TableHandles implements PluginView {
  private readonly view: EditorView;
  private readonly handles: Record<Axis, HTMLElement>;
  private readonly line = element("div", { class: "drop-line", hidden: "" });
  private readonly listening = new AbortController();
  private cell: HTMLTableCellElement | null = null;

  constructor(view: EditorView, menu: Menu) {
    this.view = view;
    this.handles = { row: this.handle("row", menu), column: this.handle("column", menu) };
    view.dom.after(this.handles.row, this.handles.column, this.line);
    const options = { capture: true, signal: this.listening.signal };
    for (const type of ["scroll", "focus", "blur"])
      view.dom.addEventListener(type, () => this.update(), options);
    addEventListener("resize", () => this.update(), options);
  }

  update(): void {
    const { row, column } = this.handles;
    const found = around(this.view.state.selection.$head, nodes.table_cell, nodes.table_header);
    this.cell = found && this.view.hasFocus() ? (this.view.nodeDOM(found.pos) as HTMLTableCellElement) : null;
    const frame = this.cell?.closest(".table")?.getBoundingClientRect();
    if (row.hidden === Boolean(frame)) row.hidden = column.hidden = !frame;
    if (!this.cell || !frame) return;
    const box = this.cell.getBoundingClientRect();
    const middle = Math.max(frame.left, Math.min(box.left + box.width / 2, frame.right));
    const isRtl = this.cell.parentElement?.matches(":dir(rtl)");
    moveTo(row, isRtl ? frame.right : frame.left, box.top + box.height / 2);
    moveTo(column, middle, frame.top);
  }

  destroy(): void {
    this.listening.abort();
    for (const part of [this.handles.row, this.handles.column, this.line]) part.remove();
  }

  /** A click opens the menu, and a drag moves the row or column. */
  private handle(axis: Axis, menu: Menu): HTMLElement {
    const label = `Move or change this ${axis}`;
    let start: PointerEvent | null = null;
    let target: number | null = null;
    const clicked = () => {
      if (target === null) menu.open(label, tableChoices(this.view, axis), handle.getBoundingClientRect());
    };
    const handle = Object.assign(tool(`handle of-${axis}`, label, clicked, icon("grip")), { hidden: true });
    handle.addEventListener("pointerdown", (event) => {
      [start, target] = [event, null];
      handle.setPointerCapture(event.pointerId);
    });
    handle.addEventListener("pointermove", (event) => {
      if (start && Math.hypot(event.x - start.x, event.y - start.y) > DRAG_PX) target = this.aim(axis, event);
    });
    handle.addEventListener("pointerup", () => {
      if (target !== null) move(axis, () => target as number)(this.view.state, this.view.dispatch);
    });
    handle.addEventListener("lostpointercapture", () => {
      start = null;
      this.line.hidden = true;
    });
    return handle;
  }

  /** Find the row or column nearest to the pointer, and show on which side the dragged one lands. */
  private aim(axis: Axis, { x, y }: PointerEvent): number | null {
    const table = this.cell?.closest("table");
    if (!this.cell || !table) return null;
    const isRow = axis === "row";
    const boxes = [...(isRow ? table.rows : table.rows[0].cells)].map((one) => one.getBoundingClientRect());
    const away = boxes.map((box) =>
      isRow ? Math.max(box.top - y, y - box.bottom) : Math.max(box.left - x, x - box.right),
    );
    const index = away.indexOf(Math.min(...away));
    const [box, own, whole] = [
      boxes[index],
      this.cell.getBoundingClientRect(),
      table.getBoundingClientRect(),
    ];
    this.line.hidden = false;
    if (isRow) moveTo(this.line, whole.left, box.top > own.top ? box.bottom : box.top);
    else moveTo(this.line, box.left > own.left ? box.right : box.left, whole.top);
    Object.assign(this.line.style, {
      width: `${isRow ? whole.width : 0}px`,
      height: `${isRow ? 0 : whole.height}px`,
    });
    return index;
  }
}

class Gutter implements PluginView {
  private readonly dom = element("div", { class: "gutter", hidden: "" });
  private readonly listening = new AbortController();
  private readonly view: EditorView;
  private block: Element | null = null;

  constructor(view: EditorView, menu: Menu, host: Host) {
    this.view = view;
    const plus = tool(
      "button plain",
      "Insert below",
      () => {
        const pos = this.pos();
        if (pos === null) return;
        const box = plus.getBoundingClientRect();
        const node = view.state.doc.nodeAt(pos);
        const isEmpty = node?.type === nodes.paragraph && !node.content.size;
        view.dispatch(
          view.state.tr.setSelection(
            isEmpty ? Selection.near(view.state.doc.resolve(pos)) : NodeSelection.create(view.state.doc, pos),
          ),
        );
        if (!isEmpty) insertBlock(nodes.paragraph.create())(view.state, view.dispatch);
        menu.open(
          "Insert",
          insertChoices(view, host),
          isEmpty ? box : view.coordsAtPos(view.state.selection.from),
        );
      },
      icon("plus"),
    );
    const grip = element(
      "span",
      { class: "button plain", draggable: "true", title: "Drag to move, or click for more" },
      icon("grip"),
    );
    grip.addEventListener("click", () => {
      const pos = this.pos();
      if (pos === null) return;
      const box = grip.getBoundingClientRect();
      view.dispatch(view.state.tr.setSelection(Selection.near(view.state.doc.resolve(pos))));
      menu.open("Block", [...blockChoices(view.state), ...kindChoices(view.state)], box);
    });
    grip.addEventListener("dragstart", ({ dataTransfer }) => {
      const pos = this.pos();
      if (pos === null || !dataTransfer || !this.block) return;
      const node = NodeSelection.create(view.state.doc, pos);
      dataTransfer.setData("text/plain", node.node.textContent || " ");
      dataTransfer.setDragImage(this.block, 0, 0);
      view.dispatch(view.state.tr.setSelection(node));
      view.dragging = {
        // A colleague may type in the block while it is dragged.
        get slice() {
          return view.state.selection.content();
        },
        move: true,
      };
    });
    grip.addEventListener("dragend", () => {
      view.dragging = null;
    });
    this.dom.append(plus, grip);
    view.dom.after(this.dom);
    const { signal } = this.listening;
    view.dom.addEventListener("mouseover", (event) => this.follow(event), { signal });
    view.dom.parentElement?.addEventListener("mouseleave", () => this.hide(), { signal });
  }

  update({ state }: EditorView, before: EditorView["state"]): void {
    if (state.doc !== before.doc && !isRemote(state)) this.hide();
  }

  destroy(): void {
    this.listening.abort();
    this.dom.remove();
  }

  private hide(): void {
    if (!this.dom.hidden) this.dom.hidden = true;
  }

  private follow({ target, buttons }: MouseEvent): void {
    const block = (target as Element).closest(".ProseMirror > *");
    // A quick drag reaches the next block before it has begun.
    if (!block || buttons) return;
    this.block = block;
    this.dom.hidden = false;
    const { top } = block.getBoundingClientRect();
    const { left } = this.view.dom.getBoundingClientRect();
    moveTo(this.dom, left - this.dom.offsetWidth, top);
  }

  private pos(): number | null {
    if (!this.block?.isConnected) return null;
    const $pos = this.view.state.doc.resolve(this.view.posAtDOM(this.block, 0));
    return $pos.depth ? $pos.before(1) : $pos.pos;
  }
}

export const handles = (menu: Menu, host: Host) => [
  new Plugin({ view: (view) => new TableHandles(view, menu) }),
  new Plugin({ view: (view) => new Gutter(view, menu, host) }),
];
