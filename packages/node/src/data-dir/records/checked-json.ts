import { createHash } from "node:crypto";

const CHECKSUM = /^sha256:[\da-f]{16}$/u;

/**
 * Serializes `fields` as JSON, with a checksum on the same line as the opening brace.
 *
 * The position of the checksum matters. An older version of raftkv may rewrite the file without updating the checksum,
 * but it also moves the checksum to a line of its own. `parseCheckedJson` accepts a wrong checksum only in that layout.
 */
export function checkedJson(fields: object): string {
  return `{ "checksum": "${checksumOf(fields)}",${JSON.stringify(fields, null, 2).slice(1)}\n`;
}

/**
 * Parses the output of `checkedJson`, or a file that an older version wrote. The checksum ignores whitespace.
 * @throws {Error} if the text is not a JSON object, or its checksum does not match.
 */
export function parseCheckedJson(text: string): { readonly fields: object; readonly isChecked: boolean } {
  const parsed: unknown = JSON.parse(text);
  if (typeof parsed !== "object" || parsed === null) throw new Error("it is not a JSON object");
  const { checksum, ...fields } = parsed as Readonly<Record<string, unknown>>;
  if (checksum === checksumOf(fields)) return { fields, isChecked: true };
  // A file without a checksum is accepted, because older versions wrote none. Damage to the field name `checksum` would
  // make a file look like one of those. To catch such damage, look for a checksum in the other fields too.
  const hasChecksum = checksum !== undefined || Object.values(fields).some(looksLikeChecksum);
  // Plain `JSON.stringify` layout means that an older version rewrote the file, and left the checksum outdated.
  if (hasChecksum && text !== `${JSON.stringify(parsed, null, 2)}\n`)
    throw new Error("its checksum does not match: it is damaged, or was edited");
  return { fields, isChecked: false };
}

function looksLikeChecksum(value: unknown): boolean {
  return typeof value === "string" && CHECKSUM.test(value);
}

function checksumOf(fields: object): string {
  return `sha256:${createHash("sha256").update(JSON.stringify(fields)).digest("hex").slice(0, 16)}`;
}
