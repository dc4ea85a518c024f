/**
 * The wait queue for locks and elections. Each waiter has a key `NAME/LEASE`, and waiters are ordered by create
 * revision. clientv3's `concurrency` package uses the same layout, so its waiters can share a queue with ours.
 */
import type { KeyValue as Entry } from "@raftkv/store";
import type { WatchEvent } from "@raftkv/node";
import { EVERYTHING } from "@raftkv/protocol";
import { prefixRange, singleKey } from "@raftkv/base";
import type { Compare, KeyRange, TxnGet, TxnPut } from "@raftkv/protocol";
import { clearInterval, setInterval } from "@raftkv/base/timers";
import type { Caller } from "../api/caller.js";
import { RangeScan } from "../kv/range-scan.js";
import { checkPut } from "../kv/validate.js";
import { leaseNumberOf } from "../api/lease-ids.js";
import { grant } from "../lease/lease-service.js";
import { refuseUnderAlarm } from "../api/alarms.js";
import { PutRequest } from "../wire/index.js";
import type { Id } from "../wire/index.js";

/** The TTL of the lease that is granted to a call without a lease. */
const TTL_SECONDS = 60;
const CHECK_INTERVAL_MS = 1_000;

export interface Waiter {
  readonly prefix: Buffer;
  readonly key: Buffer;
  readonly lease: Id;
  readonly createRevision: number;
  /** The store's revision when the waiter joined the queue. */
  readonly revision: number;
}

export function prefixOf(name: Uint8Array): Buffer {
  return concatUnpooled(name, "/");
}

/** Concatenates outside Node's buffer pool, because a long-lived waiter would pin a whole pool block. */
function concatUnpooled(start: Uint8Array, end: string): Buffer {
  const bytes = Buffer.allocUnsafeSlow(start.length + end.length);
  bytes.set(start);
  bytes.write(end, start.length, "latin1");
  return bytes;
}

export function createdAt(key: Uint8Array, revision: number): Compare {
  return { range: singleKey(key), target: "create", relation: "=", operand: revision };
}

/** Builds a put operation. @throws {StatusError} if the put is invalid or an alarm blocks writes. */
export function checkedPut({ member }: Caller, key: Buffer, value: Buffer, lease: Id): TxnPut {
  checkPut({ ...PutRequest.empty, key, value }, member.node.limits);
  refuseUnderAlarm(member, true);
  return { kind: "put", key, value, lease: leaseNumberOf(lease), wantPrevious: false };
}

/** Returns the call's lease, or a new one for 0, as etcd does. Nobody renews that one, so its key expires. */
export async function leaseOrNew(caller: Caller, lease: Id): Promise<Id> {
  return lease === 0 ? (await grant(caller, 0, TTL_SECONDS)).ID : lease;
}

/**
 * Joins the queue, or reuses the lease's existing key, and runs `wait`. If `wait` fails or the client cancels, the key
 * is deleted. `hasOtherValue` is true if the key already existed with a different value.
 */
export async function withWaiter<Result>(
  caller: Caller,
  {
    lease: requestedLease,
    name,
    value,
  }: { readonly name: Buffer; readonly lease: Id; readonly value: Buffer },
  wait: (waiter: Waiter, hasOtherValue: boolean) => Promise<Result>,
): Promise<Result> {
  const lease = await leaseOrNew(caller, requestedLease);
  const prefix = prefixOf(name);
  const key = concatUnpooled(prefix, lease.toString(16));
  // Use a detached caller, so that the writes complete even if the call is canceled. Otherwise the key could be left
  // behind, and would block the queue until its lease expired.
  const { createRevision, hasOtherValue, revision } = await enqueue(
    caller.detached({ outlastsCall: false }),
    key,
    value,
    lease,
  );
  try {
    return await wait({ prefix, key, lease, createRevision, revision }, hasOtherValue);
  } catch (error) {
    await dequeue(caller.detached({ outlastsCall: true }), key, createRevision).catch(() => null);
    throw error;
  }
}

/** Creates the key if missing. The result has no buffers, since a waiter could pin them in memory for days (C7). */
async function enqueue(caller: Caller, key: Buffer, value: Buffer, lease: Id) {
  const get: TxnGet = { ...EVERYTHING, kind: "get", range: singleKey(key) };
  const then = [checkedPut(caller, key, value, lease)];
  const { results, revision } = await caller.write({
    kind: "txn",
    compares: [createdAt(key, 0)],
    then,
    else: [get],
  });
  const existingEntry = results[0]?.kind === "get" ? results[0].entries[0] : undefined;
  const hasOtherValue = existingEntry !== undefined && !value.equals(existingEntry.value);
  return { createRevision: existingEntry?.createRevision ?? revision, hasOtherValue, revision };
}

/** Deletes the key unless it has been recreated since `createRevision`. Returns the store's revision. */
export async function dequeue(caller: Caller, key: Uint8Array, createRevision: number): Promise<number> {
  const then = [{ kind: "delete", range: singleKey(key), wantPrevious: false } as const];
  const compares = [createdAt(key, createRevision)];
  return (await caller.write({ kind: "txn", compares, then, else: [] })).revision;
}

/** Returns the revision at which the waiter became first in the queue, or null if the waiter's key was deleted. */
export async function waitForTurn(caller: Caller, waiter: Waiter): Promise<number | null> {
  for (;;) {
    const { before, isQueued, revision } = await findPredecessor(caller, waiter);
    if (!isQueued) return null;
    if (before === null) return revision;
    await watchUntil(caller, before, revision + 1, ({ change }) => change.kind === "delete");
  }
}

/** Finds the key just ahead of the waiter. The key is copied, since an entry pins a whole range read's buffer (C7). */
async function findPredecessor(caller: Caller, waiter: Waiter) {
  const { entries, revision } = await readQueueEnds(caller, waiter.prefix, waiter.createRevision);
  const before = entries.findLast(({ createRevision }) => createRevision < waiter.createRevision);
  const isQueued = entries.at(-1)?.createRevision === waiter.createRevision;
  return { before: before === undefined ? null : watchRangeOf(before.key), isQueued, revision };
}

export function watchRangeOf(key: Uint8Array): KeyRange {
  const end = concatUnpooled(key, "\0");
  return { start: end.subarray(0, -1), end };
}

/** Returns the queue's first key and its last two keys, among those created at or before `maxCreateRevision`. */
export async function readQueueEnds(
  caller: Caller,
  prefix: Uint8Array,
  maxCreateRevision = Number.MAX_SAFE_INTEGER,
): Promise<{ readonly entries: Entry[]; readonly revision: number }> {
  const scan = await RangeScan.begin(caller, prefixRange(prefix), true, 0);
  try {
    let entries: Entry[] = [];
    await scan.each(prefixRange(prefix), { maxCreateRevision }, async (page) => {
      const byAge = [...entries, ...page.toArray()].sort((a, b) => a.createRevision - b.createRevision);
      entries = byAge.length > 3 ? [...byAge.slice(0, 1), ...byAge.slice(-2)] : byAge;
    });
    return { entries, revision: scan.revision };
  } finally {
    scan.release();
  }
}

/** Watches a range and passes each event to `isLast`, until `isLast` returns true or the watch cannot continue. */
export async function watchUntil(
  caller: Caller,
  range: KeyRange,
  fromRevision: number,
  isLast: (event: WatchEvent) => boolean,
  unsentBytes: () => number = () => 0,
): Promise<void> {
  let finish: (() => void) | null = null;
  const end = (): void => {
    finish?.();
    finish = null;
  };
  const watches = caller.link.watches({
    get unsentBytes() {
      return unsentBytes();
    },
    tell(_id, events) {
      if (finish !== null && events.some(isLast)) end();
    },
    compacted: end,
    // Stop waiting. The caller then reads the queue again, and that read fails with the permission error.
    denied: end,
  });
  // A node sends no events while it repairs its store, so stop waiting. The caller's next read then fails, and the
  // client tries another member.
  const timer = setInterval(() => {
    if (caller.member.node.data() === null) end();
  }, CHECK_INTERVAL_MS);
  try {
    await caller.wait<void>((resolve, fail) => {
      finish = resolve;
      const opened = watches.open(1, {
        range,
        fromRevision,
        wantPrevious: false,
        noPut: false,
        noDelete: false,
      });
      if (typeof opened !== "number") fail(caller.member.statusOf(opened));
    });
  } finally {
    clearInterval(timer);
    watches.close();
  }
}
