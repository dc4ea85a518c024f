import type { TxnAppend, Undo } from "@raftkv/protocol/model";
import type { DeleteCommand } from "../command/command.js";
import { expire, routeOf } from "./evaluate.js";
import { invariant } from "@raftkv/store";
import type { MutationBatch } from "@raftkv/store";
import { deletionTooLarge } from "./loading.js";
import type { Loaded, LoadedCommand } from "./loading.js";
import { UNDO_TRACE_FORMAT } from "../command/log-format.js";
import { withTrace } from "../history/stamps.js";
import type { CommandResult, Refused } from "../command/result.js";
import { StagedAppends } from "../stream/append.js";
import { streamRange } from "../stream/chunk.js";
import { refuseStreamKeys } from "../stream/reserved-keys.js";
import type { Decision, DecisionContext } from "./context.js";
import { decideTxn } from "./txn.js";

/** `loaded` holds what was read from the store for this command beforehand. */
export function decide(command: LoadedCommand, context: DecisionContext, loaded: Loaded): Decision {
  const { batch, logTimeMs, renewedMs, state } = context;
  switch (command.kind) {
    case "delete":
      return decideDelete(command, context, loaded);
    case "txn":
      return decideTxn(command, context, loaded);
    case "append":
      return decideAppend(command, context, loaded);
    case "streamChange":
    case "streamUpkeep": {
      const plan = loaded.streamPlan;
      invariant(plan !== null, "the change of a stream is planned before it is decided");
      return { changes: deletions(batch, plan.keys), conclude: () => plan.conclude(batch.revision) };
    }
    case "undo":
      return decideUndo(command, context, loaded.undo);
    case "quotaChange": {
      const { change } = command;
      const { sharing } = state;
      const conclude = (): CommandResult =>
        change.scope === "user"
          ? sharing.changeUserQuota(change)
          : sharing.prefixes.change(change, loaded.prefixCount);
      return { changes: [].values(), conclude };
    }
    case "leaseRevoke": {
      const keys = keysOf([command.lease], loaded);
      const conclude = (): CommandResult => {
        state.endLease(command.lease, batch.revision);
        return { kind: "leaseRevoke", revision: batch.revision, deleted: keys.length };
      };
      return { changes: deletions(batch, keys), conclude };
    }
    case "clock": {
      // One clock entry deletes a limited number of keys, so it may not have loaded all overdue leases. Only the loaded
      // leases expire now, and the next clock entry handles the rest (F5).
      const leases = [...loaded.leases.keys()].filter((id) => state.leases.isDue(id, logTimeMs, renewedMs));
      const keys = keysOf(leases, loaded);
      return { changes: deletions(batch, keys), conclude: () => expire(leases, keys.length, context) };
    }
  }
}

/** `routeOf` returns a refusal if another Raft group owns part of the range, and otherwise null. */
function decideDelete(command: DeleteCommand, { batch, state }: DecisionContext, loaded: Loaded): Decision {
  const selection = loaded.keys.get(command);
  invariant(selection !== undefined, "a range's keys are loaded before they are deleted");
  const refusal = routeOf(command.range, state) ?? deletionTooLarge(command, selection, state);
  if (refusal !== null) return { changes: [].values(), conclude: () => refusal };
  const { entries } = selection;
  const previous = command.wantPrevious ? entries.toArray() : [];
  let streamKeyRefusal: Refused | null = null;
  function* changes(): Generator<void, void, void> {
    streamKeyRefusal = yield* refuseStreamKeys(entries.keys(), state);
    if (streamKeyRefusal === null) yield* deletions(batch, entries.keys());
  }
  return {
    changes: changes(),
    conclude: () =>
      streamKeyRefusal ?? { kind: "delete", revision: batch.revision, deleted: entries.length, previous },
  };
}

/** Handles an append that needed a store lookup first: one that creates its stream, or that ran `lookAhead`. */
function decideAppend(append: TxnAppend, { batch, state }: DecisionContext, loaded: Loaded): Decision {
  const conclude = (): CommandResult => {
    const appends = new StagedAppends(state);
    const staged =
      routeOf(streamRange(append.name), state) ?? appends.stage(append, loaded.occupied.has(append));
    if ("kind" in staged) return staged;
    const overQuota = state.sharing.prefixes.refusePut(staged.put.key, staged.put.value, batch);
    if (overQuota !== null) return overQuota;
    appends.commit();
    return { kind: "append", revision: batch.put(staged.put.key, staged.put.value), ...staged.appended };
  };
  return { changes: [].values(), conclude };
}

/**
 * `judgements` is a refusal, or has a verdict for each key. `vacated` caches the ranges of deleted streams that hold no
 * ordinary keys, and `writing` makes it forget the range in which a restored key lies.
 */
function decideUndo(
  { changes: asked, isPartial }: Undo,
  { batch, state }: DecisionContext,
  judgements: Loaded["undo"],
): Decision {
  if ("kind" in judgements) return { changes: [].values(), conclude: () => judgements };
  const verdicts = judgements.map(({ verdict }) => verdict);
  const goesAhead = isPartial || verdicts.every((verdict) => verdict === "restore" || verdict === "done");
  const restorations = goesAhead ? judgements : [];
  const tracedStamp = state.settings.logFormat >= UNDO_TRACE_FORMAT ? batch.stamp : null;
  let overQuota: Refused | null = null;
  function* changes(): Generator<void, void, void> {
    const writes = restorations
      .filter(({ verdict }) => verdict === "restore")
      .map(({ key, wanted }) => [key, wanted?.value ?? null] as const);
    overQuota = yield* state.sharing.prefixes.refuseWrites(writes, batch);
    if (overQuota !== null) return;
    for (const [at, { key, verdict, wanted }] of restorations.entries()) {
      if (verdict !== "restore") continue;
      if (tracedStamp !== null) batch.stamp = withTrace(tracedStamp, asked[at]?.revision ?? 0);
      state.streams.vacated.writing(key);
      if (wanted === null) batch.delete(key);
      else batch.put(key, wanted.value, wanted.lease);
      yield;
    }
  }
  return {
    changes: changes(),
    conclude: () => overQuota ?? { kind: "undo", revision: batch.revision, verdicts },
  };
}

function keysOf(leases: readonly number[], loaded: Loaded): Uint8Array[] {
  return leases.flatMap((lease) => (loaded.leases.get(lease) ?? []).map(({ key }) => key));
}

function* deletions(batch: MutationBatch, keys: Iterable<Uint8Array>): Generator<void, void, void> {
  for (const key of keys) {
    batch.delete(key);
    yield;
  }
}
