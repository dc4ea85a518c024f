import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { NOT_TEXT, decodeText } from "@raftkv/base";
import { filePath } from "../given-path.js";
import type { Surroundings } from "../given-path.js";
import { ConfigurationError } from "../settings.js";
import type { Given } from "../settings.js";

const KEY = /^[\da-f]{64}$/i;
export const KEY_FILE_ALLOWED =
  "a file with a line of 64 hexadecimal digits, as `openssl rand -hex 32` writes";

/** The first key encrypts, and each one decrypts. */
export type BackupKeys = readonly [Buffer, ...Buffer[]];

/** Returns a fingerprint that anybody may see. */
export function keyIdOf(key: Buffer): string {
  return createHash("sha256").update("raftkv backup key").update(key).digest("hex").slice(0, 12);
}

/** Returns the absolute path of a key file. A key that was given in its place is not echoed. */
export function keyFileOf(given: Given, around: Surroundings = {}): string {
  if (
    given.text
      .trim()
      .split(/\s+/)
      .some((word) => KEY.test(word))
  )
    throw new ConfigurationError(given.setting, "…", "the name of a file, not the key itself");
  return filePath(given, around);
}

/** @throws {ConfigurationError} if the file is missing or malformed. The message never quotes the file. */
export function readBackupKeys(path: string, setting = "--backup-key-file"): BackupKeys {
  const refusal = (why: string, mayPass = false): Error =>
    new ConfigurationError(setting, path, `${KEY_FILE_ALLOWED}: ${why}`, { mayPass });
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw refusal(message, code === "ENOENT");
  }
  const lines = decodeText(bytes)?.split("\n");
  if (lines === undefined) throw refusal(`it ${NOT_TEXT}`);
  const keys = lines.flatMap((line, at) => {
    const text = line.replace(/#.*/, "").trim();
    if (text === "") return [];
    if (!KEY.test(text)) throw refusal(`line ${at + 1} is something else`);
    return [Buffer.from(text, "hex")];
  });
  const [first, ...older] = keys;
  if (first === undefined) throw refusal("it is empty");
  return [first, ...older];
}
