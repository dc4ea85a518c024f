import { performance } from "@raftkv/protocol/timers";

/** A client counts as active for this long after its last request. */
export const ACTIVE_MS = 100;

interface Note {
  readonly client: object;
  readonly demand: number;
  readonly atMs: number;
}

/**
 * Finds the least demand among the active clients. It must know them all, because a heavy client's first requests look
 * light, and the truly light one must still be known when that client has shown its size.
 */
export class SmallestClient {
  readonly #notes = new Map<object, Note>();
  /** This note is not renewed by its client's later requests, so a search regularly drops the silent clients. */
  #smallest: Note | null = null;
  /** Is true if a search is due because the smallest client has grown. It may do so with each request of a burst. */
  #isOutgrown = false;

  /** The time at which `demand`, which must be read first, may grow without any request. It is Infinity if none is active. */
  get silentAtMs(): number {
    return (this.#smallest?.atMs ?? Infinity) + ACTIVE_MS;
  }

  /** Is Infinity if no client is active. */
  get demand(): number {
    if (this.#smallest !== null && (this.#isOutgrown || performance.now() > this.silentAtMs)) this.#search();
    return this.#smallest?.demand ?? Infinity;
  }

  note(client: object, demand: number, atMs: number): void {
    const note = { client, demand, atMs };
    const smallest = this.#smallest;
    this.#notes.set(client, note);
    if (atMs > this.silentAtMs) this.#search();
    else if (smallest === null || demand < smallest.demand) this.#smallest = note;
    else if (smallest.client === client && demand > smallest.demand) this.#isOutgrown = true;
  }

  forget(client: object): void {
    if (this.#notes.delete(client) && this.#smallest?.client === client) this.#isOutgrown = true;
  }

  /** Takes the newest among equals, so that the next search is far off. */
  #search(): void {
    const nowMs = performance.now();
    let best: Note | null = null;
    for (const note of this.#notes.values()) {
      if (nowMs - note.atMs > ACTIVE_MS) this.#notes.delete(note.client);
      else if (best === null || (note.demand - best.demand || best.atMs - note.atMs) < 0) best = note;
    }
    this.#smallest = best;
    this.#isOutgrown = false;
  }
}
