import { PAGE_BYTES } from "./range-scan.js";

/** Once all responses together use this much memory, only the oldest may keep growing. */
const SHARED_BYTES = 64 * 1024 * 1024;

/** The memory reserved for one response until it has been sent. */
export interface Room {
  bytes: number;
  goOn: (() => void) | null;
}

/**
 * Bounds the total memory of range responses (C7). A response starts with its length, so it must be built completely
 * before it is sent. The oldest response may grow while the others wait, which guarantees progress. Every response may
 * read its first page, so small ones never wait. A response that then has to wait discards that page, or thousands of
 * waiting calls would hold a page each.
 */
export class AnswerRoom {
  readonly #answerBytesMax: number;
  readonly #sharedBytes: number;
  /** The responses that are being built, oldest first. */
  readonly #growing = new Set<Room>();
  #bytes = 0;
  #wholeBytes = 0;

  constructor(answerBytesMax: number) {
    this.#answerBytesMax = answerBytesMax;
    this.#sharedBytes = Math.min(SHARED_BYTES, answerBytesMax);
  }

  enter(): Room {
    const room = { bytes: 0, goOn: null };
    this.#growing.add(room);
    return room;
  }

  resize(room: Room, bytes: number): void {
    this.#bytes += bytes - room.bytes;
    room.bytes = bytes;
  }

  /** Returns whether the response may read another page. If not, `room.goOn` is called when it may. */
  mayGrow(room: Room): boolean {
    const [oldest] = this.#growing;
    if (room !== oldest) return this.#bytes <= this.#sharedBytes;
    // The oldest response waits only for finished ones, which free their memory without depending on it.
    return this.#wholeBytes <= this.#answerBytesMax;
  }

  /** Marks the response as finished. Its memory stays reserved until `leave`. */
  made(room: Room): void {
    this.#growing.delete(room);
    this.#wholeBytes += room.bytes;
    this.#wake();
  }

  leave(room: Room): void {
    if (!this.#growing.delete(room)) this.#wholeBytes -= room.bytes;
    this.resize(room, 0);
    this.#wake();
  }

  #wake(): void {
    for (const other of this.#growing) {
      if (!this.mayGrow(other)) return;
      if (other.goOn === null) continue;
      // Reserve its next page now, so that the waiting responses do not all resume at once.
      this.resize(other, other.bytes + PAGE_BYTES);
      other.goOn();
      other.goOn = null;
    }
  }
}
