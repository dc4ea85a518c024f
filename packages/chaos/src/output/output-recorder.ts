// Records the output of the program and of --check for the page, while it still goes where the user has sent it.
import { fstatSync } from "node:fs";
import type { Stats } from "node:fs";
import type { Writable } from "node:stream";
import type { Context } from "@raftkv/base/command";
import { keepLast } from "../report/timeline.js";
import type { Stage } from "../run/stage.js";
import { Tap } from "./tap.js";

/** This is far above what an ordinary daemon keeps waiting for a slow reader, so only a flood holds up the next run. */
const BACKLOG_BYTES_MAX = 8 * 1024 * 1024;

/** The recording of one run. */
export interface Recording {
  /** The run gets these descriptors as its standard output and standard error. */
  readonly fds: readonly [number, number];
  /** Records the rest of the output, once the run has ended. */
  readonly finish: () => Promise<unknown>;
}

/** Returns what a stream leads to, or null if it has no descriptor. */
function statsOf(stream: NodeJS.WritableStream): Stats | null {
  const { fd } = stream as { fd?: number };
  return fd === undefined ? null : fstatSync(fd);
}

export class OutputRecorder {
  /** If this is false, the runs write straight to our own streams, and the page says that it lacks the output. */
  readonly isRecording: boolean;
  /** The last lines that the latest run has printed. */
  lastLines: string[] = [];
  readonly #stage: Stage;
  /** Each run gets a tap for each of these streams. */
  readonly #streams: readonly NodeJS.WritableStream[];
  #taps: Tap[] = [];

  constructor(context: Context, stage: Stage) {
    this.#stage = stage;
    const out = statsOf(context.out);
    const err = statsOf(context.err);
    // Output to a terminal or file is recorded only with --report or a check, since a tap replaces it by a pipe.
    const arePipes = [out, err].every((stats) => stats === null || stats.isFIFO() || stats.isSocket());
    this.isRecording = arePipes || stage.plan.report !== null || stage.plan.isService;
    // Two streams with the same destination share one tap, which keeps the order of their lines.
    const areOne = out !== null && err !== null && out.ino === err.ino && out.dev === err.dev;
    this.#streams = areOne ? [context.out] : [context.out, context.err];
  }

  /** Whether a slow reader has much output left to read, so that no further run should begin. */
  get isReaderBehind(): boolean {
    return this.#streams.some((stream) => (stream as Writable).writableLength > BACKLOG_BYTES_MAX);
  }

  begin(): Recording {
    const lines: string[] = [];
    this.lastLines = lines;
    const onLine = (line: string): void => {
      this.#stage.timeline.addLine("output", line);
      keepLast(lines, line);
    };
    const streams = this.isRecording ? this.#streams : [];
    const taps = streams.map((stream) => new Tap(this.#stage.cluster.dir, onLine, stream));
    this.#taps = [...this.#taps.filter((tap) => tap.isOpen), ...taps];
    const [out, err = out] = taps;
    return { fds: [out?.fd ?? 1, err?.fd ?? 2], finish: () => Promise.all(taps.map((tap) => tap.finish())) };
  }

  /** Ends the recording, once the last run has ended. Daemons keep their output. */
  close(): void {
    for (const tap of this.#taps) tap.close();
  }
}
