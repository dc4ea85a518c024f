/** A member sends this report to the others, so that a leader can choose its successor (R36). */
export interface Standing {
  /** The member's `--leader-priority`. */
  readonly priority: number;
  /** Whether the member could serve as the leader right now. */
  readonly isFit: boolean;
  readonly isStopping: boolean;
  /** Whether one of its disks has hung within the last minute. A member before 0.8.0 never says so. */
  readonly hasHungLately?: boolean;
  /** A member before 0.7.0 leaves this and the following fields out. The member counts itself. */
  readonly reachedVoters?: number;
  /** The time of the quickest among its log's latest syncs. */
  readonly syncMs?: number;
  /** The member could continue a backup that ends at this index or later. It is NaN if the member has no backup. */
  readonly shipsFromIndex?: number;
}

/**
 * A report travels in two pings. The short one has the priority and the flags. The long one repeats them, and adds
 * the other fields in 1, 2 and 8 bytes. Each release ignores the pings whose length it does not know.
 */
const PING_BYTES = { short: 2, long: 13 };
const FIT = 1;
const STOPPING = 2;
const HUNG_LATELY = 4;

export function encodeStandingPings(standing: Standing): Buffer[] {
  const { isFit, isStopping, priority, reachedVoters = 0, shipsFromIndex = NaN, syncMs = 0 } = standing;
  const bytes = Buffer.alloc(PING_BYTES.long);
  const flags = (isFit ? FIT : 0) | (isStopping ? STOPPING : 0) | (standing.hasHungLately ? HUNG_LATELY : 0);
  bytes.set([priority, flags, reachedVoters]);
  bytes.writeUInt16BE(Math.min(Math.round(syncMs), 0xffff), 3);
  bytes.writeDoubleBE(shipsFromIndex, 5);
  // The long one goes first, so that nobody takes the member for an older one in between.
  return [bytes, bytes.subarray(0, PING_BYTES.short)];
}

/** Returns the fields that the ping carries, or null if it is no such report. */
export function decodeStandingPing(bytes: Buffer): Standing | null {
  if (bytes.length !== PING_BYTES.short && bytes.length !== PING_BYTES.long) return null;
  const flags = bytes.readUInt8(1);
  const short = {
    priority: bytes.readUInt8(0),
    isFit: (flags & FIT) !== 0,
    isStopping: (flags & STOPPING) !== 0,
    hasHungLately: (flags & HUNG_LATELY) !== 0,
  };
  if (bytes.length === PING_BYTES.short) return short;
  const reachedVoters = bytes.readUInt8(2);
  const syncMs = bytes.readUInt16BE(3);
  return { ...short, reachedVoters, syncMs, shipsFromIndex: bytes.readDoubleBE(5) };
}
