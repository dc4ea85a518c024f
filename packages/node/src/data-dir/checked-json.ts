import { createHash } from "node:crypto";

const CHECKSUM = /^sha256:[\da-f]{16}$/u;

/**
 * A small JSON file with a checksum of its other fields. The checksum stands on the line of the opening brace, which tells this file from one
 * that an older version has written anew: such a version keeps the field without knowing it, and moves it to a line of its own.
 */
export function checkedJson(fields: object): string {
  return `{ "checksum": "${checksumOf(fields)}",${JSON.stringify(fields, null, 2).slice(1)}\n`;
}

/**
 * Reads what `checkedJson` wrote, or what an older version wrote without a checksum that counts. White space is of no account.
 * @throws {Error} it is no JSON object, or it is not what was written.
 */
export function parseCheckedJson(text: string): { readonly fields: object; readonly isChecked: boolean } {
  const parsed: unknown = JSON.parse(text);
  if (typeof parsed !== "object" || parsed === null) throw new Error("it holds no object");
  const { checksum, ...fields } = parsed as Readonly<Record<string, unknown>>;
  if (checksum === checksumOf(fields)) return { fields, isChecked: true };
  // A damaged name of the field must not pass for a file that never had one.
  const hasOne = checksum !== undefined || Object.values(fields).some(looksLikeChecksum);
  if (hasOne && text !== `${JSON.stringify(parsed, null, 2)}\n`)
    throw new Error("its checksum does not match: it is damaged, or was edited");
  return { fields, isChecked: false };
}

function looksLikeChecksum(value: unknown): boolean {
  return typeof value === "string" && CHECKSUM.test(value);
}

function checksumOf(fields: object): string {
  return `sha256:${createHash("sha256").update(JSON.stringify(fields)).digest("hex").slice(0, 16)}`;
}
