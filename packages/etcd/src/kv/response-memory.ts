import { PAGE_BYTES } from "./range-scan.js";

/** Once all responses together use this much memory, only the oldest may keep growing. */
const SHARED_BYTES = 64 * 1024 * 1024;

export interface Reservation {
  bytes: number;
  /** Resumes a response that waits for memory. It is null while the response is not waiting. */
  proceed: (() => void) | null;
}

/**
 * Bounds the total memory of range responses (C7). A response is read from the store in pages, and all are read before
 * the first is sent, because the encoded response starts with its total length. Pages beyond `keptBytesMax` are dropped
 * and read again. When memory is short, only the oldest response may read more pages, and the others wait.
 *
 * Every response may read its first page, so small responses never wait. A response that has to wait for its second
 * page discards the first, because thousands of waiting calls could otherwise hold a page each.
 */
export class ResponseMemory {
  readonly answerBytesMax: number;
  readonly keptBytesMax: number;
  readonly #finishedBytesMax: number;
  readonly #sharedBytes: number;
  /** The responses that are being built, oldest first. */
  readonly #growing = new Set<Reservation>();
  #reservedBytes = 0;
  /** The part of `#reservedBytes` that belongs to responses that are built, but not released yet. */
  #finishedBytes = 0;

  constructor(answerBytesMax: number, keptBytesMax: number) {
    this.answerBytesMax = answerBytesMax;
    this.keptBytesMax = keptBytesMax;
    // Twice `keptBytesMax` leaves as much again for responses that hold only the page that they are sending.
    this.#finishedBytesMax = Math.min(answerBytesMax, 2 * keptBytesMax);
    this.#sharedBytes = Math.min(SHARED_BYTES, this.#finishedBytesMax);
  }

  mayKeep(bytes: number): boolean {
    return this.#reservedBytes + bytes <= this.keptBytesMax;
  }

  reserve(): Reservation {
    const reservation = { bytes: 0, proceed: null };
    this.#growing.add(reservation);
    return reservation;
  }

  resize(reservation: Reservation, bytes: number): void {
    this.#reservedBytes += bytes - reservation.bytes;
    reservation.bytes = bytes;
  }

  /** Returns whether the response may read another page. If not, `reservation.proceed` is called when it may. */
  mayGrow(reservation: Reservation): boolean {
    const [oldest] = this.#growing;
    if (reservation !== oldest) return this.#reservedBytes <= this.#sharedBytes;
    // The oldest response counts only the memory of finished responses, which is freed once they are sent. Counting
    // unfinished responses would deadlock, because they are themselves waiting for the oldest.
    return this.#finishedBytes <= this.#finishedBytesMax;
  }

  /** Marks the response as finished. Its memory stays reserved until `release`. */
  finish(reservation: Reservation): void {
    this.#growing.delete(reservation);
    this.#finishedBytes += reservation.bytes;
    this.#wake();
  }

  release(reservation: Reservation): void {
    if (!this.#growing.delete(reservation)) this.#finishedBytes -= reservation.bytes;
    this.resize(reservation, 0);
    this.#wake();
  }

  #wake(): void {
    for (const reservation of this.#growing) {
      if (!this.mayGrow(reservation)) return;
      if (reservation.proceed === null) continue;
      // Reserve memory for this response's next page now, so that the waiting responses do not all resume at once.
      this.resize(reservation, reservation.bytes + PAGE_BYTES);
      reservation.proceed();
      reservation.proceed = null;
    }
  }
}
