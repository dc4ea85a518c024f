// Hashes use the PHC string format, $scrypt$ln=15,r=8,p=3$SALT$KEY. Each hash includes its parameters, so any version
// can verify it.
import { randomBytes, scryptSync } from "node:crypto";
import type { Secret } from "@raftkv/fsm";

const HASH = /^\$scrypt\$ln=(\d+),r=(\d+),p=(\d+)\$([^$]+)\$/;
/** A salt is this many random bytes followed by the password's `paddingMark`. Salts from 0.2.0 lack the mark. */
const RANDOM_BYTES = 16;
const KEY_BYTES = 32;
const HMAC_BLOCK_BYTES = 64;
const LONGER_THAN_A_BLOCK = 0xff;

interface Setting {
  readonly ln: number;
  readonly r: number;
  readonly p: number;
  readonly salt: Buffer;
}

/** A password of only zero bytes counts as empty, because scrypt cannot tell it from the empty password. */
export function isEmptyPassword(password: Uint8Array): boolean {
  return password.every((byte) => byte === 0);
}

/**
 * Returns a setting, which is a hash string without the KEY part: the parameters and a new salt. `cost` is log2 of
 * scrypt's N. For a cost of 15 or more, `p` follows OWASP's recommendation.
 */
export function newSetting(cost: number): string {
  const p = cost <= 15 ? 3 : cost === 16 ? 2 : 1;
  return format({ ln: cost, r: 8, p, salt: randomBytes(RANDOM_BYTES + 1) });
}

/** Returns the arguments of scrypt for a setting or an existing hash, and the function that makes a hash of its key. */
export function planHash(setting: string, password: Uint8Array) {
  const { ln, r, p, salt } = parse(setting);
  if (salt.length > RANDOM_BYTES) salt[RANDOM_BYTES] = paddingMark(password);
  const options = { N: 2 ** ln, r, p, maxmem: 256 * r * (2 ** ln + p + 2) };
  // The bytes are copied, because posting a view to a thread would clone the whole underlying buffer.
  const args = [Uint8Array.from(password), Uint8Array.from(salt), KEY_BYTES, options] as const;
  return { args, hashOf: (key: Uint8Array) => format({ ln, r, p, salt }) + unpadded(Buffer.from(key)) };
}

/** Hashes a password with the parameters and salt of a setting or an existing hash. Blocks the calling thread. */
export function hashWith(setting: string, password: Uint8Array): string {
  const { args, hashOf } = planHash(setting, password);
  return hashOf(scryptSync(...args));
}

/** Returns true if version 0.2.0 created the hash. */
export function isLegacyHash(hash: string): boolean {
  return parse(hash).salt.length === RANDOM_BYTES;
}

/** The time that a hash takes is proportional to this number. */
export function workOf(hash: string): number {
  const { ln, r, p } = parse(hash);
  return 2 ** ln * r * p;
}

/** Returns a setting that takes as long to hash as `costly` minus `cheap`, or null if the two take about as long. */
export function settingForDifference(costly: string, cheap: string): string | null {
  const setting = parse(costly);
  const p = Math.round(setting.p * (1 - workOf(cheap) / workOf(costly)));
  return p > 0 ? format({ ...setting, p }) : null;
}

/** An empty hash means that the user has no password. */
export function newSecret(hash: string): Secret {
  return { hash: Buffer.from(hash), key: randomBytes(KEY_BYTES) };
}

/**
 * scrypt uses the password as an HMAC key. HMAC pads a short key with zero bytes and replaces a long key with its
 * digest (RFC 2104 §2), so "pw" and "pw\0" would hash alike. This function returns a byte for the salt that tells such
 * passwords apart: the number of trailing zero bytes, or a special value for a long password.
 */
function paddingMark(password: Uint8Array): number {
  if (password.length > HMAC_BLOCK_BYTES) return LONGER_THAN_A_BLOCK;
  return password.length - 1 - password.findLastIndex((byte) => byte !== 0);
}

function parse(hash: string): Setting {
  const [head, ln, r, p, salt = ""] = HASH.exec(hash) ?? [];
  if (head === undefined) throw new Error("a stored password hash is not in scrypt format");
  return { ln: Number(ln), r: Number(r), p: Number(p), salt: Buffer.from(salt, "base64") };
}

function format({ ln, r, p, salt }: Setting): string {
  return `$scrypt$ln=${ln},r=${r},p=${p}$${unpadded(salt)}$`;
}

function unpadded(bytes: Buffer): string {
  return bytes.toString("base64").replaceAll("=", "");
}
