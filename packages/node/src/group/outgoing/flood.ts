import type { Message } from "raft-ts";

const APPENDS_COUNTED = 16;
const MEAN_ENTRIES_MAX = 2;

/**
 * Recognizes a flood, in which the latest appends carry more than two entries on average. The next append then follows
 * soon, so a watcher gains little from messages of its own, which would cost the cluster a seventh more processor time.
 */
export class Flood {
  readonly #entryCounts: number[] = [];
  #entries = 0;
  #term = 0;
  #endIndex = 0;

  get isOn(): boolean {
    return this.#entries > APPENDS_COUNTED * MEAN_ENTRIES_MAX;
  }

  /** Takes a message that was sent or received. A batch counts once, so a member that catches up makes no flood. */
  note(message: Message): void {
    if (message.kind !== "appendRequest") return;
    const count = message.entries.to - message.entries.from;
    if (count === 0 || (message.term === this.#term && message.entries.to <= this.#endIndex)) return;
    this.#term = message.term;
    this.#endIndex = message.entries.to;
    this.#entryCounts.push(count);
    this.#entries += count;
    if (this.#entryCounts.length > APPENDS_COUNTED) this.#entries -= this.#entryCounts.shift() ?? 0;
  }
}
