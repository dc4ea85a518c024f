import { logIndex, term } from "../core/types.js";
import type { GroupId, HardState, LogBase, LogIndex } from "../core/types.js";
import { Positions } from "./positions.js";
import type { RecordLocation } from "./positions.js";
import { encodeBase, encodeHardState } from "./record.js";

/** The number of records per group at the start of a segment. */
export const CONTROL_RECORDS = 2;

const NO_STATE: HardState = { currentTerm: term(0), votedFor: null };
const NO_BASE: LogBase = {
  index: logIndex(0),
  term: term(0),
  configuration: { voters: [], outgoing: [], learners: [], witnesses: [], autoLeave: false },
};

/**
 * One group's state on disk, excluding queued appends. Recovery replays every batch into this object, and the appender
 * then keeps updating it. Recovery and normal operation thus share the same state transitions.
 *
 * The log is the entries after the *base* (the last compacted entry), up to `lastIndex`. A new segment repeats the
 * base record, which also states the last index at that time. If the older segments are deleted, recovery begins at
 * that record without having seen its entries. `firstIndex` then lies above `base.index + 1`, until a later base record
 * shows that those entries were compacted. If none does, recovery reports a missing segment.
 */
export class WrittenGroup {
  readonly group: GroupId;
  readonly positions = new Positions();
  #hardState = NO_STATE;
  #base = NO_BASE;
  #lastIndex = logIndex(0);
  /** The first index in the remaining segments. Earlier entries were in deleted segments. */
  #firstIndex = logIndex(1);
  /** Whether a base or entry record has established the group's last index. */
  #hasLastIndex = false;

  constructor(group: GroupId) {
    this.group = group;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  get base(): LogBase {
    return this.#base;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get firstIndex(): LogIndex {
    return this.#firstIndex;
  }

  /** The oldest segment that the entries above the base may need, or null if there are no such entries. */
  get firstSegment(): number | null {
    return this.positions.firstSegment;
  }

  setHardState(hardState: HardState): void {
    this.#hardState = hardState;
  }

  /**
   * Sets the base and the log's last index. Returns false if the log should have entries up to `lastIndex` but they
   * were never added. The group's first record is exempt, because those entries may have been in deleted files (W10).
   */
  setBase(base: LogBase, lastIndex: LogIndex): boolean {
    const keepsEntries = lastIndex > base.index;
    const isFirstRecord = !this.#hasLastIndex;
    if (isFirstRecord) this.#firstIndex = logIndex(lastIndex + 1);
    else if (keepsEntries && lastIndex > this.#lastIndex) return false;
    this.#hasLastIndex = true;
    if (keepsEntries) {
      this.positions.dropThrough(base.index);
      this.positions.truncate(logIndex(lastIndex + 1));
      this.#firstIndex = logIndex(Math.max(this.#firstIndex, base.index + 1));
    } else {
      this.positions.clear();
      this.#firstIndex = logIndex(base.index + 1);
    }
    this.#base = base;
    this.#lastIndex = lastIndex;
    return true;
  }

  /** Adds the entries [first, last], written at `location`. Returns false if they do not continue the log. */
  addEntries(first: LogIndex, last: LogIndex, location: RecordLocation): boolean {
    if (first > this.#lastIndex + 1 || first <= this.#base.index) return false;
    this.#hasLastIndex = true;
    this.positions.note(first, this.#lastIndex, location);
    this.#firstIndex = logIndex(Math.min(this.#firstIndex, first));
    this.#lastIndex = last;
    return true;
  }

  /** Returns the records that start each new segment, so that older segments can be deleted (W10). */
  controlRecords(): Buffer[] {
    return [
      encodeHardState(this.group, this.#hardState),
      encodeBase(this.group, this.#base, this.#lastIndex),
    ];
  }
}
