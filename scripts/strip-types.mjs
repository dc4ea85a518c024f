// Turns TypeScript into JavaScript by removing the types, which takes a twentieth of the compiler's time. The compiler
// only checks the types and writes the declarations. As a program, this file compiles the folders that it is given.
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

/** Each source folder of a package has an output folder. */
const OUTPUTS = { src: "dist", test: "dist-test" };
const COMPILED = /\.(?:js|d\.ts)(?:\.map)?$/;
const OPTIONS = { tsconfig: false, sourcemap: true, typescript: { onlyRemoveTypeImports: true } };

const namesIn = (folder) => (existsSync(folder) ? readdirSync(folder, { recursive: true }) : []);
/** Editors keep their locks and drafts in hidden files. */
const sourcesIn = (folder) => namesIn(folder).filter((name) => /(?:^|\/)[^./][^/]*(?<!\.d)\.ts$/.test(name));

/** An output carries the time of its source, so a change to either file shows. Setting a time rounds it. */
function isCurrent(output, { ctimeMs, mtimeMs }) {
  const written = statSync(output, { throwIfNoEntry: false });
  return written !== undefined && Math.abs(written.mtimeMs - mtimeMs) < 0.01 && written.ctimeMs >= ctimeMs;
}

/**
 * Compiles the outdated files of a package, and resolves with their syntax errors. It also removes the outputs whose
 * source is gone, or a deleted module could still be imported.
 */
export async function stripTypes(folder, parts = Object.keys(OUTPUTS)) {
  const messages = [];
  for (const part of parts) {
    const [from, to] = [join(folder, part), join(folder, OUTPUTS[part])];
    const sources = new Set(sourcesIn(from));
    const written = new Set(namesIn(to));
    const orphans = [...written].filter(
      (name) =>
        COMPILED.test(name) && !name.startsWith("bundle/") && !sources.has(name.replace(COMPILED, ".ts")),
    );
    // The compiler trusts its record, and would not write a declaration again whose source returns.
    if (orphans.length > 0) rmSync(join(to, ".tsbuildinfo"), { force: true });
    for (const name of orphans) rmSync(join(to, name));
    for (const name of sources) {
      const [source, output] = [join(from, name), join(to, name.replace(/ts$/, "js"))];
      const stats = statSync(source);
      if (written.has(name.replace(/ts$/, "js.map")) && isCurrent(output, stats)) continue;
      const { transformSync } = await import("rolldown/utils");
      const { code, errors, map } = transformSync(source, readFileSync(source, "utf8"), OPTIONS);
      messages.push(...errors.map(({ message }) => message));
      if (errors.length > 0) continue;
      mkdirSync(dirname(output), { recursive: true });
      const original = { sources: [relative(dirname(output), source)], sourcesContent: undefined };
      writeFileSync(`${output}.map`, JSON.stringify({ ...map, ...original }));
      writeFileSync(output, `${code}//# sourceMappingURL=${basename(output)}.map\n`);
      utimesSync(output, stats.mtimeMs / 1000, stats.mtimeMs / 1000);
    }
  }
  return messages;
}

/** A package loses its declarations if a source is newer than the compiler's record, since they describe other code. */
export function removeOutdatedDeclarations(folder) {
  const [from, to] = [join(folder, "src"), join(folder, OUTPUTS.src)];
  const record = join(to, ".tsbuildinfo");
  const declaredMs = statSync(record, { throwIfNoEntry: false })?.mtimeMs ?? -Infinity;
  if (sourcesIn(from).every((name) => statSync(join(from, name)).mtimeMs <= declaredMs)) return;
  // The Raft core has a record of its own, and the compiler writes no declaration again that a record lists.
  for (const name of namesIn(to)) if (/\.(?:d\.ts(?:\.map)?|tsbuildinfo)$/.test(name)) rmSync(join(to, name));
}

/** Prints the syntax errors of `stripTypes` for each folder, and resolves with an exit code. */
export async function stripAll(folders, parts) {
  const messages = [];
  for (const folder of folders) messages.push(...(await stripTypes(folder, parts)));
  for (const message of messages) console.error(message);
  return messages.length === 0 ? 0 : 1;
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  process.exitCode = await stripAll(process.argv.slice(2));
