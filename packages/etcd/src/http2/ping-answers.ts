import { setTimeout } from "@raftkv/protocol/timers";
import type { FrameWriter } from "./frame-writer.js";
import { FLAG, FRAME } from "./frames.js";

/** An answer waits at most so long for other frames. */
const WAIT_MS_MAX = 20;

/**
 * Answers a client's pings. gRPC's clients send one behind nearly every response, to size their windows. Its answer leaves with the next
 * frames, since a write of its own would cost both sides as much as a call does. Any other ping is answered at once.
 */
export class PingAnswers {
  readonly #writer: FrameWriter;
  #held: Buffer | null = null;
  #dataFramesAtPing = 0;
  #isTimed = false;

  constructor(writer: FrameWriter) {
    this.#writer = writer;
  }

  /** `dataFrames` counts those that the connection has sent. */
  answer(payload: Buffer, dataFrames: number): void {
    const mayWait = this.#held === null && dataFrames > this.#dataFramesAtPing;
    this.#dataFramesAtPing = dataFrames;
    this.release();
    // A view would keep the whole chunk alive.
    this.#held = Buffer.from(payload);
    if (!mayWait) this.release();
    else if (!this.#isTimed) {
      this.#isTimed = true;
      setTimeout(this.#timeIsOver, WAIT_MS_MAX).unref();
    }
  }

  /** Frames the answer that waits, if one does. */
  release(): void {
    if (this.#held !== null) this.#writer.frame(FRAME.ping, FLAG.ack, 0, this.#held);
    this.#held = null;
  }

  readonly #timeIsOver = (): void => {
    this.#isTimed = false;
    this.release();
  };
}
