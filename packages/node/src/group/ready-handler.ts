import type { RaftEvent, Ready, StorageWrite } from "raft-ts";
import type { Applies } from "./replica/applier.js";
import type { ArrivingWrites } from "./writes/arriving-writes.js";
import type { GroupOptions } from "./group-options.js";
import type { LeaderDuties } from "./leader-duties.js";
import type { Leadership } from "./leadership.js";
import type { LogProposal } from "./writes/log-proposal.js";
import { LogWrites } from "./writes/log-writes.js";
import type { Members } from "./members/members.js";
import type { PendingReads } from "./pending-reads.js";
import type { PendingWrites } from "./writes/pending-writes.js";
import { rejected } from "./writes/refusals.js";
import { SnapshotTasks } from "./replica/snapshot-tasks.js";

/** Parts of the group that a Ready has work for. */
export interface ReadyHandlerParts {
  readonly leadership: Leadership;
  readonly duties: LeaderDuties;
  readonly members: Members;
  readonly arriving: ArrivingWrites;
  readonly writes: PendingWrites;
  readonly reads: PendingReads;
  readonly applier: Applies;
  readonly isStopped: () => boolean;
  /** Tells the core what has become of its work. */
  readonly step: (event: RaftEvent<LogProposal>) => void;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Carries out what the core wants done: one Ready after the other, each in one turn. It is apart from the event loop, which
 * decides when there is a Ready, because the order in here is a rule of its own: the log comes before all who read it, and
 * what promises that something is on disk leaves once it is (R1).
 */
export class ReadyHandler {
  readonly logWrites: LogWrites;
  readonly #options: GroupOptions;
  readonly #parts: ReadyHandlerParts;
  readonly #snapshotTasks: SnapshotTasks;

  constructor(options: GroupOptions, parts: ReadyHandlerParts) {
    this.#options = options;
    this.#parts = parts;
    const { bodies, data, id: group, log } = options;
    const { applier, arriving, isStopped, onFailed, reads, writes } = parts;
    this.logWrites = new LogWrites({
      group,
      log,
      bodies,
      arriving,
      onPersisted: (write) => this.#persisted(write),
      onFailed,
    });
    this.#snapshotTasks = new SnapshotTasks({
      log,
      applier,
      snapshots: data?.snapshots ?? null,
      isStopped,
      onInstalled: (index) => {
        writes.covered(index);
        reads.applied(index);
        options.onApplied();
      },
      onFailed,
    });
  }

  carryOut(ready: Ready<LogProposal>): void {
    const { bodies, data, logger, outgoing, raft } = this.#options;
    const { applier, duties, leadership, members, reads, writes } = this.#parts;
    if (ready.softState !== null) {
      leadership.changed(ready.softState);
      if (!raft.isLeader) {
        data?.snapshots.notLeading();
        duties.ended();
      }
    }
    for (const appended of ready.appended) {
      if (appended.kind === "configuration") members.appended(appended.firstIndex, appended.term);
      if (appended.kind === "noop") duties.began(appended.firstIndex, appended.term);
      bodies.encode(appended, duties.stampMs());
      writes.add(appended);
    }
    const carryOutTasks = this.#snapshotTasks.prepare(ready.snapshots);
    // The log first: it makes the entries visible to those who send and apply them.
    if (ready.write !== null) this.logWrites.write(ready.write);
    carryOutTasks(this.logWrites.lastSeq);
    outgoing.send(ready.sendNow);
    data?.snapshots.announced(ready.sendNow);
    if (ready.apply !== null) applier.add(ready.apply);
    for (const grant of ready.reads) reads.granted(grant, applier.appliedIndex);
    for (const rejection of ready.rejected) {
      if (rejection.kind === "read") reads.rejected(rejection.readId);
      else rejection.proposal.refused(rejected(rejection.reason, leadership.leader));
    }
    for (const refusal of ready.refused) {
      const { command, reason } = refusal;
      if (!members.refused(refusal))
        logger.info({ command, reason }, `${command} was not carried out: ${reason}`);
    }
  }

  #persisted(write: StorageWrite): void {
    if (this.#parts.isStopped()) return;
    this.#options.outgoing.send(write.thenSend);
    this.#parts.step({ kind: "persisted", writeSeq: write.writeSeq });
  }
}
