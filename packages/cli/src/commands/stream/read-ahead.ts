// Reads the first lines for `stream append` before any is sent. That shows whether the input has already ended, as
// after `echo`, or is a live pipe, as from `tail -F`, for which the command waits out outages of the cluster.
import { ReadStream } from "node:fs";
import { finished } from "node:stream";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { recordLines } from "../../input/files/lines.js";

/** A program that prints one line and exits, such as `echo`, closes its pipe within this time. */
const ENDS_WITHIN_MS = 100;
/** The most batches of lines that are read ahead. A batch comes from one read, which is up to 64 KiB of a pipe. */
const FIRST_BATCHES_MAX = 16;
/**
 * The most bytes buffered from a pipe. The limit is high because we cannot see that the pipe has closed until we have
 * read all of its data.
 */
const AHEAD_BYTES = 64 * 1024 * 1024;
/** The approximate memory overhead of one buffered piece. */
const PIECE_BYTES = 256;

type Lines = readonly Buffer[];

export interface Ahead {
  /** The lines that were available immediately. */
  readonly first: Lines;
  /** The remaining lines. The generator throws the same errors as `recordLines`. */
  readonly rest: AsyncGenerator<Lines, void, undefined>;
  /** Returns whether the input is a pipe or a terminal that is still open. */
  readonly isLive: () => boolean;
}

/** Buffers a pipe, so that reading continues while the consumer waits for the cluster. */
class Backlog {
  hasEnded = false;
  readonly #input: Readable;
  readonly #pieces: Buffer[] = [];
  #bytes = 0;
  #failure: Error | null = null;
  #wake = (): void => {};

  constructor(input: Readable) {
    this.#input = input;
    input.on("data", (piece: Buffer) => {
      this.#pieces.push(piece);
      this.#bytes += piece.length + PIECE_BYTES;
      if (this.#bytes >= AHEAD_BYTES) input.pause();
      this.#wake();
    });
    finished(input, { writable: false }, (error) => {
      this.hasEnded = true;
      this.#failure = error ?? null;
      this.#wake();
    });
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer, void, undefined> {
    while (!this.hasEnded || this.#pieces.length > 0) {
      if (this.#pieces.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve));
      // Popping from a reversed list frees each piece as soon as it has been consumed.
      const taken = this.#pieces.splice(0).toReversed();
      for (let piece = taken.pop(); piece !== undefined; piece = taken.pop()) {
        this.#bytes -= piece.length + PIECE_BYTES;
        if (this.#bytes < AHEAD_BYTES) this.#input.resume();
        yield piece;
      }
    }
    if (this.#failure !== null) throw this.#failure;
  }
}

/** Waits for the first lines of the input, and then briefly to see whether the input ends there. */
export async function readAhead(input: Readable, isVerbatim: boolean): Promise<Ahead> {
  const isFile = input instanceof ReadStream;
  const backlog = isFile ? null : new Backlog(input);
  const lines = recordLines(backlog ?? input, isVerbatim);
  const firstBatches: Lines[] = [];
  let pendingRead = lines.next();
  // `read` is null if the time is up or the read has failed. The error is ignored here, because `rest` throws it later.
  let read = await pendingRead.catch(() => null);
  const timeout = sleep(ENDS_WITHIN_MS, null, { ref: false });
  while (read?.done === false && firstBatches.length < FIRST_BATCHES_MAX) {
    firstBatches.push(read.value);
    pendingRead = lines.next();
    read = await Promise.race([pendingRead.catch(() => null), timeout]);
  }
  // The last read is never part of `firstBatches`, whether or not it has finished, so the rest begins with it.
  async function* rest(): AsyncGenerator<Lines, void, undefined> {
    const { done, value } = await pendingRead;
    if (done === true) return;
    yield value;
    yield* lines;
  }
  return {
    first: firstBatches.flat(),
    rest: rest(),
    isLive: () => backlog?.hasEnded === false,
  };
}
