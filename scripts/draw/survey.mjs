// Finds out which tests could catch which mutants, by running every test once without a mutant.
import { createHash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { runIn } from "./copy.mjs";

/**
 * @typedef {{ title: string | null, ms: number, keys: string[], fails?: true }} Part A test, or the hooks of its file.
 * @typedef {Record<string, { digest: string, parts: Part[] }>} Survey The parts of each compiled test file.
 */

const SILENCE_MS = 300_000;

const digestOf = (text) => createHash("sha1").update(text).digest("base64url").slice(0, 8);
/** A site keeps its key when its lines or its file move, so an earlier survey stays useful. */
export const keyOf = ({ change, file }) => digestOf(`${basename(file)} ${change}`);

/** Returns the parts of each file. What the modules reach while they load belongs to every file of the process. */
export function partsOf({ failed, notes }, keys) {
  const [files, loading] = [new Map(), []];
  let [part, sinceMs] = [{ ms: 0, keys: loading }, 0];
  for (const note of notes) {
    if (typeof note === "number") {
      part.keys.push(keys[note]);
      continue;
    }
    const { atMs, file, title } = note;
    part.ms += Math.round(atMs - sinceMs);
    if (!files.has(file)) files.set(file, [{ title: null, ms: 0, keys: [...loading] }]);
    if (title !== null) files.get(file).push({ title, ms: 0, keys: [] });
    [part, sinceMs] = [files.get(file).at(title === null ? 0 : -1), atMs];
    if (failed.some((failure) => failure.title === title)) part.fails = true;
  }
  for (const one of [...files.values()].flat()) one.keys = [...new Set(one.keys)];
  return files;
}

/** Resolves with the survey of `files`. It is kept at `path`, and only new or changed test files run again. */
export async function survey(files, { copies, keys, path, say }) {
  const known = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : {};
  const digest = (file) => digestOf(readFileSync(join(copies[0], file)));
  const due = files.filter((file) => known[file]?.digest !== digest(file));
  const batches = [...new Set(due.map(dirname))].map((folder) =>
    due.filter((file) => dirname(file) === folder),
  );
  let done = 0;
  const work = async (top) => {
    while (batches.length > 0) {
      const batch = batches.shift();
      const result = await runIn(top, batch, {
        isNoting: true,
        silenceMs: SILENCE_MS,
      });
      for (const { title } of result.failed)
        say(`not used, since it fails without a mutant: ${String(title)}`);
      const parts = partsOf(result, keys);
      for (const file of batch) {
        // A process that dies leaves its later files out. They get no digest, so that the next survey tries them again.
        const isLeftOut = !parts.has(file) && result.failed.length > 0;
        if (isLeftOut) say(`not used, since it did not run: ${file}`);
        known[file] = { digest: isLeftOut ? null : digest(file), parts: parts.get(file) ?? [] };
      }
      writeFileSync(path, JSON.stringify(known));
      say(`surveyed ${(done += batch.length)} of ${due.length} test files`);
    }
  };
  await Promise.all(copies.map(work));
  return Object.fromEntries(files.map((file) => [file, known[file]]));
}
