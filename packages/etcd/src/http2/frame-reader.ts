import { ByteQueue } from "@raftkv/protocol";
import { ConnectionError, ERROR } from "./errors.js";
import { FRAME_BYTES_MAX, FRAME_HEAD_BYTES, PREFACE, checkShape, read31 } from "./frames.js";
import type { Frame } from "./frames.js";

const NOTHING = Buffer.alloc(0);

/** Splits the client's bytes into frames. A frame that is contained in a single chunk is not copied. */
export class FrameReader {
  readonly #rest = new ByteQueue();
  readonly #frame: Frame = { type: 0, flags: 0, streamId: 0, bytes: NOTHING, from: 0, to: 0 };
  #hasPreface = false;

  get keptBytes(): number {
    return this.#rest.capacity;
  }

  /** Passes frames to `take` until `take` returns false. Pass a null chunk to resume. @throws {ConnectionError} */
  read(chunk: Buffer | null, take: (frame: Frame) => boolean): void {
    if (chunk !== null && this.#rest.length === 0) {
      const at = this.#frames(chunk, take);
      if (at < chunk.length) this.#rest.append(chunk, at, chunk.length);
      return;
    }
    if (chunk !== null) this.#rest.append(chunk, 0, chunk.length);
    this.#rest.drop(this.#frames(this.#rest.view(), take));
  }

  #frames(bytes: Buffer, take: (frame: Frame) => boolean): number {
    let at = 0;
    if (!this.#hasPreface) {
      at = Math.min(bytes.length, PREFACE.length);
      if (PREFACE.compare(bytes, 0, at, 0, at) !== 0)
        throw new ConnectionError(ERROR.protocol, "the connection does not begin with the preface");
      if (at < PREFACE.length) return 0;
      this.#hasPreface = true;
    }
    const frame = this.#frame;
    frame.bytes = bytes;
    while (bytes.length - at >= FRAME_HEAD_BYTES) {
      const word = bytes.readUInt32BE(at);
      const length = word >>> 8;
      if (length > FRAME_BYTES_MAX) throw new ConnectionError(ERROR.frameSize, `a frame has ${length} bytes`);
      if (bytes.length - at < FRAME_HEAD_BYTES + length) break;
      frame.type = word & 0xff;
      frame.flags = bytes[at + 4] as number;
      frame.streamId = read31(bytes, at + 5);
      frame.from = at + FRAME_HEAD_BYTES;
      at = frame.to = frame.from + length;
      checkShape(frame);
      if (!take(frame)) break;
    }
    frame.bytes = NOTHING;
    return at;
  }
}
