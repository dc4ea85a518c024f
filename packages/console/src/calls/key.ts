import { TTL_MS_MAX, chunkRange, keyTimeToLiveRequest, shownLease } from "@raftkv/protocol";
import { QUEUE_KEY, prefixRange, singleKey } from "@raftkv/base";
import type { Compare, KeyRange, KeyTimeToLiveReply, TxnOp } from "@raftkv/protocol";
import { byteString, defineCall } from "../call.js";
import { Refusal } from "../replies.js";
import { Scan } from "../scan.js";
import type { ConsoleUser } from "../console-user.js";
import { stampOf } from "./past.js";

const VERSIONS_PAGE = 20;
const PREVIEW_BYTES = 120;
const LEADER_TIMEOUT_MS = 1_000;
const HAS_QUEUE =
  "a queue has keys here, so nothing was deleted: remove jobs under Queues, and other keys by key or folder";

/** Reads a key at a revision, or now if that is 0. The value is left out if its modRevision equals `known`. */
const get = defineCall({
  kind: "read",
  takes: { key: "key", revision: "count", known: "count" },
  async run(user, { key, known, revision }) {
    const { found, mayWrite } = await user.read(singleKey(key), (view) => ({
      found: view.store.get(key, revision === 0 ? {} : { revision }),
      mayWrite: view.rights.writable.has(key),
    }));
    if (found === null) return { mayWrite, entry: null };
    const { createRevision, lease, modRevision, value, version } = found;
    const expires = lease !== 0;
    const entry = {
      value: modRevision === known ? null : byteString(value),
      createRevision,
      modRevision,
      version,
      lease: shownLease(lease),
      expires,
      remainingMs: expires && revision === 0 ? await remainingOf(user, key) : null,
    };
    return { mayWrite, entry };
  },
});

/** Lists a key's versions and deletions, newest first, from `revision`, or from now if that is 0. */
const versions = defineCall({
  kind: "read",
  takes: { key: "key", revision: "count" },
  run: (user, { key, revision }) =>
    user.read(singleKey(key), async ({ machine, store, viewer }) => {
      const toRevision = revision === 0 ? 0 : Math.max(revision, store.compactionFloor);
      const query = {
        range: singleKey(key),
        fromRevision: 0,
        toRevision,
        limit: VERSIONS_PAGE + 1,
        isDeleted: false,
      };
      const { floor, revisions } = await machine.past.history(query, viewer);
      const rows = revisions.slice(0, VERSIONS_PAGE).flatMap((summary) => {
        const kv = store.get(key, { revision: Math.max(summary.revision, store.compactionFloor) });
        // The version may have been compacted during the read.
        if (summary.puts > 0 && kv?.modRevision !== summary.revision) return [];
        return {
          modRevision: summary.revision,
          version: summary.deletes > 0 ? 0 : (kv?.version ?? 0),
          bytes: kv?.value.length ?? 0,
          preview: byteString(kv?.value.subarray(0, PREVIEW_BYTES) ?? new Uint8Array()),
          ...stampOf(summary),
        };
      });
      return { rows, floor, next: revisions[VERSIONS_PAGE]?.revision ?? null };
    }),
});

/** Sets a key if its last change is still `modRevision`, which is 0 for a new key. An existing key keeps its expiry. */
const put = defineCall({
  kind: "write",
  takes: { key: "key", value: "value", modRevision: "count", ttlMs: "count" },
  async run(user, { key, modRevision, ttlMs, value }) {
    if (ttlMs > TTL_MS_MAX) throw new Refusal("INVALID_ARGUMENT", "a time to live is at most ten years");
    const current = await user.read(singleKey(key), ({ store }) => store.get(key));
    if ((current?.modRevision ?? 0) !== modRevision) return { isDone: false };
    const keepLease = current !== null && current.lease !== 0;
    const extra = { ttlMs: keepLease ? 0 : ttlMs, keepValue: false, keepLease, anyKey: false };
    const plainPut = { kind: "put", key, value, lease: 0, wantPrevious: false } as const;
    const op = keepLease || ttlMs > 0 ? { ...plainPut, extra } : plainPut;
    return commit(user, [hasModRevision(key, modRevision)], [op]);
  },
});

const remove = defineCall({
  kind: "write",
  takes: { key: "key", modRevision: "count" },
  run: (user, { key, modRevision }) =>
    commit(user, [hasModRevision(key, modRevision)], [deletionOf(singleKey(key))]),
});

/** Deletes the keys under a prefix, unless one has been written after `revision`, at which the page counted them. */
const removePrefix = defineCall({
  kind: "write",
  takes: { prefix: "key", revision: "count" },
  async run(user, { prefix, revision }) {
    const whole = prefixRange(prefix);
    const { streams } = await user.read(whole, ({ machine }) =>
      machine.streams.list({ prefix, after: null, limit: Infinity }),
    );
    // A queue's keys have no undo, and a part of them is of no use without the rest (F15, C35).
    for (let cursor: string | null = ""; cursor !== null;)
      cursor = await user.read(whole, async (view): Promise<string | null> => {
        const scan = new Scan(view, { prefix, from: Buffer.from(cursor ?? "", "latin1"), batch: 1_024 });
        for await (const keys of scan.batches())
          if (keys.some(({ key }) => QUEUE_KEY.test(byteString(key))))
            throw new Refusal("RESERVED_KEY", HAS_QUEUE);
        return scan.cursor;
      });
    // The page neither lists nor counts the records of streams, so only the stretches between them are deleted.
    const records = streams.map(({ name }) => chunkRange(name));
    const stretches = [whole.start, ...records.map(({ end }) => end as Uint8Array)].map((start, at) => ({
      start,
      end: records[at]?.start ?? whole.end,
    }));
    const isUnchanged = (range: KeyRange): Compare => ({
      range,
      target: "mod",
      relation: "<",
      operand: revision + 1,
    });
    return commit(user, stretches.map(isUnchanged), stretches.map(deletionOf));
  },
});

function deletionOf(range: KeyRange): TxnOp {
  return { kind: "delete", range, wantPrevious: false };
}

export function hasModRevision(key: Uint8Array, modRevision: number): Compare {
  return { range: singleKey(key), target: "mod", relation: "=", operand: modRevision };
}

/** Every change of keys depends on what its user has seen, and is not done if a compare fails. */
export async function commit(
  user: ConsoleUser,
  compares: Compare[],
  then: TxnOp[],
): Promise<{ isDone: boolean }> {
  return { isDone: (await user.write({ kind: "txn", compares, then, else: [] }, "txn")).succeeded };
}

/** Only the leader knows the time that is left (F5). */
async function remainingOf(user: ConsoleUser, key: Uint8Array): Promise<number | null> {
  const reply = user.askLeader<KeyTimeToLiveReply>(keyTimeToLiveRequest(0, LEADER_TIMEOUT_MS, key));
  return reply.then(({ remainingMs }) => remainingMs).catch(() => null);
}

export const KEY_CALLS = { get, versions, put, remove, removePrefix };
