import { existsSync, lstatSync, mkdirSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Random } from "@raftkv/kit";
import { restoreData } from "./restore-data.js";
import type { DataFate } from "./restore-data.js";
import { restoreNames } from "./restore-names.js";

/** A summary of the changes affected by a power cut. */
export interface Loss {
  /** The number of files that had unsynced data. */
  readonly files: number;
  /** The number of unsynced directory changes that were undone. */
  readonly names: number;
}

export interface CutOptions {
  /**
   * Journaling file systems commit file sizes and directory changes in order. If true (the default), a file therefore
   * loses all growth that followed the first lost directory change. If false, file sizes survive independently.
   */
  readonly ordered?: boolean;
}

/** A process did something that the shim cannot track, or no process loaded the shim. */
export class PowerLossError extends Error {
  override readonly name = "PowerLossError";
}

/**
 * A directory that loses its unsynced changes when the power is cut. Processes started with `env` modify it as usual,
 * while the shim keeps undo journals in `<directory>.power-loss`.
 */
export class PowerLossDisk {
  readonly directory: string;
  readonly #shadow: string;
  readonly #shim: string;

  /** `shim` is the library built by `compileShim`. The directory's existing contents count as synced. */
  constructor(directory: string, shim: string) {
    this.directory = resolve(directory);
    this.#shadow = `${this.directory}.power-loss`;
    this.#shim = resolve(shim);
    mkdirSync(this.directory, { recursive: true });
  }

  /** The directory that holds the removed files selected by the argument of `env`. */
  get aside(): string {
    return join(this.#shadow, "aside");
  }

  /** Returns the environment that loads the shim. Removed files whose names end in `aside` are preserved. */
  env(aside: string | null = null): NodeJS.ProcessEnv {
    return {
      LD_PRELOAD: this.#shim,
      POWER_LOSS_DIR: this.directory,
      POWER_LOSS_SHADOW: this.#shadow,
      // io_uring would bypass the shim. The shim rejects it, and Node.js would then print a warning.
      UV_USE_IO_URING: "0",
      ...(aside === null ? {} : { POWER_LOSS_ASIDE: aside }),
    };
  }

  /**
   * Simulates a power cut by undoing all unsynced changes, or with `random` a random part of them. All processes must
   * already be dead, killed with SIGKILL so that they could not clean up.
   * @throws {PowerLossError} if the journals are missing or incomplete.
   */
  cut(random: Random | null, { ordered = true }: CutOptions = {}): Loss {
    this.#expectSound();
    const fate = (unsynced: number): number => {
      if (random === null || random.chance(0.25)) return 0;
      return random.chance(0.3) ? unsynced : random.below(unsynced + 1);
    };
    const lost = restoreNames(this.directory, this.#shadow, fate);
    const grownUntil = ordered ? lost.reduce((least, time) => Math.min(least, time), Infinity) : Infinity;
    const files = this.#restoreFiles(this.directory, { random, grownUntil }, new Set());
    // Everything that survived is now durable, so the journals are obsolete.
    for (const folder of ["data", "names", "kept"]) {
      rmSync(join(this.#shadow, folder), { recursive: true, force: true });
    }
    return { files, names: lost.length };
  }

  /** Deletes the directory and its journals. */
  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
    rmSync(this.#shadow, { recursive: true, force: true });
  }

  #expectSound(): void {
    const refused = join(this.#shadow, "refused");
    if (existsSync(refused)) throw new PowerLossError(readFileSync(refused, "utf8").trim());
    if (!existsSync(join(this.#shadow, "loaded"))) {
      throw new PowerLossError(
        `no process has loaded the shim for ${this.directory}: is the program linked statically?`,
      );
    }
  }

  #restoreFiles(directory: string, fate: DataFate, seen: Set<number>): number {
    let count = 0;
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const path = join(directory, entry.name);
      if (entry.isDirectory()) count += this.#restoreFiles(path, fate, seen);
      else if (entry.isFile()) {
        const { ino } = lstatSync(path);
        // A file with several hard links is restored only once.
        if (seen.has(ino)) continue;
        seen.add(ino);
        count += restoreData(path, join(this.#shadow, "data", String(ino)), fate) > 0 ? 1 : 0;
      }
    }
    return count;
  }
}
