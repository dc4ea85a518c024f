import type { RangeList } from "@raftkv/store";
import type { LeaseIds } from "../api/lease-ids.js";
import type { Id } from "../wire/index.js";
import type { Piece } from "./send-pieces.js";

/**
 * A `RangeList` has this many `numbers` for each entry, at the positions below. It also has two `sources` for each
 * entry: the buffers with its key and its value, to which the first four numbers are offsets.
 */
const NUMBERS = 8;
const KEY_FROM = 0;
const KEY_TO = 1;
const VALUE_FROM = 2;
const VALUE_TO = 3;
const CREATE_REVISION = 4;
const MOD_REVISION = 5;
const VERSION = 6;
const LEASE = 7;

/** The maximum encoding overhead of an entry: seven tags, three lengths and four integers. */
const OVERHEAD_BYTES_MAX = 7 + 3 * 5 + 4 * 10;
/** The store keeps a value of this size in a buffer of its own. */
const LARGE_BYTES = 8 * 1024 + 1;
/** Up to this size, a loop is faster than `Buffer.copy`. */
const SHORT_BYTES = 48;

type Entries = RangeList["entries"];

export const TAG = {
  kvs: 0x12,
  key: 0x0a,
  create: 0x10,
  mod: 0x18,
  version: 0x20,
  value: 0x2a,
  lease: 0x30,
} as const;

/** Encodes entries as the `kvs` field of a `RangeResponse`, without creating an object for each entry. */
export function encodeList(entries: Entries, ids: LeaseIds): Uint8Array {
  return encodeParts(entries, ids, Infinity)[0] as Uint8Array;
}

/** Like `encodeList`, but each value of `viewedMin` bytes or more is a part of its own, and is not copied. */
export function encodeParts(
  { length, numbers, sources }: Entries,
  ids: LeaseIds,
  viewedMin = LARGE_BYTES,
): Uint8Array[] {
  const number = (at: number): number => numbers[at] as number;
  let bytesMax = length * OVERHEAD_BYTES_MAX;
  for (let at = 0; at < length * NUMBERS; at += NUMBERS) {
    const valueBytes = number(at + VALUE_TO) - number(at + VALUE_FROM);
    bytesMax += number(at + KEY_TO) - number(at + KEY_FROM) + (valueBytes < viewedMin ? valueBytes : 0);
  }
  const target = Buffer.allocUnsafe(bytesMax);
  const parts: Uint8Array[] = [];
  let from = 0;
  let to = 0;
  for (let index = 0, at = 0; index < length; index += 1, at += NUMBERS) {
    const keyBytes = number(at + KEY_TO) - number(at + KEY_FROM);
    const valueBytes = number(at + VALUE_TO) - number(at + VALUE_FROM);
    const value = sources[2 * index + 1] as Buffer;
    const lease = unsigned(ids.of(number(at + LEASE)));
    to = writeField(target, to, TAG.kvs, entrySize(numbers, at, lease));
    to = writeField(target, to, TAG.key, keyBytes);
    to = copy(sources[2 * index] as Buffer, number(at + KEY_FROM), keyBytes, target, to);
    to = writeField(target, to, TAG.create, number(at + CREATE_REVISION));
    to = writeField(target, to, TAG.mod, number(at + MOD_REVISION));
    to = writeField(target, to, TAG.version, number(at + VERSION));
    if (valueBytes > 0) to = writeField(target, to, TAG.value, valueBytes);
    if (valueBytes < viewedMin) to = copy(value, number(at + VALUE_FROM), valueBytes, target, to);
    else {
      parts.push(target.subarray(from, to), value.subarray(number(at + VALUE_FROM), number(at + VALUE_TO)));
      from = to;
    }
    if (lease !== 0) to = writeField(target, to, TAG.lease, lease);
  }
  return [...parts, target.subarray(from, to)];
}

/**
 * Returns a piece that encodes the entries only when it is sent, if all their values are large. Most such values stay in
 * the store's memory anyway, and are sent from there.
 */
export function deferredList(entries: Entries, ids: LeaseIds): Piece {
  const { numbers } = entries;
  let length = 0;
  for (let at = 0; at < entries.length * NUMBERS; at += NUMBERS) {
    const valueBytes = (numbers[at + VALUE_TO] as number) - (numbers[at + VALUE_FROM] as number);
    if (valueBytes < LARGE_BYTES) return encodeList(entries, ids);
    const size = entrySize(numbers, at, unsigned(ids.of(numbers[at + LEASE] as number)));
    length += 1 + sizeOf(size) + size;
  }
  return { length, read: async () => encodeParts(entries, ids) };
}

/** Returns the encoded size of the entry whose numbers begin at `at`, without its own tag and length. */
function entrySize(numbers: Float64Array, at: number, lease: Id): number {
  const keyBytes = (numbers[at + KEY_TO] as number) - (numbers[at + KEY_FROM] as number);
  const valueBytes = (numbers[at + VALUE_TO] as number) - (numbers[at + VALUE_FROM] as number);
  // The 4 counts the tags of the key, the two revisions and the version.
  return (
    4 +
    sizeOf(keyBytes) +
    keyBytes +
    sizeOf(numbers[at + CREATE_REVISION] as number) +
    sizeOf(numbers[at + MOD_REVISION] as number) +
    sizeOf(numbers[at + VERSION] as number) +
    (valueBytes === 0 ? 0 : 1 + sizeOf(valueBytes) + valueBytes) +
    (lease === 0 ? 0 : 1 + sizeOf(lease))
  );
}

function unsigned(id: Id): Id {
  return id < 0 ? BigInt.asUintN(64, BigInt(id)) : id;
}

/** Returns the length of the value as a varint. */
function sizeOf(value: Id): number {
  if (typeof value === "bigint") return Math.ceil(value.toString(2).length / 7);
  let bytes = 1;
  for (let limit = 128; value >= limit; limit *= 128) bytes += 1;
  return bytes;
}

/** Writes a tag and a varint, which is a number or the length of what follows. Returns the position after them. */
function writeField(target: Buffer, from: number, tag: number, value: Id): number {
  let at = from;
  let rest = value;
  target[at++] = tag;
  if (typeof rest === "bigint") for (; rest >= 128n; rest >>= 7n) target[at++] = Number(rest & 127n) | 128;
  else for (; rest >= 128; rest = Math.floor(rest / 128)) target[at++] = (rest & 127) | 128;
  target[at++] = Number(rest);
  return at;
}

function copy(source: Buffer, from: number, bytes: number, target: Buffer, to: number): number {
  if (bytes > SHORT_BYTES) source.copy(target, to, from, from + bytes);
  else for (let at = 0; at < bytes; at += 1) target[to + at] = source[from + at] as number;
  return to + bytes;
}
