import { setTimeout } from "@raftkv/base/timers";
import type { FrameWriter } from "./frame-writer.js";
import { FLAG, FRAME } from "./frames.js";

const WAIT_MS_MAX = 20;

/**
 * Acknowledges a client's pings. gRPC clients ping after almost every response to size their windows, and a separate
 * socket write for each acknowledgement would cost as much as a call. If a ping follows a response, its acknowledgement
 * therefore waits up to WAIT_MS_MAX to share the next write. Other pings are acknowledged immediately.
 */
export class PingAnswers {
  readonly #writer: FrameWriter;
  #held: Buffer | null = null;
  #dataFramesAtPing = 0;
  #isTimed = false;

  constructor(writer: FrameWriter) {
    this.#writer = writer;
  }

  /** `dataFrames` is the total number of DATA frames that the connection has sent. */
  answer(payload: Buffer, dataFrames: number): void {
    const mayWait = this.#held === null && dataFrames > this.#dataFramesAtPing;
    this.#dataFramesAtPing = dataFrames;
    this.release();
    // Copy the payload, because a view would pin the whole socket chunk.
    this.#held = Buffer.from(payload);
    if (!mayWait) this.release();
    else if (!this.#isTimed) {
      this.#isTimed = true;
      setTimeout(this.#onTimeout, WAIT_MS_MAX).unref();
    }
  }

  release(): void {
    if (this.#held !== null) this.#writer.frame(FRAME.ping, FLAG.ack, 0, this.#held);
    this.#held = null;
  }

  readonly #onTimeout = (): void => {
    this.#isTimed = false;
    this.release();
  };
}
