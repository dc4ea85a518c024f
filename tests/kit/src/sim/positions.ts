// Every simulated node checks the relations among its log positions after each turn of its group:
//
//   compacted ≤ checkpointed ≤ stored ≤ committed ≤ last
//               checkpointed ≤ synced ≤ last
//   applied, backedUp, sending ≤ stored
//
// Two orders are absent on purpose. `committed` and `stored` may pass `synced`, because the others can form a majority.
// `compacted` may pass `backedUp` and `sending`, because the log that is kept for those has limits (B4, R35).
import type { Patch } from "./bundle.js";

export interface Positions {
  /** The log begins after this index. */
  readonly compacted: number;
  /** The applier has reported the results up to this index. */
  readonly applied: number;
  readonly committed: number;
  readonly synced: number;
  readonly last: number;
  /** This node has last shipped the log up to this index, which is null if it has found no place to begin. */
  readonly backedUp: number | null;
  /** A leader has announced, or is sending, snapshots of these indexes. */
  readonly sending: readonly number[];
  /** This is null on a witness, and while the store is damaged or a snapshot is about to replace it. */
  readonly store: {
    readonly checkpointed: number;
    /** The store has the entries up to this index. It is ahead of `applied` in the middle of a batch. */
    readonly stored: number;
  } | null;
}

/** Returns the first relation that does not hold, or null. `before` is from the same process's previous turn. */
export function brokenRelation(now: Positions, before: Positions): string | null {
  const { applied, backedUp, committed, compacted, last, sending, store, synced } = now;
  if (!ordered(committed, last)) return "committed entries are in the log";
  if (!ordered(synced, last)) return "synced entries are in the log";
  if (!ordered(compacted, committed)) return "only committed entries are compacted";
  if (!ordered(applied, committed)) return "only committed entries are applied";
  if (!ordered(before.compacted, compacted)) return "the log's base never goes back";
  if (!ordered(before.applied, applied)) return "the applied index never goes back";
  if (!ordered(before.committed, committed)) return "the commit index never goes back";
  if (store === null) return null;
  const { checkpointed, stored } = store;
  if (!ordered(compacted, checkpointed)) return "the log is not compacted past the checkpoint (S4)";
  if (!ordered(checkpointed, synced)) return "a checkpoint is not ahead of the synced log (S2)";
  if (!ordered(checkpointed, stored)) return "a checkpoint is not ahead of its store";
  if (!ordered(before.store?.checkpointed ?? 0, checkpointed)) return "the checkpoint never goes back";
  if (!ordered(applied, stored)) return "applied entries are in the store";
  if (!ordered(stored, committed)) return "the store holds only committed entries";
  if (backedUp !== null && !ordered(backedUp, stored)) return "only applied entries are backed up (B1)";
  if (!sending.every((index) => ordered(index, stored))) return "a snapshot holds only applied entries (S10)";
  return null;
}

/** The compiler does not see the patches below. A position that a renaming has made undefined fails this comparison. */
function ordered(lower: number, higher: number): boolean {
  return lower <= higher;
}

function after(file: string, original: string, added: string): Patch {
  return { file: `packages/node/src/${file}`, original, replacement: `${original} ${added}` };
}

/** The check is patched in, so that a real node neither pays for it nor stops for it. Each patch keeps to one line. */
export const POSITION_PATCHES: readonly Patch[] = [
  after(
    "group/replica/applier.ts",
    "class Applier implements Applies {",
    "get isSuspended() { return this.#suspensions > 0; }",
  ),
  after("backup/ship/shipper.ts", "this.#serving = serving;", "serving.group.lastShipper = this;"),
  after(
    "group/group.ts",
    "this.#parts.entryBodies.clear();",
    `const { applier, data } = this.#parts;
    const { status } = this;
    const store = data === null || applier.isSuspended ? null : data.replica.store;
    this.positions = __simulator.checkPositions({
      compacted: status.base.index,
      applied: applier.appliedIndex,
      committed: status.commitIndex,
      synced: status.durableIndex,
      last: status.lastIndex,
      backedUp: this.lastShipper === undefined ? null : this.lastShipper.shipped,
      sending: status.progress.flatMap(({ id }) => data?.snapshots.coveredFor(id) ?? []),
      store: store && { checkpointed: store.checkpointed?.index ?? 0, stored: store.applied.index },
    }, this.positions);`.replaceAll("\n", ""),
  ),
];
