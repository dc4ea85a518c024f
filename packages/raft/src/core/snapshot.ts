// Both sides of InstallSnapshot. The core handles only a snapshot's *base*: its last index, term and configuration. The
// core's caller, the shell, transfers the data.
import { advanceCommit } from "./commit-index.js";
import { invariant } from "./invariant.js";
import type { InstallSnapshot } from "./messages.js";
import type { Progress } from "./progress.js";
import { isWitness, lacksData } from "./state.js";
import type { RaftState } from "./state.js";
import { logIndex, term } from "./types.js";
import type { LogBase, LogIndex, ServerId, Term } from "./types.js";

/**
 * Sends a snapshot to a member that needs compacted entries (§5.3), but only if the member was heard from recently. If
 * this leader is a witness or its store is damaged, it has no data to send. A member that needs data must then wait for
 * the next leader (R24, R26).
 */
export function sendSnapshot(state: RaftState, peer: ServerId, progress: Progress): void {
  const { log, options } = state;
  const withData = !isWitness(state, peer);
  if (withData && lacksData(state)) return;
  if (state.ticks - progress.heardTick >= options.electionTimeoutTicks) return;
  progress.becomeSnapshot(log.base.index);
  state.outbox.send({
    kind: "installSnapshot",
    from: options.id,
    to: peer,
    term: state.currentTerm,
    base: log.base,
    withData,
  });
}

/** Handles the end of a snapshot transfer. A failed one is retried after the next heartbeat response. */
export function handleSnapshotReported(state: RaftState, peer: ServerId, ok: boolean): void {
  const progress = state.progress.get(peer);
  if (state.role === "leader" && progress?.state === "snapshot") progress.snapshotDone(ok);
}

export function handleInstallSnapshot(state: RaftState, message: InstallSnapshot): void {
  const { base, from } = message;
  if (logCovers(state, base)) {
    commitFromOwnLog(state, base, from);
    return;
  }
  if (!message.withData) {
    install(state, base, from, { withData: false });
    return;
  }
  const incoming = state.incomingSnapshot;
  // An announcement is ignored while this leader's snapshot with at least the same base is already arriving.
  if (
    incoming !== null &&
    incoming.from === from &&
    incoming.term === state.currentTerm &&
    incoming.base.index >= base.index
  )
    return;
  state.incomingSnapshot = { from, term: state.currentTerm, base };
  state.outbox.snapshots.push({ kind: "receive", from, term: state.currentTerm, base });
}

/** Installs a fully received snapshot, unless it comes from another leader or an earlier term (R23). */
export function handleSnapshotReceived(
  state: RaftState,
  from: ServerId,
  sentTerm: Term,
  base: LogBase,
): void {
  const incoming = state.incomingSnapshot;
  if (incoming === null || !expectsSnapshot(state, from, sentTerm) || base.index < incoming.base.index) {
    state.outbox.snapshots.push({ kind: "discard" });
    // `discard` also cancels any other snapshot that is being received, so the `receive` task is issued again.
    if (incoming !== null) state.outbox.snapshots.push({ kind: "receive", ...incoming });
    return;
  }
  state.incomingSnapshot = null;
  if (logCovers(state, base)) {
    state.outbox.snapshots.push({ kind: "discard" });
    commitFromOwnLog(state, base, from);
    return;
  }
  install(state, base, from, { withData: true });
}

/** Whether chunks that `from` sends in `sentTerm` belong to the expected snapshot (R23). */
export function expectsSnapshot(state: RaftState, from: ServerId, sentTerm: Term): boolean {
  const incoming = state.incomingSnapshot;
  return (
    incoming !== null &&
    incoming.from === from &&
    incoming.term === sentTerm &&
    sentTerm === state.currentTerm
  );
}

/** Drops the entries up to `index`, after the shell has persisted the new base (§5.1). */
export function handleCompacted(state: RaftState, index: LogIndex): void {
  // A snapshot installed in the meantime may have moved the base further.
  if (index <= state.log.base.index) return;
  invariant(index <= state.appliedIndex, "only what is applied is compacted (S4)");
  invariant(index <= state.outbox.durableIndex, "only what is durable is compacted");
  state.log.compact(index);
}

/** Whether the log already contains the snapshot's entries. If so, only the commit index needs to advance (R23). */
function logCovers(state: RaftState, base: LogBase): boolean {
  return base.index <= state.commitIndex || state.log.termAt(base.index) === base.term;
}

function commitFromOwnLog(state: RaftState, base: LogBase, leader: ServerId): void {
  advanceCommit(state, base.index);
  acknowledge(state, leader, state.commitIndex);
}

/** Replaces the log, which conflicts with the snapshot or ends before it (R23). */
function install(
  state: RaftState,
  base: LogBase,
  leader: ServerId,
  { withData }: { readonly withData: boolean },
): void {
  const { log, outbox } = state;
  invariant(base.index > state.commitIndex, "a snapshot never takes back what is committed");
  log.reset(base);
  outbox.replaced(base);
  outbox.snapshots.push({ kind: "install", base, withData });
  state.incomingSnapshot = null;
  state.commitIndex = base.index;
  state.appliedIndex = base.index;
  state.applyFrom = logIndex(base.index + 1);
  acknowledge(state, leader, base.index);
}

function acknowledge(state: RaftState, leader: ServerId, matchIndex: LogIndex): void {
  state.outbox.sendAfterSync({
    kind: "appendResponse",
    from: state.options.id,
    to: leader,
    term: state.currentTerm,
    success: true,
    prevLogIndex: matchIndex,
    matchIndex,
    hintIndex: logIndex(0),
    hintTerm: term(0),
  });
}
