/** A member sends this report to the others, so that a leader can choose its successor (R36). */
export interface FitnessReport {
  /** The member's `--leader-priority`. */
  readonly priority: number;
  /** Whether the member could serve as the leader right now. */
  readonly isFit: boolean;
  readonly isStopping: boolean;
  /** Whether one of its disks has hung within the last minute. */
  readonly hasHungLately?: boolean;
  /** The voters that the member reaches, including itself. */
  readonly reachedVoters?: number;
  /** The time of the quickest among its log's latest syncs. */
  readonly syncMs?: number;
  /** The member could continue a backup that ends at this index or later. It is NaN if the member has no backup. */
  readonly shipsFromIndex?: number;
}
