// The editor's side of `kept_source.py`. It reads a list of files and prints one line of JSON for each.

import { readFileSync } from "node:fs";
import { defaultMarkdownParser } from "prosemirror-markdown";
import { Transform } from "prosemirror-transform";
import { open, parse, schema } from "../pknd/browser/editor/markdown/index.ts";
import { isLocal, SMALL_EDITS, seeded } from "../tests/browser/edits.ts";
import { outline } from "../tests/browser/outline.ts";

const LARGE_CHARS = 150_000;
const ROUNDS = 31;

/** Return the median CPU time of each task in milliseconds. They take turns, so that noise meets them alike. */
function timed(tasks: Record<string, (round: number) => unknown>): Record<string, number> {
  const times = Object.values(tasks).map((): number[] => []);
  for (let round = 0; round < ROUNDS; round++)
    for (const [index, task] of Object.values(tasks).entries()) {
      const before = process.cpuUsage();
      task(round);
      const { user, system } = process.cpuUsage(before);
      times[index].push((user + system) / 1000);
    }
  return Object.fromEntries(
    Object.keys(tasks).map((name, at) => [name, times[at].sort((a, b) => a - b)[ROUNDS >> 1]]),
  );
}

let large = "";
for (const [seed, file] of (JSON.parse(readFileSync(0, "utf8")) as string[]).entries()) {
  const text = readFileSync(file, "utf8");
  if (large.length < LARGE_CHARS) large += `${text.replace(/^---\n.*?\n---\n/s, "")}\n`;
  const source = open(text);
  // An equal document is not written at all. An empty paragraph makes the writer go through it.
  const end = source.doc.content.size;
  const longer = new Transform(source.doc).insert(end, schema.node("paragraph")).doc;
  const isKept = [source.doc, longer].every(
    (doc) => source.write(schema.nodeFromJSON(doc.toJSON())) === text,
  );
  const random = seeded(seed);
  const edits = Object.entries(SMALL_EDITS).flatMap(([name, edit]) => {
    const doc = edit(source.doc, random);
    if (!doc) return [];
    const { text: saved, difference } = source.save(doc);
    return {
      name,
      text: saved,
      outline: outline(doc),
      isLocal: isLocal(name, text, saved),
      isRight: !difference,
    };
  });
  console.log(JSON.stringify({ file, text, outline: outline(source.doc), isKept, edits }));
}

large = large.slice(0, LARGE_CHARS);
const source = open(large);
const edited = Array.from(
  { length: ROUNDS },
  (_, round) => SMALL_EDITS["insert a word"](source.doc, seeded(round)) ?? source.doc,
);
const times = timed({
  bare: () => defaultMarkdownParser.parse(large),
  open: () => parse(large),
  write: (round) => source.write(edited[round]),
  save: (round) => source.save(edited[round]),
});
console.log(JSON.stringify({ chars: large.length, ...times }));
