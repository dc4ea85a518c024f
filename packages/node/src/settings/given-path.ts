import { existsSync } from "node:fs";
import { dirname, resolve, sep } from "node:path";
import { ConfigurationError } from "./settings.js";
import type { Environment, Given } from "./settings.js";
import { UNSEEN, visible } from "../base/visible-text.js";
import { holdsData } from "./holds-data.js";

// Env files, units and YAML hand over what a shell would have taken away or replaced. Taken as it stands, such a path names
// another directory, in which --init begins an empty cluster. Nor is it safe to guess what was meant: `"/data"` with its
// quotes is a relative path, and its data may lie below any folder in which a node was ever started. So it is refused.

/** What a path is read against. */
export interface Surroundings {
  /** Asked for relative paths only; the process's own when it is left out. */
  readonly cwd?: string;
  readonly env?: Environment;
}

/** Something in a path that hardly anybody means as a part of a name. */
interface Oddity {
  readonly pattern: RegExp;
  readonly name: (found: string) => string;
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

const quote = (found: string): string => `a quote (${found})`;
const variable = (found: string): string => `a variable (${found}), which only a shell replaces`;

/** These make a relative path of what was meant as an absolute one. */
const AT_START: readonly Oddity[] = [
  { pattern: /^["'`“”„‘’«»]/, name: (found) => `${quote(found)} at its start` },
  { pattern: /^\s/, name: (found) => `${characterName(found)} at its start` },
  { pattern: /^~/, name: () => "a tilde (~) at its start, which only a shell replaces" },
  { pattern: /^\$[{(]?\w+[})]?/, name: variable },
  { pattern: /^(?:file:\/+|[a-z][a-z\d+]+:\/\/)/i, name: (found) => `the start of a URL (${found})` },
];

const ANYWHERE: readonly Oddity[] = [
  { pattern: UNSEEN, name: characterName },
  { pattern: /\ufffd/, name: characterName },
  { pattern: /\s(?=\/|$)/, name: (found) => `${characterName(found)} at the end of a name` },
  { pattern: /["“”„]|['`‘’«»]$/, name: quote },
  // Between a letter and a small one, as in `ca$h`, a dollar is a part of the word.
  { pattern: /\$(?:[{(]\w+[})]?|[A-Z_]\w*|(?<!\p{L}\$)[a-z]\w*)/u, name: variable },
  {
    pattern: /(?<=^|\/)%(?:[a-zA-Z]|\w+%)(?=\/|$)/,
    name: (found) => `a placeholder (${found}), which nothing replaces here`,
  },
  { pattern: /\s#(?:\s|[A-Za-z])/, name: () => "a comment (#) behind it" },
];

/** What becomes of a tilde or a URL at the start once the path is absolute. */
const RESOLVED: Oddity = { pattern: /(?<=\/)(?:~|file:)(?=\/)/, name: (found) => `a folder called ${found}` };

/** What editors and scripts leave at the end of a line. */
const LINE_ENDS = ["\r", " ", "\t", "\n", " \r", "\r\n"];

function oddityIn(text: string, oddities: readonly Oddity[]): string | null {
  for (const { name, pattern } of oddities) {
    const found = pattern.exec(text)?.[0];
    if (found !== undefined) return name(found);
  }
  return null;
}

function absolute(text: string, { cwd }: Surroundings): string {
  return resolve(cwd ?? "", text);
}

/** The part of the path that is not there yet. Folders that are there have the names that they have. */
function missingPart(path: string): string {
  let there = path;
  while (!existsSync(there) && dirname(there) !== there) there = dirname(there);
  return path.slice(there.length);
}

/** White space at the end does not count, as with every other setting. */
function meantPath({ setting, text }: Given, kind: "a file" | "a directory", around: Surroundings): string {
  const trimmed = text.trimEnd();
  if (trimmed === "" || text.includes("\0")) throw new ConfigurationError(setting, text, kind);
  const path = absolute(trimmed, around);
  const atStart = oddityIn(trimmed, AT_START);
  const oddity = atStart ?? oddityIn(missingPart(path), ANYWHERE);
  if (oddity === null) return path;
  const wayOut =
    atStart === null && kind === "a directory" ? ". If that is its name, make the directory first" : "";
  throw new ConfigurationError(setting, text, `the plain path of ${kind}: this one has ${oddity}${wayOut}`);
}

/**
 * The absolute path of a file that a flag, a variable or a file of settings names. One that is there is taken, whatever its name.
 * @throws {ConfigurationError} names the character that is not likely to be meant.
 */
export function filePath(given: Given, around: Surroundings = {}): string {
  const literal = absolute(given.text, around);
  return given.text !== "" && existsSync(literal) ? literal : meantPath(given, "a file", around);
}

/**
 * The same for the directory of a node or a cluster. One that holds data is taken, whatever its name.
 * @throws {ConfigurationError} also when it is empty, and there is data where another spelling of it leads.
 */
export function directoryPath(given: Given, around: Surroundings): string {
  const { setting, text } = given;
  const literal = absolute(text, around);
  if (text !== "" && holdsData(literal)) return literal;
  const path = meantPath(given, "a directory", around);
  if (holdsData(path)) return path;
  // Somebody has made it under that name, and may mount a disk there.
  if (literal !== path && existsSync(literal)) {
    const end = characterName(text.at(-1) ?? "");
    throw new ConfigurationError(setting, text, `the plain path of a directory: this one ends with ${end}`);
  }
  const twin = otherSpellings(text.trimEnd(), path, around).find(holdsData);
  if (twin === undefined) return path;
  const allowed = `where the data is: nothing is there, and "${twin}" holds data. Move that there, or away`;
  throw new ConfigurationError(setting, text, allowed);
}

/** Where the data lies if it was made before somebody put the setting right. */
function otherSpellings(text: string, path: string, around: Surroundings): readonly string[] {
  const names = path.split(sep);
  const withLineEnds = names.flatMap((name, at) =>
    at === 0 ? [] : LINE_ENDS.map((end) => names.with(at, name + end).join(sep)),
  );
  const home = around.env?.["HOME"] ?? "";
  const belowHome = home !== "" && path.startsWith(home + sep) ? [path.slice(home.length)] : [];
  const spellings = [
    `"${text}"`,
    `'${text}'`,
    `"${text}"\r`,
    ` ${text}`,
    `file://${path}`,
    ...belowHome.flatMap((rest) => [`~${rest}`, `$HOME${rest}`, `\${HOME}${rest}`]),
  ];
  // These stay relative to the process's folder, which may have been removed: then it cannot be asked for.
  const { cwd } = around;
  return [...withLineEnds, ...spellings.map((other) => (cwd === undefined ? other : resolve(cwd, other)))];
}

/** What to tell of a data directory that is used although its name looks like an accident. */
export function remarksOnName(dataDir: string): readonly string[] {
  const oddity = oddityIn(dataDir, [...ANYWHERE, RESOLVED]);
  if (oddity === null) return [];
  return [
    `the path of the data directory, "${visible(dataDir)}", has ${oddity}; ` +
      "if that is not meant, stop the node, move the directory, and put the setting right",
  ];
}
