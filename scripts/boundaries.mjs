// Checks the boundaries that each package's manifest declares. Tests may use any package, so pnpm's links cannot do that.
// - `dependencies` and `peerDependencies` are the packages of ours that its `src` may import.
// - `boundaries.only` narrows a dependency to the listed entry points. With "type " in front, one gives only its types.
// - `boundaries.layers` has the folders of `src` in rows, from top to bottom, with "." for the files directly in `src`.
//   A file imports from its own folder and from lower rows only, types included.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { packageNameOf, packagesIn } from "./package/parts.mjs";

const OURS = /^(?:raft-ts|@raftkv\/)/;
const SOURCE = /^((?:packages|tests)\/[^/]+)\/src\/(?:([^/]+)\/)?/;
const CORE = "packages/raft/src/core/";
const IMPORT = /(?:\bfrom |\bimport[ (])"([^"]+)"/g;

const readJson = (path) => (existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : {});
const folderOf = (path) => SOURCE.exec(path)?.[2] ?? ".";
const dependenciesOf = ({ dependencies, peerDependencies }) =>
  Object.keys({ ...dependencies, ...peerDependencies }).filter((name) => OURS.test(name));

/** Returns why the package may not make this import by name, or null. */
function entryFault(manifest, specifier, isType) {
  const name = packageNameOf(specifier);
  if (!OURS.test(name) || name === manifest.name) return null;
  if (!dependenciesOf(manifest).includes(name)) return "its package.json has no such dependency";
  const only =
    manifest.boundaries?.only?.filter((one) => packageNameOf(one.replace("type ", "")) === name) ?? [];
  const isAllowed =
    only.length === 0 || only.includes(specifier) || (isType && only.includes(`type ${specifier}`));
  return isAllowed ? null : `its package.json allows only ${only.join(", ")}`;
}

/** Returns one line for each import in the file that crosses a boundary. */
export function importProblems(root, path, lines) {
  const home = SOURCE.exec(path)?.[1];
  if (home === undefined) return [];
  const manifest = readJson(join(root, home, "package.json"));
  const rowOf = (folder) =>
    manifest.boundaries?.layers?.findIndex((row) => row.split(" ").includes(folder)) ?? 0;
  const folder = folderOf(path);
  if (rowOf(folder) < 0) return [`${path} is in a folder that has no row in ${home}/package.json`];
  const pathFault = (target) => {
    if (!target.startsWith(`${home}/`)) return "may import another package only by name";
    const to = folderOf(target);
    // The top row assembles the package, and its folders share the entry points.
    const isAllowed = to === folder || rowOf(to) > rowOf(folder) || rowOf(folder) === 0;
    return isAllowed ? null : `${to}/ is not below ${folder}/`;
  };
  let isType = false;
  const nameFault = (specifier) =>
    path.startsWith(CORE) ? "the Raft core imports no package" : entryFault(manifest, specifier, isType);
  return lines.flatMap((line, index) => {
    // A statement's further lines are indented, except for the last.
    if (/^\w/.test(line)) isType = /^(?:import|export) type /.test(line);
    return [...line.matchAll(IMPORT)].flatMap(([, specifier]) => {
      const fault = specifier.startsWith(".") ? pathFault(join(path, "..", specifier)) : nameFault(specifier);
      return fault === null ? [] : [`${path}:${index + 1} imports ${specifier}, but ${fault}`];
    });
  });
}

/** Returns each package's tsconfig.json, with the references that its manifest gives. The compiler refuses a cycle of them. */
function projectsIn(root) {
  const packages = packagesIn(root);
  return packages.map(({ folder, manifest }) => {
    const path = join(folder, "tsconfig.json");
    const config = readJson(path);
    const { references: written = [] } = config;
    const needed = packages.filter((other) => dependenciesOf(manifest).includes(other.manifest.name));
    const references = [
      ...written.filter((reference) => reference.path.startsWith("src/")),
      ...needed.map((other) => ({ path: relative(folder, other.folder) })),
    ];
    const isCurrent = JSON.stringify(written) === JSON.stringify(references);
    const isClosed = needed.length === dependenciesOf(manifest).length;
    return { path, isClosed, isCurrent, config: { ...config, references } };
  });
}

/** `tsc -b` reads no manifest, so `npm run format` copies the dependencies for it. */
export function writeReferences(root = ".") {
  for (const { path, isCurrent, config } of projectsIn(root))
    if (!isCurrent) writeFileSync(path, `${JSON.stringify(config, null, 2)}\n`);
}

export function projectProblems(root) {
  return projectsIn(root).flatMap(({ path, isClosed, isCurrent, config }) => {
    const name = relative(root, path);
    if (!isClosed) return [`${dirname(name)} depends on a package of ours that is not in packages/`];
    if (config.compilerOptions?.paths !== undefined)
      return [`${name}: "paths" would go round the boundaries`];
    return isCurrent ? [] : [`${name} has other references than package.json gives: run \`npm run format\``];
  });
}
