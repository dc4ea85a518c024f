/** The numbers of RFC 9113, sections 4 and 6, and what can be checked of a frame by itself. */
import { ConnectionError, ERROR } from "./errors.js";

export const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
export const FRAME_HEAD_BYTES = 9;
/** Every peer takes frames of this size. This server neither sends nor takes larger ones. */
export const FRAME_BYTES_MAX = 16_384;
export const FIRST_WINDOW_BYTES = 65_535;
export const WINDOW_BYTES_MAX = 2 ** 31 - 1;
export const PRIORITY_BYTES = 5;

export const FRAME = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const FLAG = { endStream: 0x1, ack: 0x1, endHeaders: 0x4, padded: 0x8, priority: 0x20 } as const;

export const SETTING = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;
export const SETTING_BYTES = 6;

/** The reader has one of these and fills it anew for each frame. The payload is `bytes` in [from, to). */
export interface Frame {
  type: number;
  flags: number;
  streamId: number;
  bytes: Buffer;
  from: number;
  to: number;
}

interface Shape {
  readonly name: string;
  /** Null: it may be of a stream or of the connection. */
  readonly isOfStream: boolean | null;
  readonly fits: (bytes: number, flags: number) => boolean;
}

const any = (): boolean => true;

/** By the type of frame. */
const SHAPES: readonly Shape[] = [
  { name: "DATA", isOfStream: true, fits: any },
  { name: "HEADERS", isOfStream: true, fits: any },
  { name: "PRIORITY", isOfStream: true, fits: (bytes) => bytes === PRIORITY_BYTES },
  { name: "RST_STREAM", isOfStream: true, fits: (bytes) => bytes === 4 },
  {
    name: "SETTINGS",
    isOfStream: false,
    fits: (bytes, flags) => ((flags & FLAG.ack) === 0 ? bytes % SETTING_BYTES : bytes) === 0,
  },
  { name: "PUSH_PROMISE", isOfStream: true, fits: any },
  { name: "PING", isOfStream: false, fits: (bytes) => bytes === 8 },
  { name: "GOAWAY", isOfStream: false, fits: (bytes) => bytes >= 8 },
  { name: "WINDOW_UPDATE", isOfStream: null, fits: (bytes) => bytes === 4 },
  { name: "CONTINUATION", isOfStream: true, fits: any },
];

/** @throws {ConnectionError} its size or its stream is none that its type may have. */
export function checkShape({ type, flags, streamId, from, to }: Frame): void {
  const shape = SHAPES[type];
  if (shape === undefined) return;
  if (shape.isOfStream === (streamId === 0))
    throw new ConnectionError(ERROR.protocol, `${shape.name} came on stream ${streamId}`);
  if (!shape.fits(to - from, flags))
    throw new ConnectionError(ERROR.frameSize, `${shape.name} came with ${to - from} bytes`);
}

/** Narrows the payload of DATA or HEADERS to what is not padding. @throws {ConnectionError} */
export function stripPadding(frame: Frame): void {
  if ((frame.flags & FLAG.padded) === 0) return;
  if (frame.from < frame.to) frame.to -= frame.bytes[frame.from] as number;
  frame.from += 1;
  if (frame.from > frame.to) throw new ConnectionError(ERROR.protocol, "padding is longer than its frame");
}

/** Stream numbers and window increments have 31 bits. */
export function read31(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) & 0x7fff_ffff;
}
