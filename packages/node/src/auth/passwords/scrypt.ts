// A hash is text in the PHC string format: $scrypt$ln=15,r=8,p=3$SALT$KEY. It carries its parameters, so every version verifies every hash.
import { randomBytes, scryptSync } from "node:crypto";
import type { Secret } from "@raftkv/fsm";

const HASH = /^\$scrypt\$ln=(\d+),r=(\d+),p=(\d+)\$([^$]+)\$/;
/** A salt has this many random bytes and then the password's `paddingMark`. Salts of 0.2.0 lack the mark. */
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

/** Zero bytes alone count as empty, because scrypt gives them the key of the empty password. */
export function isEmptyPassword(password: Uint8Array): boolean {
  return password.every((byte) => byte === 0);
}

/** Makes the beginning of a hash, with a new salt. From a cost of 15 on, `p` is what OWASP's Password Storage Cheat Sheet asks for. */
export function newSetting(cost: number): string {
  const p = cost <= 15 ? 3 : cost === 16 ? 2 : 1;
  return format({ ln: cost, r: 8, p, salt: randomBytes(RANDOM_BYTES + 1) });
}

/** Hashes a password with the parameters and the salt of a setting or of another hash. It blocks its thread. */
export function hashWith(setting: string, password: Uint8Array): string {
  const { ln, r, p, salt } = parse(setting);
  if (salt.length > RANDOM_BYTES) salt[RANDOM_BYTES] = paddingMark(password);
  const N = 2 ** ln;
  const key = scryptSync(password, salt, KEY_BYTES, { N, r, p, maxmem: 256 * r * (N + p + 2) });
  return format({ ln, r, p, salt }) + unpadded(key);
}

/** Whether version 0.2.0 made this hash. */
export function isLegacyHash(hash: string): boolean {
  return parse(hash).salt.length === RANDOM_BYTES;
}

/** The time that a hash takes is proportional to this number. */
export function workOf(hash: string): number {
  const { ln, r, p } = parse(hash);
  return 2 ** ln * r * p;
}

/** Returns a setting that takes about as long as `dear` takes longer than `cheap`, or null if they take about the same. */
export function settingForDifference(dear: string, cheap: string): string | null {
  const setting = parse(dear);
  const p = Math.round(setting.p * (1 - workOf(cheap) / workOf(dear)));
  return p > 0 ? format({ ...setting, p }) : null;
}

/** An empty hash is that of a user without a password. */
export function newSecret(hash: string): Secret {
  return { hash: Buffer.from(hash), key: randomBytes(KEY_BYTES) };
}

/**
 * scrypt uses the password as a key of HMAC, which pads a short key with zero bytes and replaces a long one by its digest (RFC 2104 §2).
 * So "pw" and "pw\0" give the same key. This byte tells such passwords apart.
 */
function paddingMark(password: Uint8Array): number {
  if (password.length > HMAC_BLOCK_BYTES) return LONGER_THAN_A_BLOCK;
  return password.length - 1 - password.findLastIndex((byte) => byte !== 0);
}

function parse(hash: string): Setting {
  const [head, ln, r, p, salt = ""] = HASH.exec(hash) ?? [];
  if (head === undefined) throw new Error("a stored hash is none of scrypt");
  return { ln: Number(ln), r: Number(r), p: Number(p), salt: Buffer.from(salt, "base64") };
}

function format({ ln, r, p, salt }: Setting): string {
  return `$scrypt$ln=${ln},r=${r},p=${p}$${unpadded(salt)}$`;
}

function unpadded(bytes: Buffer): string {
  return bytes.toString("base64").replaceAll("=", "");
}
