// Writes settings as a file that the readers of this folder turn back into exactly the same settings.
import { decodeText } from "@raftkv/base";
import { CliError, EXIT } from "@raftkv/base/command";
import { assignmentsOf } from "./env.js";
import { parseJson } from "./json.js";
import { DEPTH_MAX, JSON_LITERAL, valueOf } from "./tree.js";
import type { Tree } from "./tree.js";
import type { Type, Types } from "./types.js";
import { parseYaml, untypedScalar } from "./yaml.js";

export const WRITTEN_FORMATS = ["env", "json", "yaml"] as const;
export type WrittenFormat = (typeof WRITTEN_FORMATS)[number];

type Setting = readonly [name: string, value: string];
/** A setting has its value as the format writes it. */
type Members = Map<string, string | Members>;

/** Half of the levels that a file may have are for the folders, and the others for the lists in the values. */
const FOLDER_LEVELS_MAX = DEPTH_MAX / 2;
/** YAML wants a `?` before a longer name. */
const YAML_NAME_MAX = 1_000;
/** JSON leaves these characters as they are, but YAML forbids them or takes them for line breaks. */
const UNPRINTABLE = /[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]/g;

export function cannotHold(format: string, shownKey: string, why: string): CliError {
  return new CliError(
    "INVALID_VALUE",
    EXIT.refused,
    `--format ${format} cannot hold the key ${shownKey}: ${why}`,
  );
}

/** @param prefix names the keys in errors. @throws {CliError} INVALID_VALUE. */
export function fileText(
  settings: readonly Setting[],
  format: WrittenFormat,
  prefix: string,
  types: Types = new Map(),
): string {
  const refuse = (name: string, why: string): never => {
    throw cannotHold(format, JSON.stringify(prefix + name), why);
  };
  if (settings.some(([name]) => name === "")) refuse("", "it has no name below the prefix");
  if (format === "env") return settings.map((setting) => envLine(setting, refuse)).join("");
  const spell = format === "json" ? jsonValue : yamlValue;
  const spelled = settings.map(([name, value]) => [name, spell(value, types.get(name)?.type)] as const);
  const members = nested(spelled, types, "", 1);
  if (members.size === 0) return "{}\n";
  return format === "json" ? `${jsonText(members, "")}\n` : yamlText(members, "");
}

/** Somebody may give the file to a shell, so no value is written in a way that a shell would run or expand. */
function envLine([name, value]: Setting, refuse: (name: string, why: string) => never): string {
  if (!/^[\w.-]+$/.test(name)) refuse(name, "a name has only letters, digits, _, . and -; use json or yaml");
  if (/^[\w@%+=:,./-]*$/.test(value)) return `${name}=${value}\n`;
  const readsBack = (line: string): boolean =>
    succeeds(
      () => [...assignmentsOf(decodeText(Buffer.from(line)) ?? "", () => undefined)][0]?.value === value,
    );
  const candidates = [
    ...(value.includes("'") ? [] : [`'${value}'`]),
    ...(/["`$\\]/.test(value) ? [] : [`"${value.replaceAll("\r", "\\r")}"`]),
  ];
  const line = candidates.map((typed) => `${name}=${typed}\n`).find(readsBack);
  return line ?? refuse(name, "no quotes are safe for its value; use json or yaml");
}

function succeeds(test: () => boolean): boolean {
  try {
    return test();
  } catch {
    return false;
  }
}

/** Turns `a/b` into `b` within `a`. If `a` has a value of its own, `a/b` stays one name beside it. */
function nested(settings: readonly Setting[], types: Types, path: string, level: number): Members {
  const names = new Set(settings.map(([name]) => name));
  const members = new Map<string, string | Setting[]>();
  for (const [name, value] of settings) {
    const starts = name.split("/").map((_, at, parts) => parts.slice(0, at + 1).join("/"));
    const folder = starts.findLast((start) => types.get(path + start)?.name === start) ?? starts[0] ?? "";
    const inner = members.get(folder) ?? [];
    if (names.has(folder) || level === FOLDER_LEVELS_MAX || typeof inner === "string")
      members.set(name, value);
    else if (inner.push([name.slice(folder.length + 1), value]) === 1) members.set(folder, inner);
  }
  return new Map(
    [...members].map(([name, inner]) => [
      name,
      typeof inner === "string" ? inner : nested(inner, types, `${path}${name}/`, level + 1),
    ]),
  );
}

const printable = (json: string): string =>
  json.replaceAll(UNPRINTABLE, (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`);

const inQuotes = (text: string): string => printable(JSON.stringify(text));

/** A key has no type. Its value is written as a number, a boolean or a list if no reader would change it that way. */
export function isTyped(value: string, parse: (text: string) => Tree): boolean {
  if (JSON_LITERAL.test(value)) return String(JSON.parse(value)) === value && !/\de/.test(value);
  if (!value.startsWith("[") || value.search(UNPRINTABLE) !== -1) return value === "{}";
  const atDeepestLevel = "[".repeat(FOLDER_LEVELS_MAX) + value + "]".repeat(FOLDER_LEVELS_MAX);
  return succeeds(
    () => Array.isArray(JSON.parse(value)) && valueOf(parse(atDeepestLevel)) === atDeepestLevel,
  );
}

/** A `put` may have changed the value since its type was recorded, so the type counts only where it still fits. */
function jsonValue(value: string, type?: Type | null): string {
  if (type === "text") return inQuotes(value);
  if (isTyped(value, parseJson) || isList(value, type)) return value;
  if (!wasBare(value, type)) return inQuotes(value);
  const { json, kind } = untypedScalar(value);
  // YAML's versions disagree on the base of a number such as 0755, so that stays text.
  const isNumber = json === null && Number.isFinite(Number(value)) && !/^[+-]?0\d/.test(value);
  return kind === "literal" ? value : isNumber ? String(Number(value)) : (json ?? inQuotes(value));
}

function yamlValue(value: string, type?: Type | null): string {
  const isBare = (text: string): boolean => JSON_LITERAL.test(text) || untypedScalar(text).json !== undefined;
  if (isList(value, type)) {
    const bare = new Set(type);
    let at = 0;
    return printable(
      valueOf(parseJson(value), ({ text }) => (bare.has(at++) && isBare(text) ? text : undefined)),
    );
  }
  const looksTyped = type !== "text" && isTyped(value, (text) => parseYaml(text, () => undefined));
  return looksTyped || (wasBare(value, type) && isBare(value)) ? value : yamlWord(value);
}

const wasBare = (value: string, type?: Type | null): boolean =>
  type === "bare" || (type === "empty" && value === "");

const isList = (value: string, type?: Type | null): type is readonly number[] =>
  Array.isArray(type) &&
  succeeds(() => Array.isArray(JSON.parse(value)) && valueOf(parseJson(value)) === value);

function jsonText(value: string | Members, indent: string): string {
  if (typeof value === "string") return value;
  const lines = [...value].map(
    ([name, inner]) => `${indent}  ${inQuotes(name)}: ${jsonText(inner, `${indent}  `)}`,
  );
  return `{\n${lines.join(",\n")}\n${indent}}`;
}

function yamlWord(text: string): string {
  const isPlain = /^[a-z_/][\w./-]*$/i.test(text) && !/^(?:y|n|yes|no|on|off|true|false|null)$/i.test(text);
  return isPlain ? text : inQuotes(text);
}

function yamlText(members: Members, indent: string): string {
  const lines = [...members].map(([name, value]) => {
    const word = yamlWord(name);
    const start = word.length > YAML_NAME_MAX ? `${indent}? ${word}\n${indent}:` : `${indent}${word}:`;
    if (typeof value !== "string") return `${start}\n${yamlText(value, `${indent}  `)}`;
    return value === "" ? `${start}\n` : `${start} ${value}\n`;
  });
  return lines.join("");
}
