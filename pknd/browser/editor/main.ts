// The visual editor's bundle. The form's own scripts (static/editor/switching.js) load it.

export { Editor } from "./editor.ts";
export type { Earlier } from "./live/earlier.ts";
export { type FormEvent, Session } from "./live/session.ts";
export { markdownOfClipboard } from "./paste/index.ts";
