import type { Client, Watch } from "@raftkv/client";

/** Notices changes below a prefix that the import has not made. The cluster's revision cannot tell, since others may write beside the prefix. */
export class OtherWriters {
  readonly #client: Client;
  readonly #prefix: Uint8Array;
  readonly #own = new Set<number>();
  /** The revisions that the watch has told since the last look. */
  #told: number[] = [];
  #watch: Watch | null = null;
  #failure: Error | null = null;

  constructor(client: Client, prefix: Uint8Array) {
    this.#client = client;
    this.#prefix = prefix;
  }

  /** Forgets all that has happened so far. */
  async begin(): Promise<void> {
    this.close();
    this.#own.clear();
    this.#failure = null;
    const watch = this.#client.watch({ prefix: this.#prefix });
    this.#watch = watch;
    this.#told = [];
    this.#listen(watch).catch((error: unknown) => (this.#failure = error as Error));
    await watch.started;
  }

  wrote(revision: number): void {
    if (this.#watch !== null) this.#own.add(revision);
  }

  /** All writes of the import must have their answers by now. */
  async areFound(): Promise<boolean> {
    if (this.#told.splice(0).some((revision) => !this.#own.delete(revision))) return true;
    if (this.#failure === null) return false;
    if ((this.#failure as { readonly code?: unknown }).code !== "COMPACTED") throw this.#failure;
    await this.begin();
    return false;
  }

  close(): void {
    this.#watch?.close();
    this.#watch = null;
  }

  async #listen(watch: Watch): Promise<void> {
    for await (const [event] of watch.transactions())
      if (event !== undefined) this.#told.push(event.revision);
  }
}
