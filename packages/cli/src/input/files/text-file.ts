import { readFileSync } from "node:fs";
import { NOT_TEXT, decodeText } from "@raftkv/base";
import { usageError } from "@raftkv/base/command";

/** Reads a small file of text. @throws {CliError} BAD_INPUT if the file is not text. */
export function readTextFile(path: string): string {
  const text = decodeText(readFileSync(path));
  if (text === null) throw usageError(`${path} ${NOT_TEXT}`, "BAD_INPUT");
  return text;
}
