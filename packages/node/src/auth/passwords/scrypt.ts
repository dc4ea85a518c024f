// A hash is text in the PHC string format: $scrypt$ln=15,r=8,p=1$SALT$KEY. Old hashes stay valid when the cost is changed.
import { randomBytes, scryptSync } from "node:crypto";
import type { Secret } from "@raftkv/fsm";

const HASH = /^\$scrypt\$ln=(\d+),r=(\d+),p=(\d+)\$([^$]+)\$/;
const SALT_BYTES = 16;
const KEY_BYTES = 32;

/** The beginning of a hash with a new salt: all but the key. */
export function newSetting(cost: number): string {
  return `$scrypt$ln=${cost},r=8,p=1$${unpadded(randomBytes(SALT_BYTES))}$`;
}

/** Hashes a password with the parameters and the salt of a setting or of another hash. It blocks its thread. */
export function hashWith(setting: string, password: Uint8Array): string {
  const [head, ln, r, p, salt = ""] = HASH.exec(setting) ?? [];
  if (head === undefined) throw new Error("a stored hash is none of scrypt");
  const cost = { N: 2 ** Number(ln), r: Number(r), p: Number(p) };
  const maxmem = 256 * cost.r * (cost.N + cost.p + 2);
  return head + unpadded(scryptSync(password, Buffer.from(salt, "base64"), KEY_BYTES, { ...cost, maxmem }));
}

/** An empty hash is that of a user without a password. */
export function newSecret(hash: string): Secret {
  return { hash: Buffer.from(hash), key: randomBytes(KEY_BYTES) };
}

function unpadded(bytes: Buffer): string {
  return bytes.toString("base64").replaceAll("=", "");
}
