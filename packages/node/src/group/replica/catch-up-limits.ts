import { tunable } from "@raftkv/base";

/** How a member that is behind divides its time between fetching the log and applying it (R42). */
export const CATCH_UP_LIMITS = {
  /** A member that keeps up may be this far behind for a moment, since the leader sends as much without an answer. */
  backlogBytesMin: tunable(8 * 1024 * 1024, [256, 4_096]),
  /** The most bytes in one batch, about 20 ms of work for small entries (C5). A larger entry is applied alone. */
  batchBytesMax: tunable(512 * 1024, [1, 512]),
  /** An append takes several turns of the event loop, so the batches between them are short during the fetching. */
  fetchingBatchBytesMax: tunable(64 * 1024, [1, 512]),
  /** These two estimate what the fetching costs the leader and this member, so a slow link leaves time for applying. */
  entryMs: 0.006,
  bytesPerMs: 100_000,
  /** The applier waits this far ahead, which bridges the leader's pauses. */
  aheadMsMax: 100,
  /** After this much of one backlog the applier waits no more, so that the unapplied log stays bounded. */
  msMax: 5_000,
};

export type CatchUpLimits = Readonly<typeof CATCH_UP_LIMITS>;
