// The folders of packages/node/src are layers. A file imports from its own folder and from lower rows only, types included.
import { posix } from "node:path";

const ROOT = "packages/node/src/";
/** The rows, from top to bottom. "." stands for the files directly in src. */
const LAYERS = [
  [".", "testing"],
  ["native", "http"],
  ["service", "metrics"],
  ["auth", "peer", "offline"],
  ["group"],
  ["net", "data-dir"],
  ["log-lines"],
  ["settings"],
  ["base", "pace"],
];
const RELATIVE_IMPORT = /(?:\bfrom |\bimport[ (])"(\.[^"]*)"/g;

function folderOf(path) {
  const [first, ...rest] = path.slice(ROOT.length).split("/");
  return rest.length === 0 ? "." : first;
}

const rowOf = (folder) => LAYERS.findIndex((row) => row.includes(folder));

/** Returns one line for each import in the file that goes up or sideways. */
export function layerProblems(path, lines) {
  if (!path.startsWith(ROOT)) return [];
  const folder = folderOf(path);
  const row = rowOf(folder);
  if (row < 0) return [`${path} is in a folder that has no row in scripts/layers.mjs`];
  return lines.flatMap((line, index) =>
    [...line.matchAll(RELATIVE_IMPORT)].flatMap(([, specifier]) => {
      const target = folderOf(posix.join(posix.dirname(path), specifier));
      // The top row assembles the node, and its two folders share the entry points.
      if (target === folder || rowOf(target) > row || row === 0) return [];
      return [`${path}:${index + 1} imports ${specifier}, but ${target}/ is not below ${folder}/`];
    }),
  );
}
