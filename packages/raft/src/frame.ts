import { crc32 } from "./crc.js";
import { invariant } from "./core/invariant.js";
import { groupId, logIndex, term } from "./core/types.js";
import type { EntryKind, GroupId, LogIndex, Term } from "./core/types.js";
import { readUint32, writeUint32 } from "./uint32.js";
import { hex } from "./wal/integers.js";

/**
 * An entry is encoded once, as a frame. The same bytes go into the leader's log, over the wire and into each follower's
 * log, so the leader's checksum protects them end to end (W2).
 *
 *     offset  size  field
 *          0     4  length of the whole frame in bytes, header included
 *          4     4  CRC-32 of everything after this field
 *          8     1  format, 1
 *          9     1  kind: 1 command, 2 noop, 3 configuration
 *         10     2  zero
 *         12     4  group
 *         16     8  term
 *         24     8  index
 *         32     …  body
 *
 * All numbers are unsigned and little-endian.
 */
export const FRAME_HEADER_BYTES = 32;
export const FRAME_FORMAT = 1;

const KIND_CODES: Readonly<Record<EntryKind, number>> = { command: 1, noop: 2, configuration: 3 };
const KINDS: readonly (EntryKind | undefined)[] = [undefined, "command", "noop", "configuration"];

/**
 * A validated frame, located in `source` at `start`. It holds offsets instead of its own Buffer view, because a view is
 * larger than all these fields together and would add garbage for every entry.
 */
export class Frame {
  readonly group: GroupId;
  readonly term: Term;
  readonly index: LogIndex;
  readonly kind: EntryKind;
  readonly source: Buffer;
  readonly start: number;
  readonly size: number;

  constructor(header: FrameHeader, source: Buffer, start: number, size: number) {
    this.group = header.group;
    this.term = header.term;
    this.index = header.index;
    this.kind = header.kind;
    this.source = source;
    this.start = start;
    this.size = size;
  }

  get bodyFrom(): number {
    return this.start + FRAME_HEADER_BYTES;
  }

  get end(): number {
    return this.start + this.size;
  }

  /** A new view of the whole frame. */
  get bytes(): Buffer {
    return this.source.subarray(this.start, this.start + this.size);
  }

  /** A new view of the body. */
  get body(): Buffer {
    return this.source.subarray(this.bodyFrom, this.end);
  }
}

export class FrameError extends Error {
  override readonly name = "FrameError";
  readonly code = "BAD_FRAME";
  /** True if the checksum matched, so the frame is intact but this version cannot read it. */
  readonly isWhole: boolean;
  constructor(message: string, { isWhole } = { isWhole: false }) {
    super(message);
    this.isWhole = isWhole;
  }
}

export interface FrameHeader {
  readonly group: GroupId;
  readonly term: Term;
  readonly index: LogIndex;
  readonly kind: EntryKind;
}

export function frameSize(bodyBytes: number): number {
  return FRAME_HEADER_BYTES + bodyBytes;
}

/** Writes the header of a frame at `offset`, whose body must already be in place. The frame refers to `target`. */
export function sealFrame(target: Buffer, offset: number, bodyBytes: number, header: FrameHeader): Frame {
  const end = offset + FRAME_HEADER_BYTES + bodyBytes;
  writeUint32(target, offset, FRAME_HEADER_BYTES + bodyBytes);
  target[offset + 8] = FRAME_FORMAT;
  target[offset + 9] = KIND_CODES[header.kind];
  target[offset + 10] = 0;
  target[offset + 11] = 0;
  writeUint32(target, offset + 12, header.group);
  writeSafeInteger(target, offset + 16, header.term);
  writeSafeInteger(target, offset + 24, header.index);
  writeUint32(target, offset + 4, crc32(target.subarray(offset + 8, end)));
  return new Frame(header, target, offset, end - offset);
}

export function encodeFrame(header: FrameHeader, body: Uint8Array): Frame {
  const target = Buffer.allocUnsafe(frameSize(body.byteLength));
  target.set(body, FRAME_HEADER_BYTES);
  return sealFrame(target, 0, body.byteLength, header);
}

/** Reads the frame at `offset`. Throws `FrameError` if it is truncated, corrupt or of an unknown format (W2). */
export function readFrame(source: Buffer, offset: number): Frame {
  const left = source.length - offset;
  if (left < FRAME_HEADER_BYTES)
    throw new FrameError(`a frame header needs ${FRAME_HEADER_BYTES} bytes, ${left} are left`);
  const length = readUint32(source, offset);
  if (length < FRAME_HEADER_BYTES || length > left) {
    throw new FrameError(`a frame claims ${length} bytes, ${left} are left`);
  }
  const end = offset + length;
  const expected = readUint32(source, offset + 4);
  const found = crc32(source.subarray(offset + 8, end));
  if (expected !== found)
    throw new FrameError(`a frame's checksum is ${hex(found)}, but its header says ${hex(expected)}`);
  const format = source[offset + 8];
  if (format !== FRAME_FORMAT)
    throw new FrameError(`frame format ${format}, this version reads ${FRAME_FORMAT}`, { isWhole: true });
  const kind = KINDS[source[offset + 9] ?? 0];
  if (kind === undefined)
    throw new FrameError(`frame kind ${source[offset + 9]} is not 1, 2 or 3`, { isWhole: true });
  return frameOf(source, offset, kind);
}

/** Like `readFrame`, for bytes that have already been verified. */
export function checkedFrame(source: Buffer, offset: number): Frame {
  const kind = KINDS[source[offset + 9] ?? 0];
  invariant(kind !== undefined, "a verified frame has a known kind");
  return frameOf(source, offset, kind);
}

export function frameSizeAt(source: Buffer, offset: number): number {
  return readUint32(source, offset);
}

function frameOf(source: Buffer, offset: number, kind: EntryKind): Frame {
  const header = {
    group: groupId(readUint32(source, offset + 12)),
    term: term(readSafeInteger(source, offset + 16)),
    index: logIndex(readSafeInteger(source, offset + 24)),
    kind,
  };
  return new Frame(header, source, offset, frameSizeAt(source, offset));
}

/** Returns the checksum that the leader computed for the entry. */
export function frameChecksum(frame: Frame): number {
  return readUint32(frame.source, frame.start + 4);
}

/** Reads consecutive frames, which must fill `source` exactly. */
export function readFrames(source: Buffer): Frame[] {
  const frames: Frame[] = [];
  for (let offset = 0; offset < source.length;) {
    const frame = readFrame(source, offset);
    frames.push(frame);
    offset = frame.end;
  }
  return frames;
}

const TWO_POW_32 = 2 ** 32;

function writeSafeInteger(target: Buffer, offset: number, value: number): void {
  writeUint32(target, offset, value);
  writeUint32(target, offset + 4, value < TWO_POW_32 ? 0 : Math.floor(value / TWO_POW_32));
}

function readSafeInteger(source: Buffer, offset: number): number {
  const high = readUint32(source, offset + 4);
  const low = readUint32(source, offset);
  // Small values skip the multiplication. V8 would compute it as a double, which slows down later arithmetic.
  if (high === 0) return low;
  const value = high * TWO_POW_32 + low;
  if (!Number.isSafeInteger(value)) throw new FrameError(`a number at byte ${offset} is above 2^53 - 1`);
  return value;
}
