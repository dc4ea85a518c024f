import { join } from "node:path";
import type { Random } from "@raftkv/kit";
import { PowerLossDisk } from "./disk.js";
import type { CutOptions } from "./disk.js";

/** So often a cut loses all that was not synced, and not a random part of it. */
const LOSES_ALL = 0.3;

/** A disk that loses power under the directory of each node. */
export class NodeDisks {
  readonly #shim: string;
  readonly #disks = new Map<string, PowerLossDisk>();

  constructor(shim: string) {
    this.#shim = shim;
  }

  add(name: string, directory: string): void {
    this.#disks.set(name, new PowerLossDisk(directory, this.#shim));
  }

  /** What the node's process needs to run over its disk. Removed segments are put aside for the replay of the whole log. */
  env(name: string): NodeJS.ProcessEnv {
    return this.#disk(name).env(".wal");
  }

  /** These nodes lose what they had not synced. They were killed before. */
  cut(names: readonly string[], random: Random, options: CutOptions): void {
    const losesAll = random.chance(LOSES_ALL);
    for (const name of names) this.#disk(name).cut(losesAll ? null : random.fork(), options);
  }

  /** Where the segments of a node's log are: those that it has, then those that it removed. */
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
