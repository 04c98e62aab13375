// Bundles the visual editor with its libraries: `npm run build`.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { build } from "esbuild";

const FOLDER = "pknd/pknd/frontends/web/static/built";

const { metafile } = await build({
  entryPoints: { editor: "pknd/browser/editor/main.ts" },
  outdir: FOLDER,
  bundle: true,
  format: "esm",
  target: "es2022",
  minify: true,
  metafile: true,
  logLevel: "warning",
});

// The libraries' licences ask that their texts go with each copy.
const packages = new Set(
  Object.keys(metafile.inputs).flatMap((file) => file.match(/^.*node_modules\/(@[^/]+\/)?[^/]+/)?.[0] ?? []),
);
const notices = [...packages].sort().flatMap((folder) =>
  readdirSync(folder)
    .filter((name) => /^licen[cs]e/i.test(name))
    .map((name) => `${folder.split("node_modules/").at(-1)}\n\n${readFileSync(`${folder}/${name}`, "utf8")}`),
);
writeFileSync(`${FOLDER}/licences.txt`, notices.join("\n\n"));
