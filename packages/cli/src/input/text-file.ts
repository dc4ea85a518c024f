import { readFileSync } from "node:fs";
import { usageError } from "../base/errors.js";
import { decodeText, encodingOf, whyNoText } from "./text.js";

/** Reads a small file in UTF-8 or UTF-16, with any line endings. @throws {CliError} BAD_INPUT if the file is not text. */
export function readTextFile(path: string): string {
  const bytes = readFileSync(path);
  const encoding = encodingOf(bytes);
  const text = decodeText(bytes, encoding);
  if (text === null) throw usageError(`${path} ${whyNoText(encoding)}`, "BAD_INPUT");
  return text.replaceAll(/\r\n?/g, "\n");
}
