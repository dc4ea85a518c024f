import { ProgressBar } from "./progress-bar.js";
import type { ProgressBarOptions } from "./progress-bar.js";
import type { Output } from "../base/context.js";

const LINE_EVERY_MS = 5_000;

/** Wraps `tell` so that it passes on at most one line per interval, and drops the others. */
export function throttled(tell: (line: string) => void): (line: string) => void {
  let toldMs = performance.now();
  return (line) => {
    const nowMs = performance.now();
    if (nowMs - toldMs < LINE_EVERY_MS) return;
    toldMs = nowMs;
    tell(line);
  };
}

export class Progress {
  readonly #err: Output["err"];
  readonly #line: (percent: number) => string;
  readonly #tell: (line: string) => void;
  readonly #bar: ProgressBar;

  constructor(
    err: Output["err"],
    options: ProgressBarOptions & { readonly line: (percent: number) => string },
  ) {
    this.#err = err;
    this.#line = options.line;
    this.#tell = throttled((line) => void err.write(`${line}\n`));
    this.#bar = new ProgressBar(err, options);
  }

  at(done: number, total: number): void {
    this.#bar.at(done, total);
    if (this.#err.isTTY === true) return;
    this.#tell(this.#line(total === 0 ? 100 : Math.floor((100 * done) / total)));
  }

  end(): void {
    this.#bar.end();
  }
}

const MIB = 1024 * 1024;
const SHOWN_FROM_BYTES = 64 * MIB;

export function bytesProgress(context: Output, doing: string): Progress {
  return new Progress(context.err, {
    shownFrom: SHOWN_FROM_BYTES,
    format: (total) => `${doing} {bar} {percentage}% of ${Math.round(total / MIB)} MiB`,
    line: (percent) => `${doing}: ${percent}%`,
  });
}
