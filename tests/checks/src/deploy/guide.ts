// Takes commands from the manual, so that the check fails when a page goes wrong.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "@raftkv/compatibility/build";

/** Returns the one shell block of a page that contains `mark`. `changes` put the check's values for the examples. */
export function block(page: string, mark: string, changes: Readonly<Record<string, string>> = {}): string {
  return only(page, /^ *```sh\n([^]*?)^ *```/gm, mark, changes);
}

/** Like `block`, for a command within a sentence. */
export function phrase(page: string, mark: string): string {
  return only(page, /`([^`\n]+)`/g, mark, {});
}

function only(
  page: string,
  pattern: RegExp,
  mark: string,
  changes: Readonly<Record<string, string>>,
): string {
  const all = [...readFileSync(join(ROOT, page), "utf8").matchAll(pattern)].map(([, code = ""]) => code);
  const [first, ...others] = all.filter((code) => code.includes(mark));
  if (first === undefined || others.length > 0) throw new Error(`${page} must show "${mark}" exactly once`);
  return Object.entries(changes).reduce((code, [example, value]) => {
    if (!code.includes(example)) throw new Error(`${page} no longer has "${example}" beside "${mark}"`);
    return code.replaceAll(example, () => value);
  }, first);
}
