// The folders of a package's src are layers. A file imports from its own folder and from lower rows only, types included.
import { posix } from "node:path";

/** Each package's rows, from top to bottom. "." stands for the files directly in src. */
const LAYERS = {
  node: [
    ". testing",
    "native http",
    "service metrics recovery",
    "auth peer offline",
    "backup",
    "group",
    "net data-dir",
    "log-lines",
    "settings",
    "base scheduling",
  ],
  client: [
    ". adapters",
    "history",
    "queue",
    "stream",
    "consumer",
    "reading mirror",
    "recipes",
    "kv watch admin",
    "requests",
    "calls",
    "transport",
    "model",
    "options",
    "base",
  ],
  cli: [
    ".",
    "commands",
    "config",
    "formats lock migration setup top txn",
    "export",
    "connect",
    "input",
    "output",
    "base",
  ],
  launcher: [".", "embed", "child cluster", "probe cluster-dir", "base"],
  etcd: [
    ".",
    "auth concurrency maintenance watch",
    "kv lease cluster",
    "api",
    "grpc client",
    "gateway",
    "calls",
    "http2 wire",
  ],
};
const SOURCE = /^packages\/([^/]+)\/src\/(?:([^/]+)\/)?/;
const RELATIVE_IMPORT = /(?:\bfrom |\bimport[ (])"(\.[^"]*)"/g;

const folderOf = (path) => SOURCE.exec(path)?.[2] ?? ".";

/** Returns one line for each import in the file that goes up or sideways. */
export function layerProblems(path, lines) {
  const rows = LAYERS[SOURCE.exec(path)?.[1]];
  if (rows === undefined) return [];
  const rowOf = (folder) => rows.findIndex((row) => row.split(" ").includes(folder));
  const folder = folderOf(path);
  const row = rowOf(folder);
  if (row < 0) return [`${path} is in a folder that has no row in scripts/layers.mjs`];
  return lines.flatMap((line, index) =>
    [...line.matchAll(RELATIVE_IMPORT)].flatMap(([, specifier]) => {
      const target = folderOf(posix.join(posix.dirname(path), specifier));
      // The top row assembles the package, and its folders share the entry points.
      if (target === folder || rowOf(target) > row || row === 0) return [];
      return [`${path}:${index + 1} imports ${specifier}, but ${target}/ is not below ${folder}/`];
    }),
  );
}
