// Detects that etcd has lost data during an import. An etcd that restarts empty or from a snapshot keeps its cluster
// id, and may soon pass its old revision. So besides the revision, the import checks etcd's Raft index and an "anchor":
// the newest version of a key that it has read, which etcd must still have unchanged.
import { crc32 } from "node:zlib";
import { KV, Maintenance } from "@raftkv/etcd";
import type { CallOptions, GrpcClient, KeyValue } from "@raftkv/etcd";
import { isCompacted, isTransient } from "./link.js";
import { Stop } from "./state.js";
import type { ImportState } from "./state.js";

const NO_ANCHOR = { keyBase64: "", revision: 0, checksum: 0 };

/** Records a key that was read from etcd, and makes it the anchor if it is the newest so far. */
export function noteVersion(state: ImportState, { key, mod_revision: revision, value }: KeyValue): void {
  state.seen.revision = Math.max(state.seen.revision, revision);
  if (revision > state.anchor.revision)
    state.anchor = { keyBase64: key.toString("base64"), revision, checksum: crc32(value) };
}

/**
 * Returns etcd's revision. etcd loads the anchor's value to answer for it, so `withAnchor` is false in most polls.
 * @throws {Stop} if etcd has lost changes that the import has seen (E8).
 */
export async function checkLineage(
  state: ImportState,
  key: Uint8Array,
  etcd: GrpcClient,
  options: CallOptions,
  withAnchor = true,
): Promise<number> {
  const { index, revision } = state.seen;
  const anchor = withAnchor ? state.anchor : NO_ANCHOR;
  const stop = (how: string): Stop =>
    new Stop("SOURCE_WENT_BACK", `etcd has gone back ${how}, as after a lost disk or a restore`);
  const latest = (await etcd.call(KV.Range, { key, count_only: true }, options)).header?.revision ?? 0;
  if (latest < revision) throw stop(`from revision ${revision} to ${latest}`);
  const { raftIndex } = await etcd.call(Maintenance.Status, {}, options).catch((error: unknown) => {
    if (isTransient(error)) throw error;
    // Some versions of etcd show their status only to root.
    return { raftIndex: index };
  });
  // A restore begins a new log even if it raises the revision. Only a drop below half counts, because a proxy may have
  // asked a member that merely lags.
  if (raftIndex < index / 2) throw stop(`from the log index ${index} to ${raftIndex}`);
  // etcd must still have the anchor. Revision 0 means that there is none yet, and the check then passes.
  try {
    const request = { key: Buffer.from(anchor.keyBase64, "base64"), revision: anchor.revision };
    const [kv] = anchor.revision === 0 ? [] : (await etcd.call(KV.Range, request, options)).kvs;
    if ((kv?.mod_revision ?? 0) !== anchor.revision || crc32(kv?.value ?? "") !== anchor.checksum)
      throw stop(`and has written revision ${anchor.revision} anew`);
  } catch (error) {
    if (!isCompacted(error)) throw error;
    // The anchor's revision is compacted. Its key may have changed or gone since, but cannot have become older.
    const [kv] = (await etcd.call(KV.Range, { key: Buffer.from(anchor.keyBase64, "base64") }, options)).kvs;
    if (kv !== undefined && kv.mod_revision < anchor.revision)
      throw stop(`and has lost revision ${anchor.revision}`);
  }
  state.seen = {
    revision: Math.max(state.seen.revision, latest),
    index: Math.max(state.seen.index, raftIndex),
  };
  return latest;
}
