import { usageError } from "./errors.js";
import type { CliError } from "./errors.js";
import { repeatedField } from "./input/repeated-field.js";
import { halfPairIn, hasHalfPair } from "./input/text.js";
import type { FoundKey } from "./output/key-value-text.js";
import { textOf } from "./output/output.js";

// An export is JSON lines: a head, a line for each key, and an end, so that one that was cut off is known as such.
//
//   {"format":"raftkv-export","version":1,"revision":7,"keys":2}
//   {"key":"a","value":"1"}
//   {"keyBase64":"/w==","value":""}
//   {"key":"members/me","value":"10.0.0.7","lease":42}
//   {"end":true,"keys":2}

const FORMAT = "raftkv-export";
const VERSION = 1;

export function headLine(revision: number, keys: number): string {
  return `${JSON.stringify({ format: FORMAT, version: VERSION, revision, keys })}\n`;
}

export function endLine(keys: number): string {
  return `${JSON.stringify({ end: true, keys })}\n`;
}

function field(name: string, bytes: Uint8Array): Record<string, string> {
  const text = textOf(bytes);
  return text === null ? { [`${name}Base64`]: Buffer.from(bytes).toString("base64") } : { [name]: text };
}

export function entryLine({ key, lease, value }: FoundKey): string {
  const held = lease === 0 ? {} : { lease };
  return `${JSON.stringify({ ...field("key", key), ...field("value", value), ...held })}\n`;
}

/** What one line says. */
export type ExportLine =
  | { readonly kind: "head"; readonly revision: number; readonly keys: number }
  | {
      readonly kind: "entry";
      readonly key: Buffer;
      readonly value: Buffer;
      /** The key ended with one. */
      readonly hasLease: boolean;
    }
  | { readonly kind: "end"; readonly keys: number };

export function badLine(number: number, what: string): CliError {
  return usageError(`line ${number} of the export ${what}`, "BAD_INPUT");
}

type Fields = Readonly<Record<string, unknown>>;

/** Null is as good as no field: `kv get --json` writes both, one of them null. */
function bytesIn(fields: Fields, name: string, number: number): Buffer {
  const text = fields[name] ?? null;
  const base64 = fields[`${name}Base64`] ?? null;
  if (text !== null && base64 !== null) throw badLine(number, `has both \`${name}\` and \`${name}Base64\``);
  if (typeof text === "string") {
    if (!hasHalfPair(text)) return Buffer.from(text);
    throw badLine(
      number,
      `has ${halfPairIn(text)}, in its ${name}: bytes that are no text go in \`${name}Base64\``,
    );
  }
  if (text !== null) throw badLine(number, `has a ${name} that is no text: write it in double quotes`);
  if (base64 === null)
    throw badLine(number, `has no ${name}: a text in \`${name}\`, or base64 in \`${name}Base64\`, is wanted`);
  const bytes = typeof base64 === "string" ? Buffer.from(base64, "base64") : null;
  if (bytes !== null && bytes.toString("base64") === base64) return bytes;
  throw badLine(number, `has a \`${name}Base64\` that is no base64 with its padding, as in AP8=`);
}

function fieldsOf(text: string, number: number): Fields {
  let fields: unknown;
  try {
    fields = JSON.parse(text);
  } catch (error) {
    throw badLine(number, `is no JSON: ${(error as Error).message}`);
  }
  if (typeof fields !== "object" || fields === null || Array.isArray(fields))
    throw badLine(number, "is no JSON object");
  const repeated = repeatedField(text);
  if (repeated !== null) throw badLine(number, `has the field ${JSON.stringify(repeated)} twice`);
  return fields as Fields;
}

/** @param isFirst no line stands before it but blank ones. @throws {CliError} BAD_INPUT, naming the line. */
export function parseExportLine(text: string, number: number, isFirst: boolean): ExportLine {
  const fields = fieldsOf(text, number);
  const { end, format, keys, lease, revision, version } = fields;
  if (isFirst) {
    if (format !== FORMAT)
      throw badLine(number, `is not the head of one: {"format":"${FORMAT}",…} is wanted`);
    if (version !== VERSION)
      throw badLine(number, `is of version ${JSON.stringify(version)}, this raftkv reads ${VERSION}`);
    if (typeof keys !== "number" || typeof revision !== "number")
      throw badLine(number, "must have numbers, without quotes, in `revision` and `keys`");
    return { kind: "head", revision, keys };
  }
  if (end === true && typeof keys === "number") return { kind: "end", keys };
  if (fields["key"] === undefined && fields["keyBase64"] === undefined) {
    if (format === FORMAT) throw badLine(number, "is the head of another export: import one at a time");
    if (end !== undefined)
      throw badLine(number, `is not the end of one: ${endLine(7).trim()} is wanted, with the number of keys`);
  }
  const hasLease = (lease ?? 0) !== 0;
  return {
    kind: "entry",
    key: bytesIn(fields, "key", number),
    value: bytesIn(fields, "value", number),
    hasLease,
  };
}
