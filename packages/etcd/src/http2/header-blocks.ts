import { ByteQueue } from "@raftkv/protocol";
import { ConnectionError, ERROR } from "./errors.js";
import { FLAG, FRAME, PRIORITY_BYTES, read31, stripPadding } from "./frames.js";
import type { Frame } from "./frames.js";
import { HeaderDecoder, headersTooLong } from "./header-decoder.js";
import type { Streams } from "./streams.js";

/** Joins a HEADERS frame with its CONTINUATION frames, and passes the decoded block to its stream (RFC 9113, 4.3). */
export class HeaderBlocks {
  readonly #streams: Streams;
  readonly #bytesMax: number;
  readonly #decoder: HeaderDecoder;
  readonly #pieces = new ByteQueue();
  /** The stream whose block is unfinished, or 0. */
  #streamId = 0;
  #isEnd = false;
  /** False if the block's priority field makes the stream depend on itself. */
  #isValid = true;

  constructor(streams: Streams, bytesMax: number) {
    this.#streams = streams;
    this.#bytesMax = bytesMax;
    this.#decoder = new HeaderDecoder(bytesMax);
  }

  get isUnfinished(): boolean {
    return this.#streamId !== 0;
  }

  get keptBytes(): number {
    return this.#pieces.capacity;
  }

  /** Returns the decoded size of the headers, or 0 if the block is still unfinished. @throws {ConnectionError} */
  take(frame: Frame): number {
    if (!this.isUnfinished) this.#begin(frame);
    else if (frame.type !== FRAME.continuation || frame.streamId !== this.#streamId)
      throw new ConnectionError(ERROR.protocol, "another frame came within a block of headers");
    const isWhole = (frame.flags & FLAG.endHeaders) !== 0;
    if (isWhole && this.#pieces.length === 0) return this.#finish(frame.bytes, frame.from, frame.to);
    if (this.#pieces.length + frame.to - frame.from > this.#bytesMax) throw headersTooLong(this.#bytesMax);
    this.#pieces.append(frame.bytes, frame.from, frame.to);
    if (!isWhole) return 0;
    const block = this.#pieces.view();
    this.#pieces.clear();
    return this.#finish(block, 0, block.length);
  }

  #begin(frame: Frame): void {
    if (frame.type !== FRAME.headers)
      throw new ConnectionError(ERROR.protocol, "CONTINUATION follows no headers");
    stripPadding(frame);
    this.#streamId = frame.streamId;
    this.#isEnd = (frame.flags & FLAG.endStream) !== 0;
    this.#isValid = true;
    if ((frame.flags & FLAG.priority) === 0) return;
    if (frame.to - frame.from < PRIORITY_BYTES)
      throw new ConnectionError(ERROR.frameSize, "HEADERS is too short");
    this.#isValid = read31(frame.bytes, frame.from) !== frame.streamId;
    frame.from += PRIORITY_BYTES;
  }

  #finish(bytes: Buffer, from: number, to: number): number {
    const id = this.#streamId;
    this.#streamId = 0;
    const fields = this.#decoder.decode(bytes, from, to);
    const { listBytes } = this.#decoder;
    this.#streams.onHeaders(id, fields, listBytes, this.#isEnd, this.#isValid);
    return listBytes;
  }
}
