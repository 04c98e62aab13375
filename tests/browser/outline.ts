// The editor's reading of a document as plain HTML, for `readings.py` to compare with the daemon's rendering.

import type { Node } from "prosemirror-model";
import { writtenMarks } from "../../pknd/browser/editor/markdown/schema.ts";

/** It stands for all that the editor leaves to the daemon. */
const ANYTHING = "\ufffc";
const ELEMENTS: Record<string, string> = {
  blockquote: "blockquote",
  callout: "blockquote",
  bullet_list: "ul",
  ordered_list: "ol",
  list_item: "li",
  table_row: "tr",
  table_header: "td",
  table_cell: "td",
  code_block: "pre",
  strike: "s",
  highlight: "mark",
};

const EDGE = /^(?:\s|<[^<>]*>)+|(?:\s|<[^<>]*>)+$/g;

const escaped = (text: string) => text.replace(/[&<"]/g, (sign) => `&#${sign.charCodeAt(0)};`);

function inner(node: Node, parent?: Node): string {
  const { name } = node.type;
  if (node.isText)
    return escaped(
      parent?.type.spec.code
        ? node.textContent
        : node.textContent.replace(/(?::[\w+-]+:)+(?:\{[^{}]*\})?/g, ANYTHING),
    );
  if (name === "comment") return "";
  if (name === "hard_break") return "<br>";
  if (name === "horizontal_rule") return "<hr>";
  const isDrawn = node.attrs.language?.includes("mermaid");
  if (node.isLeaf || isDrawn || ["raw_block", "math_block", "callout_title"].includes(name)) return ANYTHING;
  const element = name === "heading" ? `h${node.attrs.level}` : (ELEMENTS[name] ?? "div");
  const box = typeof node.attrs.checked === "boolean" ? `<input${node.attrs.checked ? " checked" : ""}>` : "";
  const isCell = element === "td";
  const content = node.children.map((child) => outline(child, node)).join(isCell ? "<br>" : "");
  // A break at the edge of a text may be left out, and a short row is filled.
  const isText = isCell || (node.isTextblock && ELEMENTS[parent?.type.name ?? ""] !== "td");
  const width = name === "table_row" ? Math.max(...(parent?.children.map((row) => row.childCount) ?? [])) : 0;
  const missing = "<td></td>".repeat(Math.max(0, width - node.childCount));
  return `<${element}>${box}${isText ? content.replace(EDGE, (edge) => edge.replaceAll("<br>", ANYTHING)) : content}${missing}</${element}>`;
}

export function outline(node: Node, parent?: Node): string {
  return writtenMarks(node).reduceRight(
    (html, { type, attrs }) => {
      if (type.name === "link") return `<a href="${escaped(attrs.href)}">${html}</a>`;
      const element = attrs.name ?? ELEMENTS[type.name] ?? type.name;
      return `<${element}>${html}</${element}>`;
    },
    inner(node, parent),
  );
}
