// The frame encoder. msgpackr writes the MessagePack (docs/internals/protocol.md), into buffers that this file chooses.
import { toUSVString } from "node:util";
import { RESERVE_START_SPACE, REUSE_BUFFER_MODE, packr } from "./msgpackr.js";
import { Packed, SelfEncoding } from "./self-encoding.js";
import { isByteArray, packedBytesMax } from "./values.js";

/** The size of a slab, a shared buffer into which small frames are written one after another. */
const SLAB_BYTES = 64 * 1024;
/** A frame that may exceed this size gets its own buffer, because it would often not fit in the rest of a slab. */
const SHARED_BYTES_MAX = 8 * 1024;
/** The longest WebSocket frame header (RFC 6455, §5.2): opcode, length and mask. */
export const HEAD_BYTES_MAX = 14;
/** msgpackr leaves a buffer that has fewer bytes left than this, and takes a new one. */
const LEFT_BYTES_MIN = 2048;
/** A frame needs its header, up to 7 bytes that align it, and the 10 bytes that msgpackr keeps free behind it. */
const MARGIN_BYTES = HEAD_BYTES_MAX + 7 + 10;
/**
 * These options make msgpackr skip the header's bytes, and return its whole buffer with `start` and `end`. It reads
 * the low byte of the options as the number of bytes to skip.
 */
const PACK_OPTIONS = RESERVE_START_SPACE | HEAD_BYTES_MAX | REUSE_BUFFER_MODE;
/** This class is noted when msgpackr is loaded, because a test runner may replace the global one later. */
const KnownBytes = Uint8Array;
const NO_BUFFER = Buffer.alloc(0);
const BIN_32 = 0xc6;
const FLOAT_64 = 0xcb;

declare const roomInFront: unique symbol;

/** An encoded frame, preceded in its buffer by HEAD_BYTES_MAX reserved bytes, so that both go out in one write. */
export type PackedFrame = Buffer & {
  readonly [roomInFront]: true;
  /** @internal The rest of a frame from `packWithTail`, which must be sent right after it. */
  readonly tail?: Uint8Array;
};

/** The current slab, and its first free offset. */
let slab = NO_BUFFER;
let slabFreeAt = 0;

/**
 * Encodes arrays, numbers, strings, booleans, nulls and bytes. The caller may retain the result (J).
 * @throws {TypeError} for any other value, which the receiver would refuse together with the connection.
 */
export function pack(items: readonly unknown[]): PackedFrame {
  const plainBytes = plainBytesMax(items);
  try {
    if (!Number.isNaN(plainBytes)) return packPlain(items, plainBytes);
  } catch {
    // msgpackr fails on a detached array, which looks like any empty one until it is copied.
  }
  const value = normalize(items);
  return packPlain(value, packedBytesMax(value));
}

/** Encodes a value that msgpackr takes as it is, and that needs at most `bytesMax`. */
function packPlain(value: unknown, bytesMax: number): PackedFrame {
  const bytes = Math.max(bytesMax, LEFT_BYTES_MIN) + MARGIN_BYTES;
  // msgpackr gets a buffer that is large enough. It would grow one fourfold, and keep that size for all later frames.
  if (bytes > SHARED_BYTES_MAX) packr.useBuffer(Buffer.allocUnsafeSlow(bytes));
  else {
    if (slabFreeAt + bytes > slab.length) [slab, slabFreeAt] = [Buffer.allocUnsafeSlow(SLAB_BYTES), 0];
    packr.useBuffer(slab);
    packr.position = slabFreeAt;
  }
  const target = packr.pack(value, PACK_OPTIONS) as Buffer & { start: number; end: number };
  // msgpackr lets go of the buffer, so that it neither keeps a large one alive nor writes there for another caller.
  packr.useBuffer(NO_BUFFER);
  if (target === slab) slabFreeAt = target.end;
  return target.subarray(target.start + HEAD_BYTES_MAX, target.end) as PackedFrame;
}

/** Like `pack`, but does not copy the byte string `tail`. `around` returns the frame's values, with its argument last. */
export function packWithTail(tail: Uint8Array, around: (tail: unknown) => readonly unknown[]): PackedFrame {
  const head = Buffer.allocUnsafe(5).fill(BIN_32);
  head.writeUInt32BE(tail.length, 1);
  return Object.assign(pack(around(new Packed(head))), { tail });
}

/** Like `packedBytesMax`, but returns NaN for values of other kinds. Puts and gets then take only one pass. */
function plainBytesMax(items: readonly unknown[]): number {
  let bytes = 5;
  for (let index = 0; index < items.length; index += 1) {
    const item = items[index];
    if (typeof item === "number") bytes += item >= 0 ? 9 : NaN;
    else if (Array.isArray(item)) bytes += plainBytesMax(item as readonly unknown[]);
    else if (item instanceof KnownBytes) bytes += 5 + item.length;
    else if (item instanceof SelfEncoding) bytes += item.bytesMax;
    else bytes += item === null || typeof item === "boolean" ? 1 : NaN;
  }
  return bytes;
}

/** Returns a copy without the values for which msgpackr would not write the bytes that every release has sent. */
function normalize(value: unknown): unknown {
  if (Array.isArray(value)) return Array.from(value as readonly unknown[], normalize);
  if (value === null || typeof value === "boolean" || value instanceof SelfEncoding) return value;
  // msgpackr writes half of a surrogate pair as invalid UTF-8, where Node.js writes U+FFFD.
  if (typeof value === "string") return toUSVString(value);
  // msgpackr takes bytes from another realm, such as Jest's, for an object, and fails on a detached array.
  if (isByteArray(value))
    return value.length === 0 ? NO_BUFFER : Buffer.from(value.buffer, value.byteOffset, value.length);
  if (typeof value !== "number") throw new TypeError(`a value of type ${typeof value} cannot be encoded`);
  if (value >= 0) return value;
  // A negative number travels as a float 64, where msgpackr would choose a signed integer.
  const float = Buffer.allocUnsafe(9).fill(FLOAT_64);
  float.writeDoubleBE(value, 1);
  return new Packed(float);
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
