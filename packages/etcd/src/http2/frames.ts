/** The constants of RFC 9113, sections 4 and 6, and the frame checks that need no connection state. */
import { ConnectionError, ERROR } from "./errors.js";

export const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
export const FRAME_HEAD_BYTES = 9;
/** Every peer must accept frames of this size. This server neither sends nor accepts larger ones. */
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

/** The reader reuses one such object for all frames. The payload is `bytes` in [from, to). */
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
  /** True if the frame must belong to a stream, false if to the connection, and null if either is allowed. */
  readonly needsStream: boolean | null;
  readonly fits: (bytes: number, flags: number) => boolean;
}

const any = (): boolean => true;

const SHAPES: readonly Shape[] = [
  { name: "DATA", needsStream: true, fits: any },
  { name: "HEADERS", needsStream: true, fits: any },
  { name: "PRIORITY", needsStream: true, fits: (bytes) => bytes === PRIORITY_BYTES },
  { name: "RST_STREAM", needsStream: true, fits: (bytes) => bytes === 4 },
  {
    name: "SETTINGS",
    needsStream: false,
    fits: (bytes, flags) => ((flags & FLAG.ack) === 0 ? bytes % SETTING_BYTES : bytes) === 0,
  },
  { name: "PUSH_PROMISE", needsStream: true, fits: any },
  { name: "PING", needsStream: false, fits: (bytes) => bytes === 8 },
  { name: "GOAWAY", needsStream: false, fits: (bytes) => bytes >= 8 },
  { name: "WINDOW_UPDATE", needsStream: null, fits: (bytes) => bytes === 4 },
  { name: "CONTINUATION", needsStream: true, fits: any },
];

/** @throws {ConnectionError} if the frame's size or stream ID is invalid for its type. */
export function checkShape({ type, flags, streamId, from, to }: Frame): void {
  const shape = SHAPES[type];
  if (shape === undefined) return;
  if (shape.needsStream === (streamId === 0))
    throw new ConnectionError(ERROR.protocol, `${shape.name} came on stream ${streamId}`);
  if (!shape.fits(to - from, flags))
    throw new ConnectionError(ERROR.frameSize, `${shape.name} came with ${to - from} bytes`);
}

/** @throws {ConnectionError} if the padding is longer than the frame. */
export function stripPadding(frame: Frame): void {
  if ((frame.flags & FLAG.padded) === 0) return;
  if (frame.from < frame.to) frame.to -= frame.bytes[frame.from] as number;
  frame.from += 1;
  if (frame.from > frame.to) throw new ConnectionError(ERROR.protocol, "padding is longer than its frame");
}

export function read31(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) & 0x7fff_ffff;
}
