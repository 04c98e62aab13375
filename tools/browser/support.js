// Holds styles and scripts to the oldest browsers that the manual promises, by MDN's data: `npm run check`.
// It knows names and no types. So it misses a new method if an older one has the same name.
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { transformSync } from "esbuild";

const { api, css, javascript } = createRequire(import.meta.url)("@mdn/browser-compat-data");
const [, safari, firefox] =
  /Safari ([\d.]+) or Firefox (\d+)/.exec(readFileSync("docs/pages.md", "utf8")) ?? [];
const OLDEST = Object.entries({ safari, firefox });

/** The code asks for these first, or does without them. */
const OPTIONAL = [
  "Highlight",
  "highlight",
  "highlights",
  "break-after: avoid",
  "content-visibility",
  "details-content",
  "field-sizing",
  "overflow-clip-margin",
  "scrollbar-width",
  "text-size-adjust",
];
/** Names of pkn or of a library, which a new feature has too. */
const OWN = ["Origin", "adopt", "difference", "isValid", "move", "pause", "take", "use"];

/** @param {any} feature */
const isSupported = (feature, prefixed = false) =>
  OLDEST.every(([browser, version]) =>
    [feature.__compat.support[browser]]
      .flat()
      .some(
        (one) =>
          parseFloat(`${one.version_added}`.replace("≤", "")) <= Number(version) &&
          !(parseFloat(one.version_removed) <= Number(version)) &&
          !(one.flags || one.alternative_name || (one.prefix && !prefixed)),
      ),
  );

/** @param {any} tree @returns {[string, any][]} */
const featuresIn = (tree) =>
  Object.entries(tree).flatMap(([name, one]) =>
    name === "__compat" ? [] : [[name.replace(/_static$/, ""), one], ...featuresIn(one)],
  );

/** Collect the names under which no feature is old enough. @param {object} tree */
function newNames(tree) {
  const features = featuresIn(tree).filter(([, one]) => one.__compat);
  const old = new Set(features.filter(([, one]) => isSupported(one)).map(([name]) => name));
  return new Set(features.map(([name]) => name).filter((name) => !old.has(name)));
}

const [members, builtins, functions, selectors, rules] = [
  [api, javascript.builtins],
  javascript.builtins,
  css.types,
  css.selectors,
  css["at-rules"],
].map(newNames);

/** @param {string} code @param {RegExp} pattern @param {Set<string>} names */
const used = (code, pattern, names) => (code.match(pattern) ?? []).filter((name) => names.has(name));

function* inStyles(/** @type {string} */ source) {
  const { code } = transformSync(source, { loader: "css" });
  for (const [, name, value] of code.matchAll(/^ *([a-z][\w-]*):\s([^;{]+);/gm)) {
    const [property, words] = [css.properties[name], value.split(/[\s,]+/)];
    if (property && !isSupported(property, code.includes(`-webkit-${name}: ${value}`))) yield name;
    else
      for (const word of words)
        if (property?.[word] && !isSupported(property[word])) yield `${name}: ${word}`;
    // Safari takes several values only from 26.2.
    if (name === "text-decoration" && words.length > 1) yield `${name}: ${value}`;
    yield* used(value, /[\w-]+(?=\()/g, functions);
  }
  yield* used(code, /(?<=:)\w[\w-]+/g, selectors);
  yield* used(code, /(?<=@|@media.*\()[\w-]+/g, rules);
}

function* inScript(/** @type {string} */ source) {
  // esbuild counts these only with the newest version of Unicode.
  const supported = { "regexp-unicode-property-escapes": true };
  const [code, lowered] = [["esnext"], OLDEST.map((one) => one.join(""))].map(
    (target) => transformSync(source, { loader: "ts", target, supported, minifyWhitespace: true }).code,
  );
  if (code !== lowered) yield "its syntax";
  yield* used(code, /(?<=[^.]\.)\w+(?=\()/g, builtins);
  yield* used(
    code,
    /(?<=[^.]\.)[a-z]+[A-Z]\w+(?=\()|(?<=new |\b(?:window|document|navigator|CSS)\.)\w+|(?<![.\w])[a-z]+[A-Z]\w+(?=\()|\b[A-Z]\w+(?=\.\w)/g,
    members,
  );
}

for (const folder of ["pknd/browser", "pknd/pknd/frontends/web/static"]) {
  for (const file of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    if (file.startsWith("built") || !/\.(css|js|ts)$/.test(file)) continue;
    const find = file.endsWith(".css") ? inStyles : inScript;
    for (const name of new Set(find(readFileSync(`${folder}/${file}`, "utf8")))) {
      if (OPTIONAL.includes(name) || OWN.includes(name)) continue;
      console.error(`${folder}/${file}: ${name} is too new for Safari ${safari} or Firefox ${firefox}`);
      process.exitCode = 1;
    }
  }
}
