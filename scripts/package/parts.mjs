// The package `raftkv` consists of the compiled workspace packages (its "parts") in their usual folders, so relative
// paths keep working. Only their imports of each other are rewritten, because an installed `raftkv` lacks pnpm's links.
import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { CLIENT_ENTRIES } from "../build.mjs";
import { manifestOf } from "../install.mjs";
import { withoutInternals } from "./declarations.mjs";

/** Matches a comment line, which is left unchanged, or the specifier of an import, export, `require` or `resolve`. */
const IMPORT =
  /^[ \t]*(?:\/\/|\/\*\*|\* ).*$|(?<=(?:[}*]|\b(?:import|as|type) \S+) from |^import |\b(?:import|require|(?:meta|require)\.resolve)\(\s*)(["'])([\w@./:-]+)\1/gm;
/** The sources and their maps are not shipped, and bundlers warn of a link to a missing map. */
const MAP_LINK = /^\/\/# sourceMappingURL=.*\.js\.map\n/m;
const CODE_FILE = /\.(?:[cm]?js|d\.ts)$/;

/** Every package in `root/packages`, as `{ folder, manifest }`. */
export function packagesIn(root) {
  // Git leaves the ignored files of a moved package behind.
  return readdirSync(join(root, "packages"))
    .map((name) => join(root, "packages", name))
    .filter((folder) => existsSync(join(folder, "package.json")))
    .map((folder) => ({ folder, manifest: manifestOf(folder) }));
}

/** The package `top`, and all of ours that it depends on. By default, these are the parts of `raftkv`. */
export function partsIn(root, top = "@raftkv/cli") {
  const all = packagesIn(root);
  const names = new Set([top]);
  for (const name of names) {
    const { dependencies = {} } = all.find(({ manifest }) => manifest.name === name)?.manifest ?? {};
    for (const dependency of Object.keys(dependencies)) names.add(dependency);
  }
  return all.filter(({ manifest }) => names.has(manifest.name));
}

/** Returns the shipped files of a part, except its package.json and the bundle. */
export function codeFiles({ folder, manifest }) {
  return manifest.files
    .filter((name) => !name.startsWith("!"))
    .flatMap((name) => readdirSync(join(folder, name), { recursive: true, withFileTypes: true }))
    .filter(
      (entry) =>
        entry.isFile() && CODE_FILE.test(entry.name) && !entry.parentPath.endsWith(join("dist", "bundle")),
    )
    .map((entry) => join(entry.parentPath, entry.name));
}

/** `@raftkv/node/files` -> `@raftkv/node` */
export function packageNameOf(specifier) {
  return specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
}

export function importsOf(text) {
  return [...text.matchAll(IMPORT)].flatMap(([, , specifier]) => specifier ?? []);
}

/**
 * Returns `text` with each import of a part replaced by a path relative to `file`.
 * @throws {Error} the text imports a path that the part does not export.
 */
export function withRelativeImports(text, file, parts) {
  return text.replace(IMPORT, (whole, quote, specifier = "") => {
    const name = packageNameOf(specifier);
    const part = parts.find(({ manifest }) => manifest.name === name);
    if (part === undefined) return whole;
    const exported = part.manifest.exports[`.${specifier.slice(name.length)}`];
    if (exported === undefined)
      throw new Error(`${file} imports ${specifier}, which ${name} does not export`);
    // The compiler looks for a declaration beside the code. Code takes the client's bundle, so that there is one copy.
    const target = exported.default ?? exported;
    const isBundled =
      name === "@raftkv/client" && !file.endsWith(".ts") && CLIENT_ENTRIES.includes(relative("dist", target));
    const path = relative(
      dirname(file),
      join(part.folder, isBundled ? target.replace("dist", "dist/bundle") : target),
    );
    return `${quote}${path.startsWith("../") ? "" : "./"}${path}${quote}`;
  });
}

/**
 * Rewrites the compiled files under `root` in place, using `write`, and drops the declarations' internal members.
 * A second call changes nothing.
 */
export function makeImportsRelative(root, write = writeFileSync, parts = partsIn(root)) {
  for (const file of parts.flatMap(codeFiles)) {
    const text = readFileSync(file, "utf8");
    const shipped = file.endsWith(".d.ts") ? withoutInternals(text, file) : text.replace(MAP_LINK, "");
    const changed = withRelativeImports(shipped, file, parts);
    if (changed !== text) write(file, changed);
  }
}
