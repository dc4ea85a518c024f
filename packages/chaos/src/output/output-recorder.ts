// Records the output of the program and of --check for the page, while it still goes where the user has sent it. Each
// run writes to a *tap*, which reports the lines. /dev/null is replaced by a scratch file, and anything else is reached
// through a named pipe. A recorded run never gets the user's file itself, because `> /dev/stderr` would empty that.
import { fstatSync, statSync } from "node:fs";
import type { Stats } from "node:fs";
import type { Context } from "@raftkv/base/command";
import { FileTap } from "./file-tap.js";
import type { OnLine } from "./output-lines.js";
import { PipeTap, fdOf, isBehind } from "./pipe-tap.js";
import type { Stage } from "../run/stage.js";
import { keepLast } from "../report/timeline.js";

type Tap = FileTap | PipeTap;

/** The recording of one run. */
export interface Recording {
  /** The run gets these descriptors as its standard output and standard error. */
  readonly fds: readonly [number, number];
  /** Records the rest of the output, once the run has ended. */
  readonly finish: () => Promise<unknown>;
}

/** Returns what a stream leads to, or null if it has no descriptor. */
function statsOf(stream: NodeJS.WritableStream): Stats | null {
  const fd = fdOf(stream);
  return fd === undefined ? null : fstatSync(fd);
}

export class OutputRecorder {
  /** While this is false, the runs write straight to our own streams, and the page says that it lacks the output. */
  isRecording: boolean;
  /** The last lines that the latest run has printed. */
  lastLines: string[] = [];
  readonly #stage: Stage;
  /** Each run gets a tap for each of these streams. */
  readonly #streams: readonly NodeJS.WritableStream[];
  /** The taps of the current run, and the pipes that daemons of earlier runs keep open. */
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

  /** Whether a slow reader has so much recorded output left to read that no further run should begin. */
  get isReaderBehind(): boolean {
    return this.isRecording && this.#streams.some(isBehind);
  }

  /** Begins to record a run. If a tap cannot be opened, neither this run nor any later one is recorded. */
  begin(): Recording {
    const lines: string[] = [];
    this.lastLines = lines;
    const onLine = (line: string): void => {
      this.#stage.timeline.addLine("output", line);
      keepLast(lines, line);
    };
    const taps = this.isRecording ? this.#openTaps(onLine) : [];
    this.#taps.push(...taps);
    if (taps.length < this.#streams.length) this.isRecording = false;
    const [out, err = out] = this.isRecording ? taps : [];
    return { fds: [out?.fd ?? 1, err?.fd ?? 2], finish: () => this.#finish(taps) };
  }

  /** Lets go of the pipes that daemons keep open. It is called after the last run. */
  close(): void {
    for (const tap of this.#taps) if (tap instanceof PipeTap) tap.close();
    this.#taps = [];
  }

  #finish(taps: readonly Tap[]): Promise<unknown> {
    this.#taps = this.#taps.filter((tap) => tap instanceof PipeTap && tap.isOpen);
    return Promise.all(taps.map(async (tap) => tap.finish()));
  }

  /** Returns the taps that could be opened. */
  #openTaps(onLine: OnLine): Tap[] {
    const taps: Tap[] = [];
    for (const stream of this.#streams) {
      try {
        taps.push(this.#openTap(stream, onLine));
      } catch {
        // The system may lack `mkfifo`. The test goes on without a record of the output.
      }
    }
    return taps;
  }

  #openTap(into: NodeJS.WritableStream, onLine: OnLine): Tap {
    const { cluster } = this.#stage;
    const stats = statsOf(into);
    const isDevNull = stats?.isCharacterDevice() && stats.rdev === statSync("/dev/null").rdev;
    if (isDevNull) return new FileTap(cluster.dir, onLine);
    return new PipeTap(cluster.dir, into, onLine);
  }
}
