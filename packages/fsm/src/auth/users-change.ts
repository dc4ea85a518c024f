import type { KeyRange, Permission } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { nameOf } from "../bytes/bytes.js";

/** A user's credentials. The node that receives the request derives them, so the log holds no password (A6). */
export interface Secret {
  /** The password hash with its salt and parameters. Empty for a user without a password. */
  readonly hash: Uint8Array;
  /** The key that signs this user's login tokens (tickets). */
  readonly key: Uint8Array;
}

/** A change to users or roles. Names hold one character per UTF-8 byte, so they sort in byte order. */
export type UsersChange =
  | { readonly kind: "enable" | "disable" }
  | { readonly kind: "userAdd" | "userPassword"; readonly name: string; readonly secret: Secret }
  | { readonly kind: "userDelete" | "roleAdd" | "roleDelete"; readonly name: string }
  | { readonly kind: "userGrant" | "userRevoke"; readonly name: string; readonly role: string }
  | { readonly kind: "roleAllow"; readonly name: string; readonly permission: Permission }
  | { readonly kind: "roleDeny"; readonly name: string; readonly range: KeyRange };

/** A kind is encoded as its position in this list, starting at 1. */
const KINDS = [
  "enable",
  "disable",
  "userAdd",
  "userPassword",
  "userDelete",
  "userGrant",
  "userRevoke",
  "roleAdd",
  "roleDelete",
  "roleAllow",
  "roleDeny",
] as const satisfies readonly UsersChange["kind"][];
const ACCESSES = ["read", "write", "readwrite", "append"] as const satisfies readonly Permission["access"][];

export function writeUsersChange(writer: ByteWriter, change: UsersChange): void {
  writer.byte(KINDS.indexOf(change.kind) + 1);
  if ("name" in change) writeName(writer, change.name);
  if ("secret" in change) writeSecret(writer, change.secret);
  if ("role" in change) writeName(writer, change.role);
  if ("permission" in change) writePermission(writer, change.permission);
  if ("range" in change) writeRange(writer, change.range);
}

/** Copies all fields, because the state outlives the entry's buffer. */
export function readUsersChange(reader: ByteReader): UsersChange {
  const kind = KINDS[reader.byte() - 1];
  switch (kind) {
    case "enable":
    case "disable":
      return { kind };
    case "userAdd":
    case "userPassword":
      return { kind, name: readName(reader), secret: readSecret(reader) };
    case "userDelete":
    case "roleAdd":
    case "roleDelete":
      return { kind, name: readName(reader) };
    case "userGrant":
    case "userRevoke":
      return { kind, name: readName(reader), role: readName(reader) };
    case "roleAllow":
      return { kind, name: readName(reader), permission: readPermission(reader) };
    case "roleDeny":
      return { kind, name: readName(reader), range: readRange(reader) };
    default:
      return reader.fail(`the kind of a user change is not in the range 1 to ${KINDS.length}`);
  }
}

export function writeName(writer: ByteWriter, name: string): void {
  writer.varint(name.length);
  for (let at = 0; at < name.length; at++) writer.byte(name.charCodeAt(at));
}

export function readName(reader: ByteReader): string {
  return nameOf(reader.blob());
}

export function writeSecret(writer: ByteWriter, { hash, key }: Secret): void {
  writer.blob(hash);
  writer.blob(key);
}

export function readSecret(reader: ByteReader): Secret {
  return { hash: Uint8Array.from(reader.blob()), key: Uint8Array.from(reader.blob()) };
}

export function writePermission(writer: ByteWriter, { access, range }: Permission): void {
  writer.byte(ACCESSES.indexOf(access) + 1);
  writeRange(writer, range);
}

export function readPermission(reader: ByteReader): Permission {
  const access = ACCESSES[reader.byte() - 1] ?? reader.fail("the access mode is not in the range 1 to 4");
  return { access, range: readRange(reader) };
}

/** No range can end at the empty key, so an empty end encodes an unbounded range. */
function writeRange(writer: ByteWriter, { start, end }: KeyRange): void {
  writer.blob(start);
  writer.blob(end ?? new Uint8Array());
}

function readRange(reader: ByteReader): KeyRange {
  const start = Uint8Array.from(reader.blob());
  const end = Uint8Array.from(reader.blob());
  return { start, end: end.length === 0 ? null : end };
}
