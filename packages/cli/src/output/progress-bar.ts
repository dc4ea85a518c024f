import { createRequire } from "node:module";
import type * as CliProgress from "cli-progress";
import type { Output } from "@raftkv/base/command";

const require = createRequire(import.meta.url);

/** After this time the bar appears even for a small total, which can take long over a slow link. */
const SHOWN_FROM_MS = 3_000;

export interface ProgressBarOptions {
  /** The total from which the bar appears at once. Smaller work usually ends before a bar would be of use. */
  readonly shownFrom: number;
  /** Returns the bar's template, in which {bar}, {percentage}, {value} and {left} are substituted. */
  readonly format: (total: number) => string;
}

/** Returns the options of a bar that counts keys. */
export function keysBar(doing: string): ProgressBarOptions {
  return { shownFrom: 10_000, format: (total) => `${doing} {bar} {percentage}% of ${total} keys{left}` };
}

/** A progress bar that appears only on a terminal and is erased when the work is done. */
export class ProgressBar {
  readonly #err: Output["err"] | null;
  readonly #options: ProgressBarOptions;
  readonly #beganMs = performance.now();
  #bar: CliProgress.SingleBar | null = null;

  /** A null `err` disables the bar. */
  constructor(err: Output["err"] | null, options: ProgressBarOptions) {
    this.#err = err;
    this.#options = options;
  }

  /** `left` is the text for {left}, such as ", about 40s left". */
  at(done: number, total: number, left = ""): void {
    const err = this.#err;
    if (this.#bar === null) {
      const isLong = total >= this.#options.shownFrom || performance.now() - this.#beganMs >= SHOWN_FROM_MS;
      if (!isLong || err?.isTTY !== true) return;
      // The library is loaded only when a bar is shown, and with `require` because this method is synchronous.
      const { Presets, SingleBar } = require("cli-progress") as typeof CliProgress;
      this.#bar = new SingleBar(
        { format: this.#options.format(total), stream: err, clearOnComplete: true },
        Presets.shades_classic,
      );
      this.#bar.start(total, 0, { left });
    }
    this.#bar.update(done, { left });
  }

  end(): void {
    this.#bar?.stop();
  }
}
