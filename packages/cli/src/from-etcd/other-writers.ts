import type { Client, Watch } from "@raftkv/client";

/**
 * Detects other clients' writes under a prefix, by watching the prefix for revisions that the import did not write. The
 * store's revision alone would not show them, since writes outside the prefix advance it too.
 */
export class OtherWriters {
  readonly #client: Client;
  readonly #prefix: Uint8Array;
  readonly #own = new Set<number>();
  /** The revisions that the watch has reported since the last check. */
  #reported: number[] = [];
  #watch: Watch | null = null;
  #failure: Error | null = null;

  constructor(client: Client, prefix: Uint8Array) {
    this.#client = client;
    this.#prefix = prefix;
  }

  /** Starts watching, and discards everything seen so far. */
  async begin(): Promise<void> {
    this.close();
    this.#own.clear();
    this.#failure = null;
    const watch = this.#client.watch({ prefix: this.#prefix });
    this.#watch = watch;
    this.#reported = [];
    this.#listen(watch).catch((error: unknown) => (this.#failure = error as Error));
    await watch.started;
  }

  wrote(revision: number): void {
    if (this.#watch !== null) this.#own.add(revision);
  }

  /** Checks for writes by other clients. All of the import's own writes must have been acknowledged first. */
  async areFound(): Promise<boolean> {
    if (this.#reported.splice(0).some((revision) => !this.#own.delete(revision))) return true;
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
      if (event !== undefined) this.#reported.push(event.revision);
  }
}
