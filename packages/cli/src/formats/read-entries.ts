import { NOT_TEXT, decodeText } from "@raftkv/base";
import { streamOfKey } from "@raftkv/client";
import type { Output } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import type { ExportEntry } from "../export/export-reader.js";
import { quoted } from "../export/naming.js";
import type { NamedInput } from "../input/files/named-input.js";
import { readValue } from "../input/files/standard-input.js";
import { describeLoneSurrogate, hasLoneSurrogate } from "../input/text.js";
import { assignmentsOf } from "./env.js";
import type { Format } from "./formats.js";
import { parseJson } from "./json.js";
import { propertiesOf } from "./properties.js";
import { consulPairs, linePairs } from "./records.js";
import { BYTES_MAX, Extent, badLine, beyond, pathsOf } from "./tree.js";
import type { OnMember, Pair, Warn } from "./tree.js";
import { parseYaml } from "./yaml.js";

const WARNINGS_MAX = 20;
const KEYS_MAX = 1_000_000;
/** YAML's parser needs over a hundred times the file's size in memory. */
const YAML_BYTES_MAX = 8 * 1024 * 1024;

const READERS: Readonly<Record<Format, (text: string, warn: Warn, reading: Reading) => Iterable<Pair>>> = {
  env: assignmentsOf,
  json: (text, warn, { onMember }) => pathsOf(parseJson(text), warn, onMember),
  yaml: (text, warn, { document, onMember }) => pathsOf(parseYaml(text, warn, document), warn, onMember),
  properties: (text, _warn, { document }) => propertiesOf(text, document),
  consul: consulPairs,
  lines: linePairs,
};

interface Reading {
  readonly format: Format;
  /** Each key gets this prefix. */
  readonly into: Buffer;
  /** The document to read, counted from 1. Null refuses a file with several. */
  readonly document: number | null;
  readonly onMember?: OnMember;
}

/** Reads and checks a whole file, and prints its warnings. @throws {CliError} BAD_INPUT, TOO_LARGE. */
export async function readEntries(
  { err }: Output,
  input: NamedInput,
  reading: Reading,
): Promise<ExportEntry[]> {
  const { format, into } = reading;
  const { chunks, kind, name } = input;
  let warnings = 0;
  const warn = (text: string): void => {
    if ((warnings += 1) <= WARNINGS_MAX) err.write(`warning: ${text}\n`);
  };
  if (kind?.id === "export" || kind?.id === "etcd-json")
    throw usageError(`${name} is ${kind.says}, without --format`, "BAD_INPUT");
  const bytesMax = format === "yaml" ? YAML_BYTES_MAX : BYTES_MAX;
  const bytes = await readValue(chunks, bytesMax).catch((error: unknown) => {
    const message = `${name} has more than ${bytesMax >> 20} MiB, the limit of --format ${format}: split it`;
    throw (error as CliError).code === "TOO_LARGE" ? new CliError("TOO_LARGE", EXIT.refused, message) : error;
  });
  try {
    const pairs = READERS[format](plainTextOf(bytes), warn, reading);
    const mayRepeatKeys = format === "env" || format === "properties" || format === "lines";
    const entries = entriesOf(pairs, into, mayRepeatKeys ? warn : null);
    if (entries.length === 0) throw usageError("it holds no keys", "BAD_INPUT");
    if (warnings > WARNINGS_MAX)
      err.write(`warning: ${warnings - WARNINGS_MAX} more like these are not shown\n`);
    return entries;
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const hint = kind === null ? "" : `; the file seems to be ${kind.says}`;
    throw new CliError(
      error.code,
      error.exitCode,
      `nothing was imported from ${name}: ${error.message}${hint}`,
    );
  }
}

function plainTextOf(bytes: Buffer): string {
  const text = decodeText(bytes);
  if (text !== null) return text;
  const lines = bytes.toString("latin1").split("\n");
  throw badLine(lines.findIndex((line) => decodeText(Buffer.from(line, "latin1")) === null) + 1, NOT_TEXT);
}

/** @param onRepeat is null for a format in which a repeated key is a mistake. */
function entriesOf(pairs: Iterable<Pair>, into: Buffer, onRepeat: Warn | null): ExportEntry[] {
  const entries = new Map<string, ExportEntry>();
  const extent = new Extent();
  for (const { line, ttlMs = 0, ...pair } of pairs) {
    const key = Buffer.concat([into, bytesOf(pair.key, line)]);
    const value = bytesOf(pair.value, line);
    if (pair.key.length === 0) throw badLine(line, "has an empty key");
    if (streamOfKey(key) !== null)
      throw badLine(line, "has a key that is reserved for the records of a stream");
    extent.add(line, key.length + value.length);
    const name = key.toString("latin1");
    const earlier = entries.get(name);
    if (earlier !== undefined) {
      const what = `repeats the key ${quoted(key)} of line ${earlier.line}`;
      if (onRepeat === null) throw badLine(line, `${what}: keep one of them`);
      onRepeat(`line ${line} ${what}: the later value wins`);
    }
    entries.set(name, { kind: "entry", key, value, ttlMs, line });
    if (entries.size > KEYS_MAX) throw beyond(line, `${KEYS_MAX} keys`);
  }
  return [...entries.values()];
}

function bytesOf(text: string | Buffer, line: number): Buffer {
  if (typeof text !== "string") return text;
  if (hasLoneSurrogate(text)) throw badLine(line, `has ${describeLoneSurrogate(text)}`);
  return Buffer.from(text);
}
