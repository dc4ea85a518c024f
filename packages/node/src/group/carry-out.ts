import type { Ready } from "raft-ts";
import { rejected } from "../base/refusals.js";
import type { Logger } from "../log-lines/logger.js";
import type { GroupParts } from "./group-parts.js";
import type { LogProposal } from "./writes/log-proposal.js";

/**
 * Carries out a Ready from the Raft core. The order matters: entries are handed to the log before anything reads them,
 * and a message that promises durability waits for the disk (R1).
 */
export function carryOut(ready: Ready<LogProposal>, parts: GroupParts, logger: Logger): void {
  const { applier, bodies, data, duties, leadership, logWrites, members } = parts;
  const { outgoing, raft, reads, snapshotTasks, writes } = parts;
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
  const carryOutTasks = snapshotTasks.prepare(ready.snapshots);
  if (ready.write !== null) logWrites.write(ready.write);
  carryOutTasks(logWrites.lastSeq);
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
