import { ReadStream } from "node:fs";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { recordLines } from "./record-lines.js";

/** A program that prints a line and ends, as `echo` does, has closed its pipe by then. */
const ENDS_WITHIN_MS = 100;
/** A pipe hands over up to 64 KiB at a time. */
const PIECES_MAX = 16;

type Lines = readonly Buffer[];

export interface Ahead {
  /** The lines that were there at once. */
  readonly first: Lines;
  /** Gives the others. @throws as `recordLines`. */
  readonly rest: AsyncGenerator<Lines, void, undefined>;
  /** The input is a pipe or a terminal that stays open, so what was read from it cannot be had again. */
  readonly isLive: boolean;
}

/** Waits for the first lines of an input, and finds out whether it ends behind them. */
export async function readAhead(input: Readable, isVerbatim: boolean): Promise<Ahead> {
  const lines = recordLines(input, isVerbatim);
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
    isLive: piece?.done !== true && !(input instanceof ReadStream),
  };
}
