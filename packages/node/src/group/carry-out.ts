import { simulator } from "@raftkv/base";
import type { Ready } from "raft-ts";
import { rejected } from "../base/refusals.js";
import type { Logger } from "../log-lines/logger.js";
import type { GroupParts } from "./group-parts.js";
import type { LogProposal } from "./writes/log-proposal.js";

/**
 * Carries out a Ready from the Raft core. The order matters: entries are handed to the log before anything reads them.
 * Nothing here waits for the disk. A message that promises durability is not in `sendNow` but in `write.thenSend`,
 * which `Group` sends once the write is synced (R1).
 */
export function carryOut(ready: Ready<LogProposal>, parts: GroupParts, logger: Logger): void {
  // `duties` is the leader's background work, and keeps the log time with which entries are stamped (F5).
  const { applier, entryBodies, data, duties, leadership, logWrites, members } = parts;
  const { outgoing, raft, pendingReads, snapshotTasks, pendingWrites } = parts;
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
    entryBodies.encode(appended, duties.stampMs());
    pendingWrites.add(appended);
  }
  simulator?.mark(
    "a snapshot replaces a follower's log",
    ready.snapshots.some((task) => task.kind === "install" && task.withData),
  );
  simulator?.mark(
    "a snapshot without data replaces a witness's log",
    ready.snapshots.some((task) => task.kind === "install" && !task.withData),
  );
  // The write may remove entries that are being applied, so `prepare` first suspends the applier if a snapshot is to be
  // installed. The tasks start after the write, because an installation must wait until that write is durable (S10).
  const startSnapshotTasks = snapshotTasks.prepare(ready.snapshots);
  if (ready.write !== null) logWrites.write(ready.write);
  startSnapshotTasks(logWrites.lastSeq);
  simulator?.mark(
    "a witness leads and hands over",
    data === null && ready.sendNow.some(({ kind }) => kind === "timeoutNow"),
  );
  outgoing.send(ready.sendNow);
  // The core's InstallSnapshot only announces a snapshot. The data is streamed separately, and a witness has none.
  data?.snapshots.announced(ready.sendNow);
  if (ready.apply !== null) applier.add(ready.apply);
  for (const grant of ready.reads) pendingReads.granted(grant, applier.appliedIndex);
  for (const rejection of ready.rejected) {
    if (rejection.kind === "read") pendingReads.rejected(rejection.readId);
    else rejection.proposal.refused(rejected(rejection.reason, leadership.leader));
  }
  // `rejected` holds proposals and reads, whereas `refused` holds commands, such as a membership change or a transfer.
  for (const refusal of ready.refused) {
    const { command, reason } = refusal;
    if (!members.refused(refusal))
      logger.info({ command, reason }, `${command} was not carried out: ${reason}`);
  }
}
