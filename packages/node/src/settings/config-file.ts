import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { NOT_TEXT, decodeText } from "@raftkv/base";
import { nearestName } from "@raftkv/protocol/options";
import type * as Yaml from "yaml";
import type { LineCounter, Pair, YAMLMap } from "yaml";
import { filePath } from "./given-path.js";
import { NUMERIC_SETTINGS } from "./numeric/table.js";
import { SETTINGS } from "./setting-table.js";
import { ConfigurationError, flagOf, keyOf } from "./settings.js";
import type { Given } from "./settings.js";

const require = createRequire(import.meta.url);
/** The YAML parser is loaded lazily, which saves 30 ms when a node starts without a config file. */
const yaml = (): typeof Yaml => require("yaml") as typeof Yaml;

const FILE_BYTES_MAX = 1024 * 1024;
/** A path may start with this placeholder for the file's own directory, as in tsconfig.json. */
const CONFIG_DIR = /^\$\{configDir\}(?=\/|$)/;
const PATH_OPTION = /(?:Dir|File)$/;

const OPTION_OF_KEY: ReadonlyMap<string, string> = new Map(
  [...Object.keys(SETTINGS), ...Object.keys(NUMERIC_SETTINGS)].map((option) => [keyOf(option), option]),
);

/** A YAML config file: one map whose keys are the flags without the leading dashes, as in `tick-ms: 10`. */
export class ConfigFile {
  readonly #givenByOption = new Map<string, Given>();

  /** @throws {ConfigurationError} with the file, the line, the key and the allowed values. */
  constructor(flag: string, path: string) {
    const text = readText(flag, path);
    const lines = new (yaml().LineCounter)();
    const document = yaml().parseDocument(text, { lineCounter: lines, uniqueKeys: true, merge: false });
    const [problem] = document.errors;
    if (problem !== undefined) {
      // Only the first line describes the problem. The others are a source excerpt.
      const what = problem.message.split("\n", 1)[0]?.replace(/:$/, "") ?? problem.code;
      throw new ConfigurationError(flag, path, `one map in YAML, as in "tick-ms: 10": ${what}`);
    }
    const { contents } = document;
    if (contents === null || (yaml().isScalar(contents) && contents.value === null)) return;
    if (!yaml().isMap(contents))
      throw new ConfigurationError(flag, path, 'one map in YAML, as in "tick-ms: 10"');
    for (const pair of (contents as YAMLMap).items) this.#addSetting(path, lines, pair);
  }

  given(option: string): Given | null {
    return this.#givenByOption.get(option) ?? null;
  }

  #addSetting(path: string, lines: LineCounter, { key, value }: Pair): void {
    const range = yaml().isScalar(key) ? key.range : null;
    const line = range === null || range === undefined ? 1 : lines.linePos(range[0]).line;
    const name = yaml().isScalar(key) ? String(key.value) : "?";
    const option = OPTION_OF_KEY.get(name);
    if (option === undefined) throw new ConfigurationError(`${path}:${line}: a key`, name, allowedKeys(name));
    const setting = `${path}:${line}: ${name}`;
    const sourceText = textOf(setting, option, value);
    const text = PATH_OPTION.test(option) ? sourceText.replace(CONFIG_DIR, () => dirname(path)) : sourceText;
    this.#givenByOption.set(option, { setting, text });
  }
}

function readText(flag: string, path: string): string {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    const { code = "EIO" } = error as NodeJS.ErrnoException;
    throw new ConfigurationError(flag, path, `a file that can be read, and that fails with ${code}`);
  }
  if (bytes.length > FILE_BYTES_MAX)
    throw new ConfigurationError(flag, path, `a file of at most ${FILE_BYTES_MAX} bytes`);
  const text = decodeText(bytes);
  if (text === null) throw new ConfigurationError(flag, path, `a text file, and this one ${NOT_TEXT}`);
  return text;
}

/** Returns a value's source text, so that `0x10` and `1e3` are rejected just as they would be in a flag. */
function textOf(setting: string, option: string, value: unknown): string {
  if (option === "initialCluster" && yaml().isSeq(value)) {
    return value.items.map((item) => textOf(setting, "", item)).join(",");
  }
  const isSingleValue =
    yaml().isScalar(value) && ["string", "number", "boolean"].includes(typeof value.value);
  if (!isSingleValue) {
    const list = option === "initialCluster" ? ", or a list of NAME=HOST:PORT" : "";
    const allowed = `one value${list}; leave the key out for the default`;
    throw new ConfigurationError(setting, shown(value), allowed);
  }
  return typeof value.value === "string" ? value.value : (value.source ?? String(value.value));
}

function shown(value: unknown): string {
  if (yaml().isScalar(value)) return value.source ?? "";
  return yaml().isSeq(value) ? "a list" : "more than one value";
}

/** Lists the valid keys for an error message, starting with the likely intended key. */
function allowedKeys(name: string): string {
  const keys = [...OPTION_OF_KEY.keys()];
  const likelyKey = nearestName(name, keys);
  const guess = likelyKey === null ? "" : `${likelyKey}, or another `;
  return `${guess}one of ${keys.sort().join(", ")}`;
}

/** Returns the text of a settings file with new values, and with its comments. An undefined value removes its key. */
export function changedSettings(path: string, changes: Readonly<Record<string, unknown>>): string {
  const document = yaml().parseDocument(readText("the settings file", path));
  for (const [key, value] of Object.entries(changes)) {
    if (value === undefined) document.delete(key);
    else document.set(key, value);
  }
  return document.toString({ lineWidth: 0, defaultStringType: "QUOTE_DOUBLE", defaultKeyType: "PLAIN" });
}

export function openConfigFile(flag: string | undefined, variable: string | undefined): ConfigFile | null {
  const text = flag ?? variable ?? "";
  if (flag === undefined && text.trim() === "") return null;
  const setting = flag === undefined ? "RAFTKV_CONFIG" : flagOf("config");
  return new ConfigFile(setting, filePath({ setting, text }));
}
