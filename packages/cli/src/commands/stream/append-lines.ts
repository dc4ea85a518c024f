import type { AppendResult, RaftKvError, StreamWriter } from "@raftkv/client";
import type { Context } from "@raftkv/base/command";
import { counted, usageError } from "@raftkv/base/command";
import { decodeBytes } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import type { Ahead } from "./read-ahead.js";

const STALLED_MS = 5_000;
const POLL_MS = 250;

/** Feeds input lines to a stream writer, counts the acknowledged lines, and keeps the first failure. */
export class LineAppender {
  /** The number of acknowledged lines. */
  records = 0;
  /** The acknowledged lines have the sequence numbers [first, next). Both are null until there is such a line. */
  first: number | null = null;
  next: number | null = null;
  readonly #context: Context;
  readonly #writer: StreamWriter;
  readonly #encoding: Encoding;
  #submittedLines = 0;
  #failure: RaftKvError | null = null;
  /** False during the first lines of `run`, when a failure must leave the input open for the caller's retry. */
  #isReadingRest = false;

  constructor(context: Context, writer: StreamWriter, encoding: Encoding) {
    this.#context = context;
    this.#writer = writer;
    this.#encoding = encoding;
  }

  /** The number of lines that have been read but not acknowledged. */
  get waiting(): number {
    return this.#submittedLines - this.records;
  }

  /** A suffix for error messages that says how many lines were appended. */
  get progress(): string {
    const { records } = this;
    return records === 0
      ? ""
      : `; the first ${records === 1 ? "line was" : `${records} lines were`} appended`;
  }

  /**
   * Appends all lines, and throws the earliest failure. The lines in `rest` are not consumed until the lines in `first`
   * are acknowledged. If `first` is rejected, the caller can therefore retry with the same input.
   */
  async run({ first, rest }: Ahead): Promise<void> {
    let thrownError: unknown = null;
    try {
      await this.#append(first);
      await this.#writer.flush();
      this.#isReadingRest = true;
      for await (const lines of rest) await this.#append(lines);
    } catch (error) {
      thrownError = error;
    }
    await this.#writer.close();
    const failure = this.#failure ?? thrownError;
    if (failure === null) return;
    if (failure instanceof Error) failure.message += this.progress;
    throw failure;
  }

  /** Reports when the cluster stops and resumes accepting lines. The caller must clear the returned timer. */
  reportOutages(): NodeJS.Timeout {
    const { err } = this.#context;
    let before = { records: 0, waiting: 0 };
    let hasWarned = false;
    return setInterval(() => {
      const { records, waiting } = this;
      const isStalled = before.waiting > 0 && records === before.records;
      if (isStalled && !hasWarned)
        err.write(
          `warning: the cluster is unavailable or overloaded; waiting to append ${counted(waiting, "line")}\n`,
        );
      if (hasWarned && !isStalled) err.write("the cluster is accepting lines again\n");
      hasWarned = isStalled;
      before = { records, waiting };
    }, STALLED_MS);
  }

  /** Calls `giveUp` if appends stall for `timeoutMs` after the input has ended. The caller must clear the timer. */
  timeOutAfterInputEnds({ isLive }: Ahead, timeoutMs: number, giveUp: () => void): NodeJS.Timeout {
    let before = 0;
    let stalledMs = 0;
    return setInterval(() => {
      const isStalled = !isLive() && this.waiting > 0 && this.records === before;
      stalledMs = isStalled ? stalledMs + POLL_MS : 0;
      before = this.records;
      if (stalledMs > timeoutMs) giveUp();
    }, POLL_MS);
  }

  async #append(lines: readonly Buffer[]): Promise<void> {
    for (const line of lines) {
      await this.#writer.append([{ body: this.#bodyOf(line) }], this.#onResult);
      this.#submittedLines += 1;
    }
  }

  #bodyOf(line: Buffer): Buffer {
    if (this.#encoding === "raw") return line;
    try {
      return decodeBytes(`line ${this.#submittedLines + 1}`, line.toString("latin1").trim(), this.#encoding);
    } catch (error) {
      throw usageError((error as Error).message, "BAD_INPUT");
    }
  }

  readonly #onResult = (result: AppendResult | null, error: RaftKvError | null): void => {
    if (result === null) {
      this.#failure ??= error;
      // Closing the input lets the command exit even if a slow pipe never delivers another line.
      if (this.#isReadingRest) this.#context.input.destroy();
      return;
    }
    this.records += result.next - result.first;
    this.first ??= result.first;
    this.next = result.next;
  };
}
