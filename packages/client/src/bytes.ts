import { types } from "node:util";
import { RaftKvError } from "@raftkv/protocol";

/** A key or a value as an application has it. Strings are stored as UTF-8. */
export type Bytes = string | Uint8Array;

/** A key comes back in the kind in which it was asked for. */
export type KindOf<K extends Bytes> = K extends string ? string : Uint8Array;

/**
 * @throws {RaftKvError} INVALID_ARGUMENT for anything but a string or a Uint8Array, and for a string with half of a
 *   surrogate pair: UTF-8 has no form for it, so two different keys would become one.
 */
export function toBytes(what: string, bytes: unknown): Uint8Array {
  if (typeof bytes === "string") {
    if ((bytes as WellFormedness).isWellFormed()) return Buffer.from(bytes, "utf8");
    throw new RaftKvError("INVALID_ARGUMENT", `the ${what} is a string with half of a surrogate pair in it`);
  }
  if (bytes instanceof Uint8Array) return bytes;
  // Under Jest an array may come from another vm context, whose Uint8Array is another class.
  if (types.isUint8Array(bytes)) return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  throw new RaftKvError(
    "INVALID_ARGUMENT",
    `the ${what} is ${bytes === null ? "null" : typeof bytes}: a string or a Uint8Array is wanted`,
  );
}

/** Whether it is a string or a Uint8Array, of whichever vm context. */
export function isBytes(given: unknown): given is Bytes {
  return typeof given === "string" || given instanceof Uint8Array || types.isUint8Array(given);
}

/** Node.js has this method since 20, but TypeScript's library only from es2024 on. */
type WellFormedness = string & { isWellFormed(): boolean };
