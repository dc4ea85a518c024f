// Refuses paths that were written for a shell. A shell removes quotes and expands variables, but env files, systemd
// units and YAML may not. Taken literally, such a path names the wrong directory. Once somebody corrected the setting,
// the node would found an empty cluster beside its data.
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { shellWord, visible } from "../base/visible-text.js";
import { holdsData } from "./holds-data.js";
import { ConfigurationError } from "./settings.js";
import type { Environment, Given } from "./settings.js";

export interface Surroundings {
  /** The base for relative paths. It defaults to the process's working directory. */
  readonly cwd?: string;
  readonly env?: Environment;
}

/** A start that makes an absolute path a relative one, or a control character, such as a line end from Windows. */
const MISTAKE = /^(?:[\p{Quotation_Mark}`\s~$]|file:|\w+:\/\/)|\p{Cc}/u;
/** A variable, systemd's `%i`, a quote, a comment, or a character that nobody sees. A name that exists may have these. */
const MISTAKE_IN_NEW_NAME =
  /\$(?:[{(]\w+[})]?|[A-Z_]\w*|(?<!\p{L}\$)[a-z]\w*)|(?<=\/)%\w+%?(?=\/|$)|'$| #|\s(?=\/)|(?!\p{Join_Control})["\p{Cf}\p{Cs}\uFFFD]/u;

/** Returns the part of the path that does not exist yet. */
function missingPart(path: string): string {
  let existingAncestor = path;
  while (!existsSync(existingAncestor) && dirname(existingAncestor) !== existingAncestor)
    existingAncestor = dirname(existingAncestor);
  return path.slice(existingAncestor.length);
}

/** Trims trailing whitespace, as for every other setting, and refuses a path that looks like a mistake. */
function checkedPath({ setting, text }: Given, kind: string, cwd: string): string {
  const trimmed = text.trimEnd();
  if (trimmed === "") throw new ConfigurationError(setting, text, kind);
  const path = resolve(cwd, trimmed);
  const [mistake] = MISTAKE.exec(trimmed) ?? MISTAKE_IN_NEW_NAME.exec(missingPart(path)) ?? [];
  if (mistake === undefined) return path;
  const allowed = `the plain path of ${kind}: this one has ${shellWord(visible(mistake))}, which no shell removes or replaces here`;
  throw new ConfigurationError(setting, text, allowed);
}

/** Resolves a file setting. An existing file is accepted whatever its name. @throws {ConfigurationError} */
export function filePath(given: Given, { cwd = "" }: Surroundings = {}): string {
  const literalPath = resolve(cwd, given.text);
  return given.text !== "" && existsSync(literalPath) ? literalPath : checkedPath(given, "a file", cwd);
}

/** Resolves the directory of a node, a cluster or a backup. @throws {ConfigurationError} */
export function directoryPath(given: Given, { cwd = "", env = {} }: Surroundings = {}): string {
  const { setting, text } = given;
  const literalPath = resolve(cwd, text);
  // An early release may have stored data under the mistaken name, or a disk may be mounted there.
  if (text === text.trimEnd() ? MISTAKE.test(text) && holdsData(literalPath) : existsSync(literalPath)) {
    const allowed = `the plain path of a directory: first move "${visible(literalPath)}" to the path that you mean`;
    throw new ConfigurationError(setting, text, allowed);
  }
  const path = checkedPath(given, "a directory", cwd);
  const misspelt = holdsData(path)
    ? undefined
    : mistakenNames(text.trimEnd(), path, env["HOME"])
        .map((name) => (cwd === "" ? name : resolve(cwd, name)))
        .find(holdsData);
  if (misspelt === undefined) return path;
  const allowed = `where the data is: nothing is there, and "${visible(misspelt)}" holds data. Move that there, or away`;
  throw new ConfigurationError(setting, text, allowed);
}

/** Returns the names under which an early release may have stored data, before the setting was corrected. */
function mistakenNames(text: string, path: string, home = "\0"): string[] {
  const names = path.split("/");
  const withEnds = names.flatMap((name, at) =>
    ["\r", "\n", "\t", " ", " \r", "\r\n"].map((end) => names.with(at, name + end).join("/")),
  );
  const belowHome = path.startsWith(`${home}/`)
    ? ["~", "$HOME", "${HOME}"].map((name) => path.replace(home, () => name))
    : [];
  return [...withEnds, ...belowHome, ` ${text}`, `"${text}"`, `"${text}"\r`, `'${text}'`, `file://${path}`];
}
