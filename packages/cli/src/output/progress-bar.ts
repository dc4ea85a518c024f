import { createRequire } from "node:module";
import type * as CliProgress from "cli-progress";
import type { Output } from "./output.js";

const require = createRequire(import.meta.url);

export interface ProgressBarOptions {
  /** Less work than this needs no bar. */
  readonly shownFrom: number;
  /** What the bar says; {bar}, {percentage} and {value} are filled in. */
  readonly format: (total: number) => string;
}

/** How far long work is: a bar on the terminal, gone when the work is done. */
export class ProgressBar {
  readonly #err: Output["err"] | null;
  readonly #options: ProgressBarOptions;
  #bar: CliProgress.SingleBar | null = null;

  /** Null: nothing is shown. */
  constructor(err: Output["err"] | null, options: ProgressBarOptions) {
    this.#err = err;
    this.#options = options;
  }

  at(done: number, total: number): void {
    const err = this.#err;
    if (this.#bar === null) {
      if (total < this.#options.shownFrom || err?.isTTY !== true) return;
      // It is loaded only here: most commands that could show a bar never do.
      const { Presets, SingleBar } = require("cli-progress") as typeof CliProgress;
      this.#bar = new SingleBar(
        { format: this.#options.format(total), stream: err, clearOnComplete: true },
        Presets.shades_classic,
      );
      this.#bar.start(total, 0);
    }
    this.#bar.update(done);
  }

  end(): void {
    this.#bar?.stop();
  }
}
