import { setTimeout as pause } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { byTier } from "@raftkv/kit";
import { expect } from "chai";

/** The writers slow down while a node starts, to leave processor time for it. */
export const PAUSE_MS = { usual: byTier(200, 25), whileStarting: 400 };

/** A client that puts new keys sequentially and watches them. */
export class Writer {
  readonly client: Client;
  readonly #prefix: string;
  /** The revision of each acknowledged put, indexed by the key's number. */
  readonly #acknowledged: number[] = [];
  readonly #watched: number[] = [];
  readonly #stopWatching = new AbortController();
  readonly #writing: Promise<void>;
  #stopped = false;
  /** The first error from a put or the watch, or null. */
  failure: unknown = null;
  pauseMs = PAUSE_MS.usual;
  isHeld = false;

  constructor(client: Client, prefix: string) {
    this.client = client;
    this.#prefix = prefix;
    const fail = (error: unknown): void => {
      if (!this.#stopWatching.signal.aborted) this.failure ??= error;
    };
    this.#writing = this.#write().catch(fail);
    this.#watch().catch(fail);
  }

  get puts(): number {
    return this.#acknowledged.length;
  }

  get hasSeenAll(): boolean {
    return this.#watched.length >= this.#acknowledged.length;
  }

  /** Resolves when the last put has been answered. */
  stop(): Promise<void> {
    this.#stopped = true;
    return this.#writing;
  }

  /** Checks that every put was applied once at its acknowledged revision, and that the watch saw it once. */
  async expectKept(): Promise<void> {
    const { entries } = await this.client.getRange({ prefix: this.#prefix });
    const wanted = this.#acknowledged.map(
      (revision, at) => `${this.#keyOf(at)}=${at} at ${revision}, version 1`,
    );
    const found = entries.map((kv) => `${kv.key}=${kv.text()} at ${kv.modRevision}, version ${kv.version}`);
    expect(found, "the acknowledged puts").to.deep.equal(wanted);
    expect(this.#watched, "the revisions that the watch saw").to.deep.equal(this.#acknowledged);
  }

  async close(): Promise<void> {
    this.#stopped = true;
    this.#stopWatching.abort();
    await this.client.close();
  }

  #keyOf(at: number): string {
    return `${this.#prefix}${String(at).padStart(8, "0")}`;
  }

  async #write(): Promise<void> {
    for (let at = 0; !this.#stopped; at += 1) {
      this.#acknowledged.push((await this.client.put(this.#keyOf(at), String(at))).revision);
      do await pause(this.pauseMs);
      while (this.isHeld);
    }
  }

  async #watch(): Promise<void> {
    const options = { fromRevision: 1, signal: this.#stopWatching.signal };
    for await (const { revision } of this.client.watch({ prefix: this.#prefix }, options))
      this.#watched.push(revision);
  }
}
