// Encodes the protocol's subset of MessagePack (docs/internals/protocol.md) by hand, because a general encoder is two
// to four times slower and every put and reply passes through here.
import { WireKeyValues } from "../reply/key-value-columns.js";
import { writeColumns } from "../reply/write-columns.js";
import { isByteArray } from "./values.js";

/**
 * The size of a slab, a shared buffer into which small frames are written one after another. Each frame has room in
 * front for the WebSocket header, so that header and frame go out in one write.
 */
const SLAB_BYTES = 64 * 1024;
/** A frame expected to exceed this size gets its own buffer, because it would often not fit in the rest of a slab. */
const SHARED_BYTES_MAX = 8 * 1024;
/** The longest WebSocket frame header (RFC 6455, §5.2): opcode, length and mask. */
export const HEAD_BYTES_MAX = 14;
/** Byte strings up to this length are copied in a loop, which is faster than a native call. */
const LOOP_BYTES_MAX = 24;
/** The maximum encoded size of a number, or of any other value's header. */
const HEAD_OF_VALUE_BYTES = 9;

// MessagePack's type bytes. The two `FIX…` types hold a short length in their low bits.
const FIXARRAY = 0x90;
const FIXSTR = 0xa0;
const NIL = 0xc0;
const FALSE = 0xc2;
const TRUE = 0xc3;
const BIN_8 = 0xc4;
const BIN_16 = 0xc5;
const BIN_32 = 0xc6;
const FLOAT_64 = 0xcb;
const UINT_8 = 0xcc;
const UINT_16 = 0xcd;
const UINT_32 = 0xce;
const STR_8 = 0xd9;
const STR_16 = 0xda;
const STR_32 = 0xdb;
const ARRAY_16 = 0xdc;
const ARRAY_32 = 0xdd;

declare const roomInFront: unique symbol;

/** An encoded frame, preceded in its buffer by HEAD_BYTES_MAX reserved bytes. */
export type PackedFrame = Buffer & {
  readonly [roomInFront]: true;
  /** @internal The rest of a frame from `packWithTail`, which must be sent right after it. */
  readonly tail?: Uint8Array;
};

/** A pre-encoded value that is copied into a frame verbatim. */
export class Packed {
  readonly bytes: Buffer;

  constructor(value: readonly unknown[]) {
    this.bytes = pack(value);
  }
}

/** The current slab, and its first free offset. */
let slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
let slabFreeAt = 0;
/**
 * The frame being written is `target[start, at)`. `target` is the slab, or a large frame's own buffer. Encoding is
 * synchronous, so there is only one frame at a time.
 */
let target = slab;
let start = 0;
let at = 0;

/**
 * Encodes arrays, numbers, strings, booleans, nulls and bytes. The caller may retain the result.
 * @param expectedBytes a size hint. Without it, a large frame is copied as it grows and uses twice the memory.
 */
export function pack(value: readonly unknown[], expectedBytes = 0): PackedFrame {
  target = slab;
  at = slabFreeAt;
  if (expectedBytes > SHARED_BYTES_MAX) {
    target = Buffer.allocUnsafeSlow(HEAD_BYTES_MAX + expectedBytes + HEAD_OF_VALUE_BYTES);
    at = 0;
  } else if (at + HEAD_BYTES_MAX + HEAD_OF_VALUE_BYTES > target.length) {
    target = Buffer.allocUnsafeSlow(SLAB_BYTES);
    slab = target;
    at = 0;
  }
  start = at + HEAD_BYTES_MAX;
  at = start;
  writeArray(value);
  if (target === slab) slabFreeAt = at;
  return target.subarray(start, at) as PackedFrame;
}

/** Like `pack`, for a value that ends with an empty byte string. `tail` takes that string's place, and is not copied. */
export function packWithTail(
  value: readonly unknown[],
  tail: Uint8Array,
  expectedBytes: number,
): PackedFrame {
  pack(value, expectedBytes);
  // The empty string took two bytes. The header of a long one takes five, for which `writeBytes` has made room.
  at -= 2;
  at = target.writeUInt32BE(tail.length, writeToken(BIN_32));
  if (target === slab) slabFreeAt = at;
  return Object.assign(target.subarray(start, at) as PackedFrame, { tail });
}

function write(value: unknown): void {
  if (typeof value === "number") writeNumber(value);
  else if (value instanceof Uint8Array) writeBytes(value);
  else if (Array.isArray(value)) writeArray(value as readonly unknown[]);
  else if (value === null) writeByte(NIL);
  else if (typeof value === "boolean") writeByte(value ? TRUE : FALSE);
  else if (typeof value === "string") writeText(value);
  else if (value instanceof Packed) writeRaw(value.bytes);
  else if (value instanceof WireKeyValues) writeKeyValues(value);
  else if (isByteArray(value)) writeBytes(value);
  else throw new TypeError(`a value of type ${typeof value} cannot be encoded`);
}

function writeKeyValues({ bytesMax, columns }: WireKeyValues): void {
  writeArrayHead(columns.length);
  if (at + bytesMax > target.length) grow(bytesMax);
  at = writeColumns(columns, target, at);
}

function writeArray(items: readonly unknown[]): void {
  const { length } = items;
  writeArrayHead(length);
  for (let index = 0; index < length; index += 1) write(items[index]);
}

function writeArrayHead(length: number): void {
  if (at + HEAD_OF_VALUE_BYTES > target.length) grow(HEAD_OF_VALUE_BYTES);
  if (length < 16) target[at++] = FIXARRAY | length;
  else if (length < 0x1_00_00) at = target.writeUInt16BE(length, writeToken(ARRAY_16));
  else at = target.writeUInt32BE(length, writeToken(ARRAY_32));
}

function writeNumber(value: number): void {
  if (at + HEAD_OF_VALUE_BYTES > target.length) grow(HEAD_OF_VALUE_BYTES);
  const uint32 = value >>> 0;
  if (uint32 !== value) at = target.writeDoubleBE(value, writeToken(FLOAT_64));
  else if (uint32 < 0x80) target[at++] = uint32;
  else if (uint32 < 0x1_00) {
    target[at++] = UINT_8;
    target[at++] = uint32;
  } else if (uint32 < 0x1_00_00) {
    target[at++] = UINT_16;
    target[at++] = uint32 >>> 8;
    target[at++] = uint32;
  } else {
    target[at++] = UINT_32;
    target[at++] = uint32 >>> 24;
    target[at++] = uint32 >>> 16;
    target[at++] = uint32 >>> 8;
    target[at++] = uint32;
  }
}

function writeBytes(bytes: Uint8Array): void {
  const { length } = bytes;
  makeRoom(length);
  if (length < 0x1_00) {
    target[at++] = BIN_8;
    target[at++] = length;
  } else if (length < 0x1_00_00) {
    target[at++] = BIN_16;
    target[at++] = length >>> 8;
    target[at++] = length;
  } else at = target.writeUInt32BE(length, writeToken(BIN_32));
  if (length > LOOP_BYTES_MAX) target.set(bytes, at);
  else for (let index = 0; index < length; index += 1) target[at + index] = bytes[index] as number;
  at += length;
}

function writeRaw(bytes: Buffer): void {
  const { length } = bytes;
  makeRoom(length);
  target.set(bytes, at);
  at += length;
}

function writeText(text: string): void {
  const length = Buffer.byteLength(text);
  makeRoom(length);
  if (length < 32) target[at++] = FIXSTR | length;
  else if (length < 0x1_00) {
    target[at++] = STR_8;
    target[at++] = length;
  } else if (length < 0x1_00_00) at = target.writeUInt16BE(length, writeToken(STR_16));
  else at = target.writeUInt32BE(length, writeToken(STR_32));
  target.write(text, at);
  at += length;
}

function writeByte(byte: number): void {
  makeRoom(0);
  target[at++] = byte;
}

/** Writes a type byte and returns the offset of its payload. */
function writeToken(token: number): number {
  target[at] = token;
  return at + 1;
}

/** Ensures room for a value's header and `bytes` more. */
function makeRoom(bytes: number): void {
  if (at + HEAD_OF_VALUE_BYTES + bytes > target.length) grow(HEAD_OF_VALUE_BYTES + bytes);
}

/** Moves the partial frame to a new buffer with room for `bytes` more. */
function grow(bytes: number): void {
  const usedBytes = at - start;
  const neededBytes = HEAD_BYTES_MAX + usedBytes + bytes;
  const isLarge = neededBytes > SLAB_BYTES;
  const newTarget = Buffer.allocUnsafeSlow(
    isLarge ? Math.max(neededBytes + SLAB_BYTES, usedBytes * 2) : SLAB_BYTES,
  );
  target.copy(newTarget, HEAD_BYTES_MAX, start, at);
  target = newTarget;
  start = HEAD_BYTES_MAX;
  at = start + usedBytes;
  if (!isLarge) slab = newTarget;
}

/**
 * Prepends the header of an unfragmented binary WebSocket message. WebSocket requires clients to mask their frames.
 * With `masked`, the header has the mask 0, which leaves the payload unchanged.
 */
export function withHead(frame: PackedFrame, masked: boolean): Buffer {
  const length = frame.length + (frame.tail?.length ?? 0);
  const lengthBytes = extendedLengthBytes(length);
  const headBytes = 2 + lengthBytes + (masked ? 4 : 0);
  const message = Buffer.from(frame.buffer, frame.byteOffset - headBytes, headBytes + frame.length);
  const maskBit = masked ? 0x80 : 0;
  // 0x82 marks a final, binary frame. The length codes 126 and 127 announce a length of 2 and 8 bytes.
  message[0] = 0x82;
  if (lengthBytes === 0) message[1] = maskBit | length;
  else if (lengthBytes === 2) {
    message[1] = maskBit | 126;
    message.writeUInt16BE(length, 2);
  } else {
    message[1] = maskBit | 127;
    message.writeUInt32BE(Math.floor(length / 2 ** 32), 2);
    message.writeUInt32BE(length % 2 ** 32, 6);
  }
  if (masked) message.fill(0, headBytes - 4, headBytes);
  return message;
}

/** A length below 126 fits in the header's second byte. */
function extendedLengthBytes(length: number): 0 | 2 | 8 {
  if (length < 126) return 0;
  return length < 0x1_00_00 ? 2 : 8;
}
