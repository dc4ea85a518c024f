import { tunable } from "@raftkv/base";
import { performance } from "@raftkv/base/timers";
import type { Store } from "@raftkv/store";

/** A client that has read within this time is likely to read again. */
export const READERS_MS = tunable(1_000, [0, 50]);

interface WatchedReplica {
  readonly store: Pick<Store, "onChanges"> | null;
}

/**
 * Tracks whether clients read or watch this replica. If so, committed entries are applied without delay, and the leader
 * delays nothing either, except in a `Flood`. The leader infers readers from requests for a read index. Watches and
 * serializable reads cause none, so a follower that has them makes such requests as reminders.
 */
export class Readers {
  #readAtMs = -Infinity;
  #requestedAtMs = -Infinity;

  noteRead(): void {
    this.#readAtMs = performance.now();
  }

  /** Notes a request for a read index. */
  noteRequest(): void {
    this.#requestedAtMs = performance.now();
  }

  /** A reminder is due after half of `READERS_MS`, so that it arrives before the leader forgets the last request. */
  isReminderDue(replica: WatchedReplica): boolean {
    return this.arePresent(replica) && performance.now() - this.#requestedAtMs >= READERS_MS / 2;
  }

  arePresent({ store }: WatchedReplica): boolean {
    // `onChanges` is set only while a client is watching.
    if (store !== null && store.onChanges !== null) return true;
    return performance.now() - this.#readAtMs < READERS_MS;
  }
}
