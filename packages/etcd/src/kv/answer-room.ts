import { PAGE_BYTES } from "./range-scan.js";

/** Beyond this, large answers are made one at a time. */
const SHARED_BYTES = 64 * 1024 * 1024;

/** The memory that one answer takes until its client has it. */
export interface Room {
  bytes: number;
  goOn: (() => void) | null;
}

/**
 * Bounds the memory of all answers to ranges (C7). An answer is one message that begins with its length, so all of it is made before any
 * leaves. The oldest may grow while others wait, so that all come to their end. Any may read its first page, so that small ones never
 * wait; but one that must wait then keeps nothing of it, or thousands of calls would keep a page each.
 */
export class AnswerRoom {
  readonly #answerBytesMax: number;
  readonly #sharedBytes: number;
  /** Those that are being made; the oldest comes first. */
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

  /** If not, `room.goOn` is called once it may. */
  mayGrow(room: Room): boolean {
    const [oldest] = this.#growing;
    if (room !== oldest) return this.#bytes <= this.#sharedBytes;
    // It waits only for answers that are whole, since those go without its help.
    return this.#wholeBytes <= this.#answerBytesMax;
  }

  /** The answer is whole, and holds its bytes until it leaves. */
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
      // Its next page counts from now on, so that not all who wait go on at once.
      this.resize(other, other.bytes + PAGE_BYTES);
      other.goOn();
      other.goOn = null;
    }
  }
}
