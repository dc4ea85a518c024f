import { join } from "node:path";
import type { Random } from "@raftkv/kit";
import { PowerLossDisk } from "./disk.js";
import type { CutOptions } from "./disk.js";

/** The probability that a cut loses all unsynced changes rather than a random part of them. */
const LOSES_ALL = 0.3;

/** One `PowerLossDisk` for each node's data directory. */
export class NodeDisks {
  readonly #shim: string;
  readonly #disks = new Map<string, PowerLossDisk>();

  constructor(shim: string) {
    this.#shim = shim;
  }

  add(name: string, directory: string): void {
    this.#disks.set(name, new PowerLossDisk(directory, this.#shim));
  }

  /** Returns the environment for a node's process. Removed segments are preserved so that the log can be replayed. */
  env(name: string): NodeJS.ProcessEnv {
    return this.#disk(name).env(".wal");
  }

  /** Cuts the power of these nodes, which must already be dead. */
  cut(names: readonly string[], random: Random, options: CutOptions): void {
    const losesAll = random.chance(LOSES_ALL);
    for (const name of names) this.#disk(name).cut(losesAll ? null : random.fork(), options);
  }

  /** Returns the directories that hold a node's current segments and its removed segments, in that order. */
  logOf(name: string): readonly string[] {
    const { aside, directory } = this.#disk(name);
    return [join(directory, "wal"), aside];
  }

  remove(): void {
    for (const disk of this.#disks.values()) disk.remove();
  }

  #disk(name: string): PowerLossDisk {
    const disk = this.#disks.get(name);
    if (disk === undefined) throw new Error(`there is no ${name}`);
    return disk;
  }
}
