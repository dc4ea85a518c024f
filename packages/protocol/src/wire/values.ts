// Size estimates for values before encoding, and type checks after decoding. A failed check throws a ProtocolError.
import { types } from "node:util";
import { ProtocolError } from "../errors.js";
import { SelfEncoding } from "./self-encoding.js";

/** Returns whether the value is a byte array. `instanceof` alone would miss a Buffer inside Jest's VM context. */
export function isByteArray(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || (ArrayBuffer.isView(value) && types.isUint8Array(value));
}

/** Returns an upper bound on the encoded size of `value`. */
export function packedBytesMax(value: unknown): number {
  if (Array.isArray(value)) {
    let size = 5;
    for (const item of value as readonly unknown[])
      size += typeof item === "number" ? 9 : packedBytesMax(item);
    return size;
  }
  if (isByteArray(value)) return value.length + 5;
  if (typeof value === "string") return value.length * 3 + 5;
  return value instanceof SelfEncoding ? value.bytesMax : 9;
}

/** Describes a value briefly for an error message. The contents of byte strings are never shown. */
export function describe(value: unknown): string {
  if (value === null) return "nil";
  if (value === undefined) return "nothing";
  if (Array.isArray(value)) return `an array of ${value.length}`;
  if (isByteArray(value)) return `${value.length} bytes`;
  if (typeof value === "string") return JSON.stringify(value.length > 60 ? `${value.slice(0, 60)}…` : value);
  if (typeof value === "number" || typeof value === "boolean") return String(value);
  return `a value of type ${typeof value}`;
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

export function count(value: unknown, name: string): number {
  if (isCount(value)) return value;
  throw new ProtocolError(`${name} is ${describe(value)}: a whole number from 0 to 2^53 - 1 is expected`);
}

export function text(value: unknown, name: string): string {
  if (typeof value === "string") return value;
  throw new ProtocolError(`${name} is ${describe(value)}: a string is expected`);
}

export function tuple(value: unknown, length: number, name: string): readonly unknown[] {
  if (Array.isArray(value) && value.length === length) return value as readonly unknown[];
  throw new ProtocolError(`${name} is ${describe(value)}: an array of ${length} is expected`);
}

export function boolean(value: unknown, name: string): boolean {
  if (typeof value === "boolean") return value;
  throw new ProtocolError(`${name} is ${describe(value)}: a boolean is expected`);
}

export function integer(value: unknown, name: string): number {
  if (Number.isSafeInteger(value)) return value as number;
  throw new ProtocolError(`${name} is ${describe(value)}: a safe integer is expected`);
}

export function bytes(value: unknown, name: string): Buffer {
  if (Buffer.isBuffer(value)) return value;
  throw new ProtocolError(`${name} is ${describe(value)}: bytes are expected`);
}

export function list(value: unknown, name: string): readonly unknown[] {
  if (Array.isArray(value)) return value as readonly unknown[];
  throw new ProtocolError(`${name} are ${describe(value)}: an array is expected`);
}

/** The result has one character for each byte, so it can be a `Map`'s key, and sorts as the bytes do. */
export function byteString(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}
