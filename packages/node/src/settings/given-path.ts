import { existsSync } from "node:fs";
import { dirname, resolve, sep } from "node:path";
import { ConfigurationError } from "./settings.js";
import type { Environment, Given } from "./settings.js";
import { UNSEEN, visible } from "../base/visible-text.js";
import { holdsData } from "./holds-data.js";

// Rejects paths that contain quotes, variables or similar mistakes. A shell removes quotes and expands variables, but
// env files, systemd units and YAML may not. Taken literally, such a path names the wrong directory, where --init would
// create an empty cluster. The path is not corrected automatically, because an earlier start may already have stored
// data under the literal name.

export interface Surroundings {
  /** The base for relative paths. It defaults to the process's working directory. */
  readonly cwd?: string;
  readonly env?: Environment;
}

/** A pattern in a path that is almost certainly a mistake. */
interface Oddity {
  readonly pattern: RegExp;
  /** Describes the matched text for an error message. */
  readonly name: (match: string) => string;
}

const CHARACTER_NAMES: Readonly<Record<string, string>> = {
  "\r": "a carriage return (\\r)",
  "\n": "a newline (\\n)",
  "\t": "a tab (\\t)",
  " ": "a space",
  "\ufeff": "a byte-order mark (U+FEFF)",
  "\ufffd": "a byte that is no UTF-8 (U+FFFD)",
};

function characterName(character: string): string {
  const hex = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
  return CHARACTER_NAMES[character] ?? `the character U+${hex}`;
}

const quote = (match: string): string => `a quote (${match})`;
const variable = (match: string): string => `a variable (${match}), which only a shell replaces`;

/** These prefixes turn an intended absolute path into a relative one. */
const AT_START: readonly Oddity[] = [
  { pattern: /^["'`“”„‘’«»]/, name: (match) => `${quote(match)} at its start` },
  { pattern: /^\s/, name: (match) => `${characterName(match)} at its start` },
  { pattern: /^~/, name: () => "a tilde (~) at its start, which only a shell replaces" },
  { pattern: /^\$[{(]?\w+[})]?/, name: variable },
  { pattern: /^(?:file:\/+|[a-z][a-z\d+]+:\/\/)/i, name: (match) => `the start of a URL (${match})` },
];

const ANYWHERE: readonly Oddity[] = [
  { pattern: UNSEEN, name: characterName },
  { pattern: /\ufffd/, name: characterName },
  { pattern: /\s(?=\/|$)/, name: (match) => `${characterName(match)} at the end of a name` },
  { pattern: /["“”„]|['`‘’«»]$/, name: quote },
  // A dollar sign between a letter and a lowercase letter, as in `ca$h`, is not treated as a variable.
  { pattern: /\$(?:[{(]\w+[})]?|[A-Z_]\w*|(?<!\p{L}\$)[a-z]\w*)/u, name: variable },
  {
    pattern: /(?<=^|\/)%(?:[a-zA-Z]|\w+%)(?=\/|$)/,
    name: (match) => `a placeholder (${match}), which nothing replaces here`,
  },
  { pattern: /\s#(?:\s|[A-Za-z])/, name: () => "a comment (#) behind it" },
];

/** Matches a leading tilde or URL scheme after the path has been made absolute. */
const RESOLVED: Oddity = { pattern: /(?<=\/)(?:~|file:)(?=\/)/, name: (match) => `a folder called ${match}` };

/** The whitespace that editors and scripts may leave at the end of a line. */
const LINE_ENDS = ["\r", " ", "\t", "\n", " \r", "\r\n"];

function oddityIn(text: string, oddities: readonly Oddity[]): string | null {
  for (const { name, pattern } of oddities) {
    const match = pattern.exec(text)?.[0];
    if (match !== undefined) return name(match);
  }
  return null;
}

function absolute(text: string, { cwd }: Surroundings): string {
  return resolve(cwd ?? "", text);
}

/** Returns the part of the path that does not exist yet. Only this part is checked for the `ANYWHERE` patterns. */
function missingPart(path: string): string {
  let existingAncestor = path;
  while (!existsSync(existingAncestor) && dirname(existingAncestor) !== existingAncestor)
    existingAncestor = dirname(existingAncestor);
  return path.slice(existingAncestor.length);
}

/** Trims trailing whitespace, as for every other setting, and rejects a path that looks like a mistake. */
function checkedPath(
  { setting, text }: Given,
  kind: "a file" | "a directory",
  surroundings: Surroundings,
): string {
  const trimmed = text.trimEnd();
  if (trimmed === "" || text.includes("\0")) throw new ConfigurationError(setting, text, kind);
  const path = absolute(trimmed, surroundings);
  const atStart = oddityIn(trimmed, AT_START);
  const oddity = atStart ?? oddityIn(missingPart(path), ANYWHERE);
  if (oddity === null) return path;
  const hint =
    atStart === null && kind === "a directory" ? ". If that is its name, make the directory first" : "";
  throw new ConfigurationError(setting, text, `the plain path of ${kind}: this one has ${oddity}${hint}`);
}

/**
 * Resolves a file setting to an absolute path. An existing file is accepted whatever its name.
 * @throws {ConfigurationError} if the path contains a suspicious character.
 */
export function filePath(given: Given, surroundings: Surroundings = {}): string {
  const literalPath = absolute(given.text, surroundings);
  return given.text !== "" && existsSync(literalPath)
    ? literalPath
    : checkedPath(given, "a file", surroundings);
}

/**
 * Resolves the directory of a node or a cluster. A directory that holds data is accepted whatever its name.
 * @throws {ConfigurationError} if the path is suspicious, or if the data is under a misspelling of the path.
 */
export function directoryPath(given: Given, surroundings: Surroundings): string {
  const { setting, text } = given;
  const literalPath = absolute(text, surroundings);
  if (text !== "" && holdsData(literalPath)) return literalPath;
  const path = checkedPath(given, "a directory", surroundings);
  if (holdsData(path)) return path;
  // The path was given with trailing whitespace, and a directory with exactly that name exists. That directory may be
  // the intended mount point, so fail instead of using the trimmed path.
  if (literalPath !== path && existsSync(literalPath)) {
    const end = characterName(text.at(-1) ?? "");
    throw new ConfigurationError(setting, text, `the plain path of a directory: this one ends with ${end}`);
  }
  const misspelledPath = otherSpellings(text.trimEnd(), path, surroundings).find(holdsData);
  if (misspelledPath === undefined) return path;
  const allowed = `where the data is: nothing is there, and "${misspelledPath}" holds data. Move that there, or away`;
  throw new ConfigurationError(setting, text, allowed);
}

/** Returns the paths where data may have been created while the setting was misspelled. */
function otherSpellings(text: string, path: string, surroundings: Surroundings): readonly string[] {
  const names = path.split(sep);
  const withLineEnds = names.flatMap((name, at) =>
    at === 0 ? [] : LINE_ENDS.map((end) => names.with(at, name + end).join(sep)),
  );
  const home = surroundings.env?.["HOME"] ?? "";
  const belowHome = home !== "" && path.startsWith(home + sep) ? [path.slice(home.length)] : [];
  const spellings = [
    `"${text}"`,
    `'${text}'`,
    `"${text}"\r`,
    ` ${text}`,
    `file://${path}`,
    ...belowHome.flatMap((rest) => [`~${rest}`, `$HOME${rest}`, `\${HOME}${rest}`]),
  ];
  // Without `cwd`, leave the paths relative. Resolving them throws if the working directory was deleted.
  const { cwd } = surroundings;
  return [...withLineEnds, ...spellings.map((other) => (cwd === undefined ? other : resolve(cwd, other)))];
}

/** Returns a warning if the name of a data directory in use looks like a mistake. */
export function warningsAboutName(dataDir: string): readonly string[] {
  const oddity = oddityIn(dataDir, [...ANYWHERE, RESOLVED]);
  if (oddity === null) return [];
  return [
    `the path of the data directory, "${visible(dataDir)}", has ${oddity}; ` +
      "if that is not meant, stop the node, move the directory, and put the setting right",
  ];
}
