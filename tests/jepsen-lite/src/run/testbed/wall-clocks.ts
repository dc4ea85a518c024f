import { existsSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const HOOK = new URL("wall-clock-hook.js", import.meta.url).href;

/** Shifts the wall clocks of node processes, even while they run. The machine's own clock is not changed. */
export class WallClocks {
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** Returns the environment that a node must be started with. `nodeOptions` are kept in NODE_OPTIONS. */
  env(name: string, nodeOptions = process.env["NODE_OPTIONS"] ?? ""): NodeJS.ProcessEnv {
    if (!existsSync(this.#file(name))) this.set(name, 0);
    return { NODE_OPTIONS: `${nodeOptions} --import=${HOOK}`, RAFTKV_TEST_CLOCK_FILE: this.#file(name) };
  }

  /** A positive error puts the clock ahead. */
  set(name: string, errorMs: number): void {
    const file = this.#file(name);
    writeFileSync(`${file}.new`, String(errorMs));
    renameSync(`${file}.new`, file);
  }

  #file(name: string): string {
    return join(this.#dir, `${name}.clock`);
  }
}
