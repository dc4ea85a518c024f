import { createRequire } from "node:module";
import type * as CliProgress from "cli-progress";
import type { Output } from "../base/context.js";

const require = createRequire(import.meta.url);

export interface ProgressBarOptions {
  readonly shownFrom: number;
  /** Returns the bar's template, in which {bar}, {percentage}, {value} and {left} are substituted. */
  readonly format: (total: number) => string;
}

/** A progress bar that appears only on a terminal and is erased when the work is done. */
export class ProgressBar {
  readonly #err: Output["err"] | null;
  readonly #options: ProgressBarOptions;
  #bar: CliProgress.SingleBar | null = null;

  /** A null `err` disables the bar. */
  constructor(err: Output["err"] | null, options: ProgressBarOptions) {
    this.#err = err;
    this.#options = options;
  }

  at(done: number, total: number, left = ""): void {
    const err = this.#err;
    if (this.#bar === null) {
      if (total < this.#options.shownFrom || err?.isTTY !== true) return;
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
