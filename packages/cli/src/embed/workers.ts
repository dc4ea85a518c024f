import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { tryLock } from "fs-native-extensions";

/**
 * Tracks the service's processes that could run the node. Each holds a shared lock on one file, so a process that
 * leaves can find out whether others remain, by trying to lock the file exclusively.
 */
export class Workers {
  readonly #path: string;
  #lock: number | null = null;

  constructor(dataDir: string) {
    this.#path = join(dataDir, "embed.workers");
  }

  /** Takes the shared lock. After a failure, others do not wait for this process, and the call can be repeated. */
  join(): void {
    this.#lock ??= this.#take({ shared: true }) ?? null;
  }

  leave(): void {
    if (this.#lock !== null) closeSync(this.#lock);
    this.#lock = null;
  }

  /** Whether another process has joined. This one must have left. */
  get hasOthers(): boolean {
    const lock = this.#take({ shared: false });
    if (typeof lock === "number") closeSync(lock);
    return lock === null;
  }

  /** Returns null if the lock is taken, and undefined if the file cannot be used. */
  #take(how: { readonly shared: boolean }): number | null | undefined {
    let file: number | undefined;
    try {
      file = openSync(this.#path, "a+");
      if (tryLock(file, how)) return file;
    } catch {
      if (file === undefined) return undefined;
    }
    closeSync(file);
    return null;
  }
}
