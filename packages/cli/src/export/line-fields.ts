import { usageError } from "../base/errors.js";
import type { CliError } from "../base/errors.js";
import { repeatedField } from "../input/repeated-field.js";
import { describeLoneSurrogate, hasLoneSurrogate } from "../input/text.js";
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

/** Reads the field `name` or `nameBase64`. Null counts as absent, because `kv get --json` writes both fields. */
export function bytesIn(fields: Fields, name: string, number: number): Buffer {
  const text = fields[name] ?? null;
  const base64 = fields[`${name}Base64`] ?? null;
  if (text !== null && base64 !== null) throw badLine(number, `has both \`${name}\` and \`${name}Base64\``);
  if (typeof text === "string") {
    if (!hasLoneSurrogate(text)) return Buffer.from(text);
    throw badLine(
      number,
      `has ${describeLoneSurrogate(text)}, in its ${name}: binary data goes in \`${name}Base64\``,
    );
  }
  if (text !== null) throw badLine(number, `has a ${name} that is not a string: write it in double quotes`);
  if (base64 === null)
    throw badLine(number, `has no ${name}: expected a string in \`${name}\`, or base64 in \`${name}Base64\``);
  const bytes = typeof base64 === "string" ? Buffer.from(base64, "base64") : null;
  if (bytes !== null && bytes.toString("base64") === base64) return bytes;
  throw badLine(number, `has a \`${name}Base64\` that is not padded base64, as in AP8=`);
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
