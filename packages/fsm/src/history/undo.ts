// Decides how an undo restores keys from the store's own history (F14, F15). A `KeyChange` names the change to take
// back (`revision`), or a run of changes from `revision` to `last`. The key is to get its version from before
// `revision`.
import type { KeyChange, Undo, UndoVerdict } from "@raftkv/protocol/model";
import type { Past, Version } from "@raftkv/store";
import { compareBytes, singleKey } from "@raftkv/base";
import { refused } from "../command/result.js";
import type { Refused } from "../command/result.js";
import { wrongRoute } from "../state/catalog-change.js";
import { dueTimeOf, isDueMark } from "../state/lease-numbers.js";
import type { MachineState } from "../state/machine-state.js";
import { hasChunkShape } from "../stream/chunk.js";
import { isOfExpiry } from "./stamps.js";

/** One undo restores values of at most this size, unless it has only one key. */
const UNDO_BYTES_MAX = 4 * 1024 * 1024;
/** An undo may read more than it restores, because keys may have been given large values since its dry run. */
const READ_BYTES_MAX = 16 * UNDO_BYTES_MAX;

export interface Judged {
  readonly key: Uint8Array;
  readonly verdict: UndoVerdict;
  /** The size of the values that were read. */
  readonly bytes: number;
  /** The undo writes this if the verdict is "restore". It is null for a key that the revision created. */
  readonly wanted: { readonly value: Uint8Array; readonly lease: number } | null;
}

/** Decides what an undo does with one key. It reads only what is the same on every replica (F1). */
export function judge(change: KeyChange, past: Past, state: MachineState, logTimeMs: number): Judged {
  const { key, revision, last: expectedRevision = revision } = change;
  let bytes = 0;
  const valueOf = (version: Version): Uint8Array => {
    const value = past.valueOf(version);
    bytes += value.length;
    return value;
  };
  const withoutWrite = (verdict: UndoVerdict): Judged => ({ key, verdict, bytes, wanted: null });
  if (revision <= past.floor) return withoutWrite("compacted");
  // The key's newest change has `expectedRevision`, unless the key has changed again.
  const newest = past.lastChange(key, past.revision);
  if (newest === null || newest.modRevision < revision) return withoutWrite("changed");

  const currentVersion = unlessDeleted(newest);
  const priorVersion = unlessDeleted(past.back(newest, revision - 1));
  const wanted = priorVersion === null ? null : { value: valueOf(priorVersion), lease: priorVersion.lease };
  const isDone =
    currentVersion === null
      ? wanted === null
      : currentVersion.lease === wanted?.lease && compareBytes(valueOf(currentVersion), wanted.value) === 0;
  if (isDone) return withoutWrite("done");

  // A later change blocks the undo, unless it is an expiry that directly follows a run. Such a key may have expired
  // since the dry run that chose the run (F17).
  const hasExpired = newest.previous === change.last && isOfExpiry(past.stampOf(newest));
  if (newest.modRevision !== expectedRevision && !hasExpired) return withoutWrite("changed");
  if (hasChunkShape(key) || state.streams.ownerOf(key) !== null) return withoutWrite("stream");
  if (isLeased(currentVersion) || isLeased(priorVersion)) return withoutWrite("lease");
  // Keys expire by log time plus `skippedMs`, the time for which log time stood still (F11).
  const dueMs = dueTimeOf(priorVersion?.lease ?? 0);
  const isPriorExpired = dueMs !== null && dueMs <= logTimeMs + state.calendar.skippedMs;
  if (isPriorExpired) {
    // Without the run of changes the key would have expired, so an absent key is already in the wanted state.
    const isRun = change.last !== undefined;
    return withoutWrite(isRun && currentVersion === null ? "done" : "expired");
  }
  return { key, verdict: "restore", bytes, wanted };
}

function unlessDeleted(version: Version | null): Version | null {
  return version?.version === 0 ? null : version;
}

/** A key with a TTL has no lease, although its `lease` field is set: it holds the expiry time, as a "due mark". */
function isLeased(version: Version | null): boolean {
  return version !== null && version.lease !== 0 && !isDueMark(version.lease);
}

/** Reads what an undo needs. No entry may be applied in the meantime. */
export async function loadUndo(
  { changes }: Undo,
  past: Past,
  state: MachineState,
  logTimeMs: number,
): Promise<readonly Judged[] | Refused> {
  const judgements: Judged[] = [];
  let restoredBytes = 0;
  let readBytes = 0;
  for (const change of changes) {
    const routeRefusal = wrongRoute(state.catalog, state.groupId, singleKey(change.key));
    if (routeRefusal !== null) return routeRefusal;
    const judgement = judge(change, past, state, logTimeMs);
    restoredBytes += judgement.wanted?.value.length ?? 0;
    readBytes += judgement.bytes;
    const isTooLarge = restoredBytes > UNDO_BYTES_MAX || readBytes > READ_BYTES_MAX;
    if (isTooLarge && changes.length > 1) return refused("TOO_LARGE", { undoBytesMax: UNDO_BYTES_MAX });
    // Without the run of changes the key would have expired. Restoring its null `wanted` deletes it.
    const mustDelete = judgement.verdict === "expired" && change.last !== undefined;
    judgements.push(mustDelete ? { ...judgement, verdict: "restore" } : judgement);
    await past.pause(true);
  }
  return judgements;
}
