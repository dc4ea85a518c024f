import type { Caller } from "../api/caller.js";
import { StableLeaseIds } from "../api/lease-ids.js";
import { ownError, refuse } from "../wire/errors.js";
import { STATUS } from "../wire/status.js";
import { PAGE_BYTES } from "./range-scan.js";
import type { RangeScan } from "./range-scan.js";
import type { Reservation, ResponseMemory } from "./response-memory.js";
import type { Piece, ReadPiece } from "./send-pieces.js";

/** Thrown when memory is short after a range's first page. The page is discarded, and the read restarts later. */
const NO_MEMORY = new Error("there is no room for another large answer");
/** The first bytes of a response always stay in memory, so that a small response is never read twice. */
const KEPT_BYTES_MIN = 64 * 1024;

/**
 * Collects the encoded pieces of one response, which may contain several ranges, and accounts for their memory until it
 * is sent (C7). A response begins with its total length, so all pages are read before any is sent. A page that does not
 * fit in memory is only measured, and read again for sending. `ResponseMemory` has the rules for waiting.
 *
 * The owner calls `collect` for each range, `finish` before it sends the pieces, and `release` in any case.
 */
export class RangeAnswer {
  readonly ids: StableLeaseIds;
  readonly #caller: Caller;
  readonly #memory: ResponseMemory;
  readonly #reservation: Reservation;
  readonly #scans: RangeScan[] = [];
  #pieces: Piece[] = [];
  /** The size of all pieces, and of those that are in memory. */
  #bytes = 0;
  #keptBytes = 0;
  /** The first range need not wait after its last page, so a response of one page never waits. */
  #isFirstRange = true;
  /** False until `grow` has seen the current range's first page. A range that must wait at that page discards it. */
  #isPastFirstPage = false;

  constructor(caller: Caller, memory: ResponseMemory) {
    this.ids = new StableLeaseIds(caller.member);
    this.#caller = caller;
    this.#memory = memory;
    this.#reservation = memory.reserve();
  }

  /**
   * Reads one range. `read` calls `add` and `grow` for each page, and returns the last piece. This method returns all
   * the pieces, and this object becomes responsible for releasing `scan`.
   */
  async collect(scan: RangeScan, read: () => Promise<Uint8Array>): Promise<Piece[]> {
    this.#scans.push(scan);
    const bytesBefore = this.#bytes;
    const keptBytesBefore = this.#keptBytes;
    this.#isFirstRange = this.#bytes === 0;
    this.#isPastFirstPage = false;
    const lastPiece = await read().catch(async (error: unknown) => {
      if (error !== NO_MEMORY) throw error;
      // Drop the first page and wait without it. `#isPastFirstPage` stays set, so `grow` does not throw this again.
      this.#pieces = [];
      this.#bytes = bytesBefore;
      this.#keptBytes = keptBytesBefore;
      await this.grow(false);
      return read();
    });
    const needsNoRereading = this.#keptBytes === this.#bytes;
    if (needsNoRereading) scan.release();
    return [...this.#pieces.splice(0), lastPiece];
  }

  /** Keeps the piece if there is memory for it. Otherwise only its length is kept, and `again` reads it for sending. */
  add(piece: Piece, again: ReadPiece): void {
    const { length } = piece;
    this.#bytes += length;
    const isKept = this.#bytes <= KEPT_BYTES_MIN || this.#memory.mayKeep(length);
    if (isKept) this.#keptBytes += length;
    this.#pieces.push(isKept ? piece : { length, read: again });
  }

  /**
   * Records the memory in use after a page, and waits until another page fits. After a range's first page it
   * throws `NO_MEMORY` instead of waiting, so that `collect` drops the page, waits without it and reads again.
   * @param sortedBytes the size of the entries that a sort holds and has not encoded yet.
   */
  async grow(isLast: boolean, sortedBytes = 0): Promise<void> {
    const memory = this.#memory;
    const reservation = this.#reservation;
    const isFirstPage = !this.#isPastFirstPage;
    this.#isPastFirstPage = true;
    const heldBytes = this.#keptBytes + sortedBytes;
    if (Math.max(this.#bytes, heldBytes) > memory.answerBytesMax) tooLarge(memory.answerBytesMax);
    // The pieces that were not kept are read again one page at a time.
    const rereadBytes = Math.min(PAGE_BYTES, this.#bytes - this.#keptBytes);
    memory.resize(reservation, heldBytes + rereadBytes);
    if ((isLast && this.#isFirstRange) || memory.mayGrow(reservation)) return;
    if (isFirstPage) throw NO_MEMORY;
    await this.#caller.wait<void>((resolve) => {
      reservation.proceed = resolve;
    });
  }

  /** Notes that all pages have been read. Their memory stays reserved until `release`. */
  finish(): void {
    this.#memory.finish(this.#reservation);
  }

  release(): void {
    for (const scan of this.#scans) scan.release();
    this.#memory.release(this.#reservation);
  }
}

function tooLarge(bytesMax: number): never {
  const text = `the response exceeds ${bytesMax} bytes: read the range in pages, or raise --etcd-response-bytes`;
  return refuse(ownError(STATUS.resourceExhausted, text));
}
