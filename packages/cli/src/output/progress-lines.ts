import { formatSize } from "@raftkv/base";
import type { Output } from "@raftkv/base/command";
import { ProgressBar } from "./progress-bar.js";
import type { ProgressBarOptions } from "./progress-bar.js";

const LINE_EVERY_MS = 5_000;

/** Wraps `report` so that it passes on at most one line per interval, and drops the others. */
export function throttled(report: (line: string) => void): (line: string) => void {
  let reportedMs = performance.now();
  return (line) => {
    const nowMs = performance.now();
    if (nowMs - reportedMs < LINE_EVERY_MS) return;
    reportedMs = nowMs;
    report(line);
  };
}

/** No estimate is given before this time, because the rate is still unreliable. */
const RATE_FROM_MS = 1_000;

/** Returns a suffix such as `, about 40s left`, given that `done` took `tookMs`. It is empty while that is unknown. */
export function timeLeft({ done, left, tookMs }: Record<"done" | "left" | "tookMs", number>): string {
  if (tookMs < RATE_FROM_MS || done <= 0 || left <= 0) return "";
  const seconds = Math.ceil((tookMs * left) / done / 1_000);
  return `, about ${seconds < 120 ? `${seconds}s` : `${Math.round(seconds / 60)}m`} left`;
}

/** Shows progress as a bar on a terminal, and otherwise as an occasional line. */
export class Progress {
  readonly #err: Output["err"];
  readonly #line: (percent: number, left: string) => string;
  readonly #report: (line: string) => void;
  readonly #bar: ProgressBar;
  /** The rate is measured from the first report, because other work may precede it. */
  #first: { readonly done: number; readonly atMs: number } | null = null;

  constructor(
    err: Output["err"],
    options: ProgressBarOptions & { readonly line: (percent: number, left: string) => string },
  ) {
    this.#err = err;
    this.#line = options.line;
    this.#report = throttled((line) => void err.write(`${line}\n`));
    this.#bar = new ProgressBar(err, options);
  }

  at(done: number, total: number): void {
    const nowMs = performance.now();
    const first = (this.#first ??= { done, atMs: nowMs });
    const left = timeLeft({ done: done - first.done, left: total - done, tookMs: nowMs - first.atMs });
    this.#bar.at(done, total, left);
    if (this.#err.isTTY === true) return;
    this.#report(this.#line(total === 0 ? 100 : Math.floor((100 * done) / total), left));
  }

  end(): void {
    this.#bar.end();
  }
}

const SHOWN_FROM_BYTES = 64 * 1024 * 1024;

export function bytesProgress(context: Output, doing: string): Progress {
  return new Progress(context.err, {
    shownFrom: SHOWN_FROM_BYTES,
    format: (total) => `${doing} {bar} {percentage}% of ${formatSize(total)}{left}`,
    line: (percent, left) => `${doing}: ${percent}%${left}`,
  });
}

/** Like `bytesProgress`, for a download whose size is only estimated, or unknown if `estimate` is not positive. */
export function downloadProgress(
  context: Output,
  doing: string,
  estimate: number,
): { readonly at: (bytes: number) => void; readonly end: () => void } {
  const progress = bytesProgress(context, doing);
  const report = throttled((line) => void context.err.write(`${line}\n`));
  return {
    at: (bytes) => {
      if (bytes < estimate) progress.at(bytes, estimate);
      else {
        // Beyond the estimate a percentage would be wrong, so only the amount is shown.
        progress.end();
        report(`${doing}: ${formatSize(bytes)} so far`);
      }
    },
    end: () => progress.end(),
  };
}
