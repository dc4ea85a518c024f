import { usageError } from "@raftkv/base/command";
import type { CliError } from "@raftkv/base/command";
import { repeatedField } from "../input/repeated-field.js";
import { bytesField } from "../input/byte-text.js";
import { textOf } from "../output/output.js";

/** Returns the bytes as the field `name` if they are valid UTF-8, and otherwise as `nameBase64`. */
export function field(name: string, bytes: Uint8Array): Record<string, string> {
  const text = textOf(bytes);
  return text === null ? { [`${name}Base64`]: Buffer.from(bytes).toString("base64") } : { [name]: text };
}

export function badLine(number: number, what: string): CliError {
  return usageError(`line ${number} of the export ${what}`, "BAD_INPUT");
}

export type Fields = Readonly<Record<string, unknown>>;

export function bytesIn(fields: Fields, name: string, number: number): Buffer {
  const bytes = bytesField(fields, name, (what) => badLine(number, what));
  if (bytes !== null) return bytes;
  throw badLine(number, `has no ${name}: expected a string in \`${name}\`, or base64 in \`${name}Base64\``);
}

export function fieldsOf(text: string, number: number): Fields {
  let fields: unknown;
  try {
    fields = JSON.parse(text);
  } catch (error) {
    throw badLine(number, `is not JSON: ${(error as Error).message}`);
  }
  if (typeof fields !== "object" || fields === null || Array.isArray(fields))
    throw badLine(number, "is not a JSON object");
  const repeated = repeatedField(text);
  if (repeated !== null) throw badLine(number, `has the field ${JSON.stringify(repeated)} twice`);
  return fields as Fields;
}

export function countIn(fields: Fields, name: string, number: number): number | null {
  const value = fields[name] ?? null;
  if (value === null || (typeof value === "number" && Number.isSafeInteger(value) && value >= 0))
    return value;
  throw badLine(number, `must have a whole number, without quotes, in \`${name}\``);
}
