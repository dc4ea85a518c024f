// Encrypts and authenticates one object. docs/internals/backup-format.md has the layout.
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import type { BackupKeys } from "../../settings/backup/backup-keys.js";
import { BackupError } from "../errors.js";

const FORMAT = 1;
const MAGIC = Buffer.from("raftkvB");
const SALT_AT = 8;
const CHECK_AT = 32;
const CRC_AT = 40;
const HEADER_BYTES = 44;
const TAG_BYTES = 16;
/** Sealing makes an object this much larger. */
export const SEAL_BYTES = HEADER_BYTES + TAG_BYTES;
const CIPHER = "aes-256-gcm";

/** Each object has a key of its own, so no nonce repeats. `check` tells a wrong key from an altered object. */
function derive(key: Buffer, header: Buffer): Record<"key" | "nonce" | "check", Buffer> {
  const bytes = Buffer.from(hkdfSync("sha256", key, header.subarray(SALT_AT, CHECK_AT), "raftkv backup", 52));
  return { key: bytes.subarray(0, 32), nonce: bytes.subarray(32, 44), check: bytes.subarray(44) };
}

export function seal([first]: BackupKeys, name: string, pieces: readonly Uint8Array[]): Buffer {
  const header = Buffer.concat([MAGIC, Buffer.of(FORMAT), randomBytes(CHECK_AT - SALT_AT)], HEADER_BYTES);
  const { check, key, nonce } = derive(first, header);
  check.copy(header, CHECK_AT);
  header.writeUInt32LE(crc32(header.subarray(0, CRC_AT)), CRC_AT);
  const cipher = createCipheriv(CIPHER, key, nonce).setAAD(Buffer.concat([header, Buffer.from(name)]));
  const body = pieces.map((piece) => cipher.update(piece));
  return Buffer.concat([header, ...body, cipher.final(), cipher.getAuthTag()]);
}

/** @throws {BackupError} BACKUP_DAMAGED, BACKUP_KEY or NEWER_FORMAT. */
export function unseal(keys: BackupKeys, name: string, sealed: Buffer): Buffer {
  const header = sealed.subarray(0, HEADER_BYTES);
  const isWhole =
    sealed.length >= HEADER_BYTES + TAG_BYTES &&
    header.subarray(0, MAGIC.length).equals(MAGIC) &&
    header.readUInt32LE(CRC_AT) === crc32(header.subarray(0, CRC_AT));
  if (!isWhole) throw new BackupError("BACKUP_DAMAGED", `the beginning of ${name} is damaged`);
  const format = header.readUInt8(MAGIC.length);
  if (format > FORMAT)
    throw new BackupError("NEWER_FORMAT", `${name} has format ${format}, which needs a newer raftkv`);
  const derived = keys
    .map((key) => derive(key, header))
    .find(({ check }) => check.equals(header.subarray(CHECK_AT, CRC_AT)));
  if (derived === undefined)
    throw new BackupError(
      "BACKUP_KEY",
      `${name} was encrypted with a key that --backup-key-file lacks: add that key as a further line`,
    );
  const decipher = createDecipheriv(CIPHER, derived.key, derived.nonce, { authTagLength: TAG_BYTES })
    .setAAD(Buffer.concat([header, Buffer.from(name)]))
    .setAuthTag(sealed.subarray(-TAG_BYTES));
  const plain = decipher.update(sealed.subarray(HEADER_BYTES, -TAG_BYTES));
  try {
    decipher.final();
  } catch {
    throw new BackupError("BACKUP_DAMAGED", `${name} was altered, cut short, or stored under another name`);
  }
  return plain;
}
