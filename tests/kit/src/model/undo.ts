import { parseChunkKey } from "@raftkv/protocol";
import type { KeyChange, KeyValue, Undo, UndoVerdict } from "@raftkv/protocol";
import { DUE, isDue } from "./writes.js";
import type { World } from "./writes.js";

/** `lastChange` returns the revision of a key's last put or deletion, or 0. */
export function undo(
  { changes, isPartial }: Undo,
  world: World,
  lastChange: (key: Uint8Array) => number,
  isExpiry: (revision: number) => boolean,
): UndoVerdict[] {
  const checked = changes.map((change) =>
    undoVerdict(change, world, lastChange(change.key), isExpiry(lastChange(change.key))),
  );
  const verdicts = checked.map((verdict, at) =>
    verdict === "expired" && changes[at]?.last !== undefined ? "restore" : verdict,
  );
  if (!isPartial && verdicts.some((verdict) => verdict !== "restore" && verdict !== "done")) return verdicts;
  for (const [at, { key, revision }] of changes.entries()) {
    if (verdicts[at] !== "restore") continue;
    const wanted = world.keysAt(revision - 1).get(key);
    if (wanted === null || checked[at] === "expired") world.keys.delete(key);
    else world.keys.put(key, wanted.value, wanted.lease, world.revision);
  }
  return verdicts;
}

export function undoVerdict(
  { key, last, revision }: KeyChange,
  world: Pick<World, "elapsedMs" | "floor" | "keys" | "keysAt" | "streams">,
  lastChange: number,
  isExpiry: boolean,
): UndoVerdict {
  if (revision <= world.floor) return "compacted";
  if (lastChange < revision) return "changed";
  const [now, wanted] = [world.keys.get(key), world.keysAt(revision - 1).get(key)];
  if (stateOf(now) === stateOf(wanted)) return "done";
  const hasExpired =
    isExpiry && last !== undefined && world.keysAt(lastChange - 1).get(key)?.modRevision === last;
  if (lastChange !== (last ?? revision) && !hasExpired) return "changed";
  if (parseChunkKey(key) !== null || world.streams.owns(key)) return "stream";
  if ([now, wanted].some((kv) => kv !== null && kv.lease !== 0 && !isDue(kv.lease))) return "lease";
  if (wanted === null || !isDue(wanted.lease) || wanted.lease - DUE > world.elapsedMs) return "restore";
  return now === null && last !== undefined ? "done" : "expired";
}

export function stateOf(kv: KeyValue | null): string {
  return kv === null ? "absent" : `${kv.lease} ${Buffer.from(kv.value).toString("hex")}`;
}
