import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { tryLock } from "@raftkv/node/internal/platform";

/**
 * Tracks the service's processes that could run the node. Each holds a shared lock on one file, so a process that
 * leaves can find out whether others remain, by trying to lock the file exclusively.
 * If some do, it waits for one of them to take the node over, so that a deployment does not leave the member down.
 */
export class Workers {
  readonly #path: string;
  #sharedLockFd: number | null = null;

  constructor(dataDir: string) {
    this.#path = join(dataDir, "embed.workers");
  }

  /** Takes the shared lock. After a failure, others do not wait for this process, and the call can be repeated. */
  join(): void {
    this.#sharedLockFd ??= this.#openLocked({ shared: true }) ?? null;
  }

  leave(): void {
    if (this.#sharedLockFd !== null) closeSync(this.#sharedLockFd);
    this.#sharedLockFd = null;
  }

  /** Whether another process has joined. This process must call `leave` first, or its own lock would count. */
  get hasOthers(): boolean {
    const lock = this.#openLocked({ shared: false });
    if (typeof lock === "number") closeSync(lock);
    return lock === null;
  }

  /** Returns the locked descriptor, null if locking fails, or undefined if the file cannot even be opened. */
  #openLocked(how: { readonly shared: boolean }): number | null | undefined {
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
