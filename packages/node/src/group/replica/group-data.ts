import type { GroupSnapshots } from "../snapshot/group-snapshots.js";
import type { HashChecks } from "./hash-checks.js";
import type { Replica } from "./replica.js";

/** The parts of a group that a data member has and a witness does not. */
export class GroupData {
  readonly replica: Replica;
  readonly snapshots: GroupSnapshots;
  readonly hashChecks: HashChecks;

  constructor(parts: Pick<GroupData, "replica" | "snapshots" | "hashChecks">) {
    this.replica = parts.replica;
    this.snapshots = parts.snapshots;
    this.hashChecks = parts.hashChecks;
  }

  /** The log format according to the applied entries, or 0 while the store is damaged. */
  get logFormat(): number {
    return this.replica.damage === null ? this.replica.machine.settings.logFormat : 0;
  }

  tick(nowMs: number): void {
    this.snapshots.tick(nowMs);
    this.hashChecks.tick(nowMs);
  }

  async stop(): Promise<void> {
    this.hashChecks.stop();
    await this.snapshots.stop();
  }
}
