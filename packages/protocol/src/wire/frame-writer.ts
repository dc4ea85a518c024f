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

declare const roomInFront: unique symbol;

/** An encoded frame, preceded in its buffer by HEAD_BYTES_MAX reserved bytes. */
export type PackedFrame = Buffer & { readonly [roomInFront]: true };

/** A pre-encoded value that is copied into a frame verbatim. */
export class Packed {
  readonly bytes: Buffer;

  constructor(value: readonly unknown[]) {
    this.bytes = pack(value);
  }
}

/** The buffer that holds the current frame. Encoding is synchronous, so there is only one frame at a time. */
let slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
/** The start of the current frame, and the offset of its next byte. */
let start = 0;
let at = 0;
/** The slab that small frames share, and its first free offset. A large frame uses a buffer of its own instead. */
let shared = slab;
let sharedAt = 0;

/**
 * Encodes arrays, numbers, strings, booleans, nulls and bytes. The caller may retain the result.
 * @param expectedBytes a size hint. Without it, a large frame is copied as it grows and uses twice the memory.
 */
export function pack(value: readonly unknown[], expectedBytes = 0): PackedFrame {
  slab = shared;
  at = sharedAt;
  if (expectedBytes > SHARED_BYTES_MAX) {
    slab = Buffer.allocUnsafeSlow(HEAD_BYTES_MAX + expectedBytes + HEAD_OF_VALUE_BYTES);
    at = 0;
  } else if (at + HEAD_BYTES_MAX + HEAD_OF_VALUE_BYTES > slab.length) {
    slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
    shared = slab;
    at = 0;
  }
  start = at + HEAD_BYTES_MAX;
  at = start;
  writeArray(value);
  if (slab === shared) sharedAt = at;
  return slab.subarray(start, at) as PackedFrame;
}

/**
 * Prepends the header of an unfragmented binary WebSocket message. WebSocket requires clients to mask their frames.
 * With `masked`, the header has the mask 0, which leaves the payload unchanged.
 */
export function withHead(frame: PackedFrame, masked: boolean): Buffer {
  const { length } = frame;
  const lengthBytes = length < 126 ? 0 : length < 0x1_00_00 ? 2 : 8;
  const headBytes = 2 + lengthBytes + (masked ? 4 : 0);
  const message = Buffer.from(frame.buffer, frame.byteOffset - headBytes, headBytes + length);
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

function write(value: unknown): void {
  if (typeof value === "number") writeNumber(value);
  else if (value instanceof Uint8Array) writeBytes(value);
  else if (Array.isArray(value)) writeArray(value as readonly unknown[]);
  else if (value === null) writeByte(0xc0);
  else if (typeof value === "boolean") writeByte(value ? 0xc3 : 0xc2);
  else if (typeof value === "string") writeText(value);
  else if (value instanceof Packed) writeRaw(value.bytes);
  else if (value instanceof WireKeyValues) writeKeyValues(value);
  else if (isByteArray(value)) writeBytes(value);
  else throw new TypeError(`a value of type ${typeof value} cannot be encoded`);
}

function writeKeyValues({ bytesMax, columns }: WireKeyValues): void {
  writeArrayHead(columns.length);
  if (at + bytesMax > slab.length) grow(bytesMax);
  at = writeColumns(columns, slab, at);
}

function writeArray(items: readonly unknown[]): void {
  const { length } = items;
  writeArrayHead(length);
  for (let index = 0; index < length; index += 1) write(items[index]);
}

function writeArrayHead(length: number): void {
  if (at + HEAD_OF_VALUE_BYTES > slab.length) grow(HEAD_OF_VALUE_BYTES);
  if (length < 16) slab[at++] = 0x90 | length;
  else if (length < 0x1_00_00) at = slab.writeUInt16BE(length, writeToken(0xdc));
  else at = slab.writeUInt32BE(length, writeToken(0xdd));
}

function writeNumber(value: number): void {
  if (at + HEAD_OF_VALUE_BYTES > slab.length) grow(HEAD_OF_VALUE_BYTES);
  const uint32 = value >>> 0;
  if (uint32 !== value) at = slab.writeDoubleBE(value, writeToken(0xcb));
  else if (uint32 < 0x80) slab[at++] = uint32;
  else if (uint32 < 0x1_00) {
    slab[at++] = 0xcc;
    slab[at++] = uint32;
  } else if (uint32 < 0x1_00_00) {
    slab[at++] = 0xcd;
    slab[at++] = uint32 >>> 8;
    slab[at++] = uint32;
  } else {
    slab[at++] = 0xce;
    slab[at++] = uint32 >>> 24;
    slab[at++] = uint32 >>> 16;
    slab[at++] = uint32 >>> 8;
    slab[at++] = uint32;
  }
}

function writeBytes(bytes: Uint8Array): void {
  const { length } = bytes;
  makeRoom(length);
  if (length < 0x1_00) {
    slab[at++] = 0xc4;
    slab[at++] = length;
  } else if (length < 0x1_00_00) {
    slab[at++] = 0xc5;
    slab[at++] = length >>> 8;
    slab[at++] = length;
  } else at = slab.writeUInt32BE(length, writeToken(0xc6));
  if (length > LOOP_BYTES_MAX) slab.set(bytes, at);
  else for (let index = 0; index < length; index += 1) slab[at + index] = bytes[index] as number;
  at += length;
}

function writeRaw(bytes: Buffer): void {
  const { length } = bytes;
  makeRoom(length);
  slab.set(bytes, at);
  at += length;
}

function writeText(text: string): void {
  const length = Buffer.byteLength(text);
  makeRoom(length);
  if (length < 32) slab[at++] = 0xa0 | length;
  else if (length < 0x1_00) {
    slab[at++] = 0xd9;
    slab[at++] = length;
  } else if (length < 0x1_00_00) at = slab.writeUInt16BE(length, writeToken(0xda));
  else at = slab.writeUInt32BE(length, writeToken(0xdb));
  slab.write(text, at);
  at += length;
}

function writeByte(byte: number): void {
  makeRoom(0);
  slab[at++] = byte;
}

/** Writes a type byte and returns the offset of its payload. */
function writeToken(token: number): number {
  slab[at] = token;
  return at + 1;
}

/** Ensures room for a value's header and `bytes` more. */
function makeRoom(bytes: number): void {
  if (at + HEAD_OF_VALUE_BYTES + bytes > slab.length) grow(HEAD_OF_VALUE_BYTES + bytes);
}

/** Moves the partial frame to a slab with room for `bytes` more. */
function grow(bytes: number): void {
  const usedBytes = at - start;
  const neededBytes = HEAD_BYTES_MAX + usedBytes + bytes;
  const isLarge = neededBytes > SLAB_BYTES;
  const newSlab = Buffer.allocUnsafeSlow(
    isLarge ? Math.max(neededBytes + SLAB_BYTES, usedBytes * 2) : SLAB_BYTES,
  );
  slab.copy(newSlab, HEAD_BYTES_MAX, start, at);
  slab = newSlab;
  start = HEAD_BYTES_MAX;
  at = start + usedBytes;
  if (!isLarge) shared = newSlab;
}
