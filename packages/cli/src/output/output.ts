import { once } from "node:events";
import { EXIT } from "@raftkv/base/command";
import { visible, visibleLines } from "@raftkv/node/visible-text";
import type { ErrorReport, ExitCode, Output } from "@raftkv/base/command";

export function say(output: Output, line: string): void {
  output.out.write(`${line}\n`);
}

export function sayJson(output: Output, value: unknown): void {
  output.out.write(`${JSON.stringify(value)}\n`);
}

/** Prints the result of a command that has succeeded: as a line of text, or its facts as JSON. */
export function sayDone(output: Output, json: boolean, text: string, facts: unknown): ExitCode {
  if (json) sayJson(output, facts);
  else say(output, text);
  return EXIT.done;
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

type Rows = readonly (readonly Cell[])[];

function widthsOf(heads: readonly string[], rows: Rows): number[] {
  return heads.map((head, at) =>
    rows.reduce((width, row) => Math.max(width, cellText(row[at]).length), head.length),
  );
}

/** A pipe has no columns, and a terminal that does not know its size reports 0. */
function columnsOf({ out }: Output): number {
  return (out.columns ?? Infinity) || 80;
}

/** Checks whether `sayTable` would print the table without wrapped lines. */
export function fitsTerminal(output: Output, heads: readonly string[], rows: Rows): boolean {
  return widthsOf(heads, rows).reduce((sum, width) => sum + width + 3, 1) <= columnsOf(output);
}

/** Prints a table: with borders on a terminal, and otherwise as plain columns. */
export async function sayTable(output: Output, heads: readonly string[], rows: Rows): Promise<void> {
  if (output.out.isTTY !== true) return sayColumns(output, heads, rows);
  const { default: Table } = await import("cli-table3");
  const table = new Table({ head: [...heads], style: { head: [], border: [], compact: true } });
  for (const row of rows) table.push(row.map(cellText));
  say(output, table.toString());
}

/** Prints columns separated by two spaces. Those beyond a terminal's edge follow below, beside the first one. */
export function sayColumns(output: Output, heads: readonly string[], rows: Rows): void {
  const widths = widthsOf(heads, rows);
  let edge = -2;
  const cut = widths.findIndex((width, at) => (edge += width + 2) > columnsOf(output) && at > 1);
  for (const line of [heads.map((head) => head.toUpperCase()), ...rows.map((row) => row.map(cellText))]) {
    const padded = line.map((text, at) => text.padEnd(widths[at] ?? 0));
    say(output, (cut < 0 ? padded : padded.slice(0, cut)).join("  ").trimEnd());
  }
  if (cut < 0) return;
  const rest = <T>(line: readonly T[]): T[] => line.toSpliced(1, cut - 1);
  say(output, "");
  sayColumns(output, rest(heads), rows.map(rest));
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

export function printNote(output: Output, line: string): void {
  output.err.write(`${line}\n`);
}
