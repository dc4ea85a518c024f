/**
 * The levels of free disk space. Each names the kind of writes that still fit, and includes the lower levels (W12). The
 * numbers are sent to other members.
 */
export const SPACE = {
  none: 0,
  /** The last reserve, which is for compactions, sessions and renewals. */
  upkeep: 1,
  /** A deletion is stored as history, so it takes space until it is compacted. */
  deletes: 2,
  writes: 3,
} as const;
export type SpaceLevel = (typeof SPACE)[keyof typeof SPACE];

/** A member sends this report on its disk to the others. */
export interface SpaceReport {
  readonly level: SpaceLevel;
  /** The free bytes beyond those that writes need. It is negative on a full disk. */
  readonly headroomBytes: number;
  /** The size of the store. It is measured only while some member may lack space, and is NaN otherwise. */
  readonly storeBytes: number;
}
