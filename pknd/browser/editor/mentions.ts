// The names that will be mentions. The daemon finds them, by the rules that it publishes with.

import { Plugin, PluginKey, type PluginView } from "prosemirror-state";
import { Decoration, DecorationSet, type EditorView } from "prosemirror-view";
import { isPlainText, redecorate } from "./hints.ts";
import type { Host, Span } from "./host.ts";

const PAUSE_MS = 120;
const ATTRS = { class: "mention", spellcheck: "false" };
const key = new PluginKey<DecorationSet>("mentions");

function marker(view: EditorView, host: Host): PluginView {
  let known = new Map<string, Span[]>();
  let timer = 0;
  let isAsking = false;
  const listening = new AbortController();

  function textsWithSigns(): [string, number][] {
    const found: [string, number][] = [];
    view.state.doc.descendants((node, pos) => {
      if (node.text && /[@＠]/.test(node.text) && isPlainText(node)) found.push([node.text, pos]);
      return !node.type.spec.code;
    });
    return found;
  }

  function show(): void {
    const old = key.getState(view.state) ?? DecorationSet.empty;
    // A text that changed during the request keeps its marks until the next answer.
    const marks = textsWithSigns().flatMap(
      ([text, pos]) =>
        known.get(text)?.map((span) => {
          const [from, to] = span.map((at) => pos + [...text].slice(0, at).join("").length);
          return Decoration.inline(from, to, ATTRS);
        }) ?? old.find(pos + 1, pos + text.length - 1),
    );
    const places = (all: Decoration[]) =>
      all
        .map(({ from, to }) => `${from}-${to}`)
        .sort()
        .join();
    if (places(marks) !== places(old.find()))
      redecorate(view, key, DecorationSet.create(view.state.doc, marks));
  }

  async function mark(): Promise<void> {
    if (isAsking || view.composing) return later();
    const [texts, answers] = [new Set(textsWithSigns().map(([text]) => text)), known];
    for (const text of answers.keys()) if (!texts.has(text)) answers.delete(text);
    const asked = [...texts].filter((text) => !answers.has(text));
    isAsking = true;
    // Without an answer the next change asks again.
    const found = asked.length ? await host.findMentions(asked).catch(() => []) : [];
    isAsking = false;
    for (const [index, spans] of found.entries()) answers.set(asked[index], spans);
    if (!listening.signal.aborted) show();
  }

  function later(): void {
    clearTimeout(timer);
    timer = window.setTimeout(mark, PAUSE_MS);
  }

  const onChange = ({ target }: Event) => {
    // Only readers can be mentioned.
    if (!(target as Element).matches("[name=to], [name=to_person]")) return;
    known = new Map();
    later();
  };
  document.addEventListener("change", onChange, { signal: listening.signal });
  later();
  return {
    update: ({ state }, before) => state.doc !== before.doc && later(),
    destroy() {
      clearTimeout(timer);
      listening.abort();
    },
  };
}

export const mentions = (host: Host) =>
  new Plugin<DecorationSet>({
    key,
    state: {
      init: () => DecorationSet.empty,
      apply: (tr, old) => tr.getMeta(key) ?? old.map(tr.mapping, tr.doc),
    },
    props: { decorations: (state) => key.getState(state) },
    view: (view) => marker(view, host),
  });
