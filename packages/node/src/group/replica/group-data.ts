import type { GroupSnapshots } from "../../snapshot/group-snapshots.js";
import type { HashChecks } from "./hash-checks.js";
import type { HistoryRetention } from "./history-retention.js";
import type { Replica } from "./replica.js";

/** What a member with data has beside its log. */
export class GroupData {
  readonly replica: Replica;
  readonly snapshots: GroupSnapshots;
  readonly hashChecks: HashChecks;
  readonly retention: HistoryRetention;

  constructor(parts: {
    readonly replica: Replica;
    readonly snapshots: GroupSnapshots;
    readonly hashChecks: HashChecks;
    readonly retention: HistoryRetention;
  }) {
    this.replica = parts.replica;
    this.snapshots = parts.snapshots;
    this.hashChecks = parts.hashChecks;
    this.retention = parts.retention;
  }

  /** In force, as far as it is applied here; 0 while the store is damaged. */
  get logFormat(): number {
    return this.replica.damage === null ? this.replica.machine.settings.logFormat : 0;
  }

  tick(nowMs: number): void {
    this.snapshots.tick(nowMs);
    this.hashChecks.tick(nowMs);
    this.retention.tick(nowMs);
  }

  /** What was taken in and is not whole goes; nothing is compared any more. */
  async stop(): Promise<void> {
    this.hashChecks.stop();
    await this.snapshots.stop();
  }
}
