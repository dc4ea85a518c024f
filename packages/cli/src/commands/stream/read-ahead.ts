import { ReadStream } from "node:fs";
import { finished } from "node:stream";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { recordLines } from "./record-lines.js";

/** A program that prints a line and ends, as `echo` does, has closed its pipe by then. */
const ENDS_WITHIN_MS = 100;
/** A pipe hands over up to 64 KiB at a time. */
const PIECES_MAX = 16;
/** Only reading a pipe to its end tells that its producer has gone, so this much of it is kept in memory. */
const AHEAD_BYTES = 64 * 1024 * 1024;
/** A piece takes about this much memory beside its bytes. */
const PIECE_BYTES = 256;

type Lines = readonly Buffer[];

export interface Ahead {
  /** The lines that were there at once. */
  readonly first: Lines;
  /** Gives the others. @throws as `recordLines`. */
  readonly rest: AsyncGenerator<Lines, void, undefined>;
  /** Whether the input is a pipe or a terminal that is still open, so that more may come. */
  readonly isLive: () => boolean;
}

/** Reads a pipe ahead of those who take its pieces, also while they wait for the cluster. */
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

/** Waits for the first lines of an input, and finds out whether it ends behind them. */
export async function readAhead(input: Readable, isVerbatim: boolean): Promise<Ahead> {
  const backlog = input instanceof ReadStream ? null : new Backlog(input);
  const lines = recordLines(backlog ?? input, isVerbatim);
  const pieces: Lines[] = [];
  let next = lines.next();
  // A failure is thrown in its turn, by `rest`.
  let piece = await next.catch(() => null);
  const late = sleep(ENDS_WITHIN_MS, null, { ref: false });
  while (piece?.done === false && pieces.length < PIECES_MAX) {
    pieces.push(piece.value);
    next = lines.next();
    piece = await Promise.race([next.catch(() => null), late]);
  }
  async function* rest(): AsyncGenerator<Lines, void, undefined> {
    const { done, value } = await next;
    if (done === true) return;
    yield value;
    yield* lines;
  }
  return {
    first: pieces.flat(),
    rest: rest(),
    isLive: () => backlog?.hasEnded === false,
  };
}
