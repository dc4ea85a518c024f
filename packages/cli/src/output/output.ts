import { once } from "node:events";
import { visible, visibleLines } from "@raftkv/node/visible-text";
import type { Output } from "../base/context.js";
import type { ErrorReport } from "../base/errors.js";

export function say(output: Output, line: string): void {
  output.out.write(`${line}\n`);
}

export function sayJson(output: Output, value: unknown): void {
  output.out.write(`${JSON.stringify(value)}\n`);
}

export function sayBytes(output: Output, bytes: Uint8Array): void {
  output.out.write(bytes);
  if (output.out.isTTY === true) output.out.write("\n");
}

/** Prints `error: message (CODE)` with control characters escaped, or the error as a JSON object. */
export function sayError(output: Output, report: ErrorReport, json: boolean): void {
  const { code, message, exitCode, facts } = report;
  if (json) output.err.write(`${JSON.stringify({ error: { code, message, exitCode, ...facts } })}\n`);
  // A missing key is an answer rather than a failure, and scripts depend on this exact output.
  else if (code === "KEY_NOT_FOUND") output.err.write(`${message}\n`);
  else output.err.write(`error: ${visibleLines(message)} (${code})\n`);
}

/** An unknown value is printed as a dash, so that scripts can count columns. A boolean is printed as `yes` or `no`. */
export type Cell = string | number | boolean | null | undefined;

function cellText(cell: Cell): string {
  if (typeof cell === "boolean") return cell ? "yes" : "no";
  return cell === null || cell === undefined || cell === "" ? "-" : visible(String(cell));
}

/** Prints a table: with borders on a terminal, and otherwise as plain columns separated by two spaces. */
export async function sayTable(
  output: Output,
  heads: readonly string[],
  rows: readonly (readonly Cell[])[],
): Promise<void> {
  const texts = rows.map((row) => row.map(cellText));
  if (output.out.isTTY === true) {
    const { default: Table } = await import("cli-table3");
    const table = new Table({ head: [...heads], style: { head: [], border: [], compact: true } });
    for (const row of texts) table.push(row);
    say(output, table.toString());
    return;
  }
  const lines = [heads.map((head) => head.toUpperCase()), ...texts];
  const widths = heads.map((_, column) =>
    lines.reduce((width, line) => Math.max(width, line[column]?.length ?? 0), 0),
  );
  for (const line of lines) {
    say(
      output,
      line
        .map((text, column) => text.padEnd(widths[column] ?? 0))
        .join("  ")
        .trimEnd(),
    );
  }
}

/** Decodes the bytes as UTF-8 without loss, or returns null if they are not valid UTF-8. */
export function textOf(bytes: Uint8Array): string | null {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return null;
  }
}

/** Returns `{ key: "text", keyBase64: null }` for UTF-8, and `{ key: null, keyBase64: "…" }` for other bytes. */
export function bytesFields<Name extends string>(name: Name, bytes: Uint8Array) {
  const text = textOf(bytes);
  const base64 = text === null ? Buffer.from(bytes).toString("base64") : null;
  return { [name]: text, [`${name}Base64`]: base64 } as Record<Name | `${Name}Base64`, string | null>;
}

export async function sayChunk(output: Output, chunk: string | Uint8Array): Promise<void> {
  if (!output.out.write(chunk)) await once(output.out, "drain");
}
