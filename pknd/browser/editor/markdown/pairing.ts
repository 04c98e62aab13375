// Finding the block of the opened text that each block of an edited document continues. Only content decides, so
// every copy of a document gives the same text.

import type { Node } from "prosemirror-model";
import { gapsOf, likenessOf, matches, pairGap } from "./diff.ts";
import type { Origin } from "./origin.ts";

export interface Pair {
  node: Node;
  origin?: Origin;
  /** Changed paragraphs and headings nearby, from which words may have come by a split or a join. */
  donors: Origin[];
}

const MOST_DONORS = 8;
const familyOf = ({ type }: Node) => type.name.replace(/^(?:bullet|ordered)_/, "");

function* within(origin: Origin): Generator<Origin> {
  yield origin;
  for (const child of origin.children) yield* within(child);
}

export class Pairing {
  private readonly numbers = new Map<string, number>();
  private readonly known = new WeakMap<Node, number>();
  private everywhere?: Map<number, Origin>;

  constructor(private readonly root: Origin) {}

  /** Number a node so that equal nodes get equal numbers. */
  private numberOf(node: Node): number {
    let number = this.known.get(node);
    if (number === undefined) {
      const content = node.isTextblock
        ? JSON.stringify(node.content)
        : node.children.map((one) => this.numberOf(one));
      const key = `${node.type.name}${JSON.stringify(node.attrs)}${content}`;
      number = this.numbers.get(key) ?? this.numbers.size;
      this.numbers.set(key, number);
      this.known.set(node, number);
    }
    return number;
  }

  /** Find an equal block anywhere, as after a move. */
  private moved(node: Node): Origin | undefined {
    // The lines of an origin have spaces for the tabs that begin them, which would change code.
    if (!/^[^\t]+$/.test(node.textContent) || node.type.name === "callout_title") return undefined;
    this.everywhere ??= new Map(
      [...within(this.root)].reverse().map((one) => [this.numberOf(one.node), one]),
    );
    return this.everywhere.get(this.numberOf(node));
  }

  pairs(nodes: readonly Node[], old: readonly Origin[], donors: Origin[]): Pair[] {
    const found = matches(
      old.map(({ node }) => this.numberOf(node)),
      nodes.map((node) => this.numberOf(node)),
    );
    const pairs: Pair[] = nodes.map((node, j) => ({ node, origin: old[found[j]], donors }));
    const matched = new Set(found);
    const loose = new Map(old.filter((_, i) => !matched.has(i)).map((one) => [this.numberOf(one.node), one]));
    for (const pair of pairs) pair.origin ??= loose.get(this.numberOf(pair.node));
    const taken = new Set(pairs.map(({ origin }) => origin));
    for (const gap of gapsOf(found, old.length)) {
      const [i, iEnd, j, jEnd] = gap;
      const before = old.slice(i, iEnd).map(({ node }) => node.textContent);
      const after = nodes.slice(j, jEnd).map((node) => node.textContent);
      pairGap(found, gap, (x, y) => {
        const isFree = !taken.has(old[x]) && !pairs[y].origin && familyOf(old[x].node) === familyOf(nodes[y]);
        return isFree ? likenessOf(before[x - i], after[y - j]) : 0;
      });
      const near = old.slice(i, iEnd).flatMap((one) => [...within(one)]);
      const texts = near.filter(({ kind }) => kind === "paragraph" || kind === "heading");
      // Two lists of one gap hold many entries. Their own gaps name better donors.
      const mine = texts.length && texts.length <= MOST_DONORS ? [...new Set([...texts, ...donors])] : donors;
      for (let y = j; y < jEnd; y++) {
        pairs[y].origin ??= old[found[y]] ?? this.moved(nodes[y]);
        pairs[y].donors = mine.slice(0, MOST_DONORS).sort((one, other) => one.from - other.from);
      }
    }
    return pairs;
  }
}
