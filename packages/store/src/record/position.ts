/** The progress of a store. Replicas that have applied the same log entries have the same position. */
export interface Position {
  /** The index of the last applied log entry, or 0. */
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** The compaction floor, which is the oldest readable revision (S8). It is 0 before the first compaction. */
  readonly floor: number;
  /** The number of live keys at `revision`. */
  readonly keys: number;
}

export const EMPTY_POSITION: Position = { index: 0, term: 0, revision: 0, floor: 0, keys: 0 };
