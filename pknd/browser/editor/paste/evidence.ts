// Evidence of what a pasted text is. Code, logs and mail are full of Markdown's signs, so one sign proves nothing.

const FENCED = /^(?! {4,}~)[ \t>]*(`{3,}|~~~)[\w+# -]*\n[\s\S]*?\n[ \t>]*\1[ \t]*$/gm;
const CODE_SPAN = /(?<![^\s(*[])`[^`\n]+`(?!\w)/g;
const HEADING = /(?<=^|\n\n)#{1,6} [^\s#].*(?<!#)(?=\n|$)/g;
const ENTRY = /^ *(?:[-*+]|\d{1,3}\.) +\S/gm;
const BELOW_HEADING = /^#+ .*\n\n(?!\S+ ["$/]\S+$)\p{Lu}\p{Ll}/gmu;
/** YAML has comments and lists too. */
const NESTED_KEY = /^[ -]*[a-z_][\w.-]*:\n +\S/m;
/** Lines that give away a script, a patch, a mail's signature, or a drawn table. */
const FOREIGN = /^#!|^@@ -\d|^--- .*\n\+{3} |^-- $|^\+[-=][-=+]+\+$/m;
/** Signs that Markdown would swallow. A bare list is too little evidence for that. */
const FRAGILE = /\\[!-/:-@[-`{-~]|__\w|&#?\w+;|<\/?[a-z]+>/;
/** Marks that other texts hardly have: a table's rule, a task, a callout, a formula, links, and bold words. */
const CLEAR = [
  /^(?<=\|.*\n)(?=.*\|)(?! *- ) *(?:\| *)?:?-+:? *(?:\| *:?-+:? *)*\|? *$/gm,
  /^ *[-*+] \[[ xX]\] \S|^> ?\[!\w+\]|^\$\$\n[^$]+\n\$\$$/gm,
  /(?<![\w\])])\[[^[\]\n]*\]\(<?(?:(?:https?|mailto|pkn):|[#/]|[\w%./ -]+\.\w{2,4}[#)>])/g,
  /(?<![^\s(!])(?<!= )\[\[(?:\p{L}|\d{4}-)[^[\]\n,"$]*\]\]/gu,
  /(?<![\w*/)])\*\*(?=[^*\n]*\p{L})[^\s*/.,][^*\n]*(?<![\s/(])\*\*(?![\w*/])/gu,
];
/** Lines of programs, settings, shells, patches and logs. */
const TECHNICAL = [
  /[{};\\]$|^\s*(?:\/[/*]|#[!a-z]|@@ |[$%] |>>> |<[/?]?[a-z][\w:]*[ >])/,
  /^\s*(?:- )?["a-z_][\w".-]*:(?: |$)|^\s*(?:\w+ )?[\w.$[\]-]+ ?[:+]?=|^\s*(?:\w+ )?[\w.]+\(.*\):?$/,
  /^\s*[a-z./][\w./-]*(?: [\w.-]+){0,2} (?:--?[a-z]|[~.]?\/|["$])|^(?:import|from|cd|sudo|export) \S+(?: \S+){0,3}$/,
  /^\s*(?:Get|Set|New|Add|Remove|Start|Stop|Restart|Install|Import|Invoke|Write)-[A-Z]/,
  /^\W?(?:\d{4}-\d\d-\d\d.|\w{3} +\d+ )?\d\d:\d\d:\d\d/,
];
/** Commands whose arguments are plain words, so that a long one reads like a sentence. */
const COMMAND =
  /^(?:echo|printf|apt(?:-get)?|apk|dnf|yum|brew|choco|winget|pipx?3?|conda|npm|npx|yarn|cargo|git|docker|kubectl|systemctl|mkdir|chmod|chown|rm|cp|mv|ssh|curl|wget|python3?) (?!is |has |can ).*(?<![.!?:,])$/;
/** What YAML lists and people hardly do: a name with signs in it, a quoted text, a structure, a commented value. */
const VALUE =
  /^(?!https?:|www\.)(?:[a-z\d]*[a-z][_./:=@-]\S*\w|[~.*]*[./]\S+|\d+(?:[.:]\d+){2}\S*|"[^"]*"|'[^']*'|\[.*,.*\]|\S+ +# .*)$/;
/** YAML begins a document with three dashes. In Markdown they hardly follow a heading so closely. */
const DOCUMENT_START = /^# .*\n---(?: #.*)?\n- |^---\n# .*\n- /m;
const SENTENCE = /^[\s>]*\p{L}.*(?:\p{L}[.!?]|[。！？])$|(?: \p{L}+[,.]?){7}/u;
/** A longer line tells no more, and would make the patterns slow. */
const shortened = (text: string) => text.replace(/^(.{1000}).+/gm, "$1");

/** So many lines without sentences are a log or data, and would make a paragraph slow. */
const LOG_LINES = 100;

const count = (text: string, pattern: RegExp) => text.match(pattern)?.length ?? 0;
const linesIn = (text: string) => text.split("\n").filter((line) => line.trim());
const isTechnical = (line: string) => TECHNICAL.some((pattern) => pattern.test(line));
const isSentence = (line: string) => SENTENCE.test(line) && !/^\s*#/.test(line) && !isTechnical(line);

/** Front matter may name the readers. A file of several YAML documents only looks like it. */
function hasFrontMatter(text: string): boolean {
  const [, , fields, rest] = /^(---|\+{3}) *\n(.*?)\n(?:\1|\.{3}) *(?:\n+|$)([^\n]*)/s.exec(text) ?? [];
  if (!fields || !/^["\w-]+ ?[:=]/m.test(fields)) return false;
  return /^(?:audience|tags?|private|publish|draft|title)\b/im.test(fields) || !isTechnical(rest);
}

/** Tell whether all lines are entries of one list. A patch mixes its signs, and dates do not count up. */
function isList(lines: string[], margin: number): boolean {
  const signs = lines.filter((line) => line.search(/\S/) <= margin).map((line) => line.trim().split(" ")[0]);
  const first = Number.parseInt(signs[0], 10);
  const isRegular = signs.every((sign, at) => sign === (first >= 0 ? `${first + at}.` : signs[0]));
  return (
    lines.length > 1 &&
    signs.length > 0 &&
    signs[0] !== "+" &&
    isRegular &&
    lines.every((line) => count(line, ENTRY))
  );
}

/** Tell whether the lines with `#` are the comments of a script or of YAML. Only Markdown has `##` and numbers. */
function hasScriptComments(text: string): boolean {
  if (!/^# /m.test(text) || /^#{2,6} |^ *(?:[*+]|\d+\.) /m.test(text)) return false;
  const rest = linesIn(text).filter((line) => !/^\s*#|^---$/.test(line));
  // Who writes a heading in small letters, and single words right below it, writes no prose.
  const isTerse = /^# [a-z].*\n *- /m.test(text) && rest.every((line) => /^ *- [a-z]\S*$/.test(line));
  const code = rest
    .map((line) => line.trim().replace(/^- +/, ""))
    .filter((line) => COMMAND.test(line) || VALUE.test(line) || isTechnical(line));
  return isTerse || DOCUMENT_START.test(text) || (code.length > 0 && 2 * code.length >= rest.length);
}

export function isMarkdown(pasted: string): boolean {
  const text = pasted.trimStart();
  if (hasFrontMatter(text)) return true;
  if (FOREIGN.test(text.replace(FENCED, ""))) return false;
  const prose = shortened(text.replace(FENCED, ""));
  const bare = prose.replace(CODE_SPAN, "Code");
  const lines = linesIn(bare);
  const clear = CLEAR.reduce((sum, pattern) => sum + count(bare, pattern), count(text, FENCED));
  const headings = count(bare, HEADING);
  // A comment looks like a heading, but no prose or list follows it.
  const outline =
    headings && count(bare, ENTRY) + count(bare, BELOW_HEADING) + lines.filter(isSentence).length;
  const against = lines.filter(isTechnical).length + count(bare, /^(#+) .*\n\1(?!#)/gm);
  if (clear) return clear + outline > against;
  const margin = linesIn(pasted)[0]?.search(/\S/) ?? 0;
  const others = Math.max(1, lines.length - headings);
  return (
    (2 * outline >= others || (isList(lines, margin) && !FRAGILE.test(bare))) &&
    4 * against < others &&
    !NESTED_KEY.test(bare) &&
    !hasScriptComments(bare)
  );
}

/** Tell whether lines are laid out by spaces or tabs, and are no prose. */
export function isCode(text: string): boolean {
  const lines = linesIn(shortened(text));
  // In code the tag would no longer keep the text private.
  if (lines.length < 2 || /(?<!\S)#private\b/i.test(text)) return false;
  return (
    (lines.length > LOG_LINES || lines.some((line) => /^ |\t|[^\s.!?] {2,}\S/.test(line))) &&
    4 * lines.filter(isSentence).length < lines.length
  );
}
