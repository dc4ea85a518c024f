import { holdersIn, mustWaitBehind, valueFor } from "@raftkv/client/internal";
import type { Contender } from "@raftkv/client/internal";
import { DUE_MARKS_FROM, HANDLES_FROM } from "@raftkv/fsm";
import { leaseTimeToLiveRequest } from "@raftkv/protocol";
import { prefixRange, singleKey } from "@raftkv/base";
import type { LeaseTimeToLiveReply } from "@raftkv/protocol";
import type { KeyValue } from "@raftkv/store";
import { byteString, defineCall, defineRead } from "../call.js";
import type { View } from "../console-user.js";
import { stampOf } from "./past.js";

const PAGE = 25;
const KEYS_SHOWN = 4;
/** A user may be allowed only some of a lease's keys, so more are read than shown. */
const KEYS_READ = 100;
const MARKS_PER_CALL = 2_000;
/** A line shows this many holders, and as many waiters. */
const LINE = { shown: 10, max: 1_000 };
const VALUE_BYTES = 500;
const LEADER_TIMEOUT_MS = 1_000;
/** The key of a holder or a waiter is the lock's name, a slash and the lease's id in hex. etcd's locks look the same. */
const LOCK_KEY = /^([^]+)\/0*([1-9a-f][0-9a-f]*)$/;

/** Lists the leases from the number `from` on, each with the first of its keys that the user may read. */
const leases = defineCall({
  kind: "read",
  takes: { from: "count" },
  async run(user, { from }) {
    const page = await user.read("login", async ({ machine, rights, store }) => {
      const nextLeases = machine.leasesFrom(from, PAGE + 1);
      const rows = [];
      for (const { lease, ttlMs } of nextLeases.slice(0, PAGE)) {
        const maxKeys = rights.isRoot ? KEYS_SHOWN + 1 : KEYS_READ;
        const { keys } = await store.keysOfLease(lease, { maxKeys, maxBytes: Infinity });
        const readable = keys.filter((key) => rights.readable.has(key));
        rows.push({
          lease,
          id: String(machine.leaseIdOf(lease)),
          ttlMs,
          keys: readable.slice(0, KEYS_SHOWN).map(byteString),
          hasMore: readable.length > KEYS_SHOWN,
        });
      }
      return { rows, count: machine.leasesCount, next: nextLeases[PAGE]?.lease ?? null };
    });
    // Only the leader knows the time that is left (F5), and a lease may have expired before it answers.
    const ttlReplies = await Promise.all(
      page.rows.map(({ lease }) =>
        user
          .askLeader<LeaseTimeToLiveReply>(leaseTimeToLiveRequest(0, LEADER_TIMEOUT_MS, lease, false))
          .catch(() => null),
      ),
    );
    return {
      ...page,
      rows: page.rows.map((row, at) => ({ ...row, remainingMs: ttlReplies[at]?.remainingMs ?? null })),
    };
  },
});

/** Lists the locks and elections whose oldest lease has the number `from` or a later one, so each is on one page. */
const locks = defineRead({ from: "count" }, async (view, { from }) => {
  const { names, next } = await lockNames(view, from);
  const lines = [];
  for (const name of [...names].sort()) {
    const { contenders, isComplete } = await contendersOf(view, name);
    const oldest = Math.min(...contenders.map(({ lease }) => lease));
    if (oldest >= from && oldest < (next ?? Infinity))
      lines.push({ name, isComplete, ...(await lineOf(view, contenders)) });
  }
  return { rows: lines, next };
});

/** Finds the names of locks in the store's index of keys by lease, whose entries are called marks. */
async function lockNames(
  view: View,
  firstLease: number,
): Promise<{ names: Set<string>; next: number | null }> {
  const names = new Set<string>();
  // The lease numbers between these two spans stand for the expiry times of single keys.
  const spans = [
    { from: Math.max(firstLease, 1), to: DUE_MARKS_FROM },
    { from: Math.max(firstLease, HANDLES_FROM), to: Number.MAX_SAFE_INTEGER },
  ];
  for (const span of spans.filter(({ from, to }) => from < to)) {
    const { marks, more } = await view.store.leaseMarks(span, { maxKeys: MARKS_PER_CALL });
    for (const mark of marks) {
      const name = lockNameOf(view, mark);
      // `toRead` returns a denial, or null if the user may read the range.
      if (name === null || names.has(name) || view.rights.toRead(rangeOfLock(name)) !== null) continue;
      // A full page ends only after its first lease, so that the next call starts further on.
      if (names.size >= PAGE && mark.lease > span.from) return { names, next: mark.lease };
      names.add(name);
    }
    // A lease with more keys than one call reads is passed over, because a lock's lease has few keys.
    if (more) return { names, next: Math.max(marks.at(-1)?.lease ?? 0, span.from + 1) };
  }
  return { names, next: null };
}

/** Returns a lock's entries in their order of arrival. If the prefix has too many keys, the holder may be missing. */
async function contendersOf(view: View, name: string) {
  const { entries, more } = await view.store.range({
    range: rangeOfLock(name),
    limit: LINE.max,
    keysOnly: true,
    isWanted: view.isWanted,
  });
  const contenders = entries
    .filter((entry) => lockNameOf(view, entry) === name)
    .sort((one, other) => one.createRevision - other.createRevision);
  return { contenders, isComplete: !more };
}

/** Returns a lock's "line": its first holders or its leader, and then its first waiters. It also counts both. */
async function lineOf({ machine, store, viewer }: View, listed: readonly KeyValue[]) {
  // Entries may go at any `await`, so all values are read before the first.
  const contenders = listed.filter(({ key }) => store.get(key) !== null);
  const valueOf = (key: Uint8Array) => store.get(key)?.value ?? Buffer.alloc(0);
  const ahead: Contender[] = [];
  for (const { createRevision, key } of contenders) {
    const holders = holdersIn(valueOf(key).subarray(0, VALUE_BYTES));
    if (mustWaitBehind(ahead, holders)) break;
    ahead.push({ key, createRevision, holders });
  }
  const [holding, waiting] = [contenders.slice(0, ahead.length), contenders.slice(ahead.length)];
  const line = [];
  const shown = [...holding.slice(0, LINE.shown), ...waiting.slice(0, LINE.shown)];
  for (const [entry, bytes] of shown.map((each) => [each, valueOf(each.key)] as const)) {
    const { createRevision: token, key, lease } = entry;
    const start = bytes.subarray(0, VALUE_BYTES);
    const [value, holders] = [byteString(start), holdersIn(start)];
    // A lock's entry says only how many holders it allows, and a candidate's has the value that it campaigns with.
    const isLock = value === valueFor(holders);
    const query = { range: singleKey(key), fromRevision: 0, toRevision: 0, limit: 1, isDeleted: false };
    const [written] = (await machine.past.history(query, viewer)).revisions;
    line.push({
      key: byteString(key),
      lease,
      id: String(machine.leaseIdOf(lease)),
      token,
      place: waiting.includes(entry) ? "waits" : isLock ? "holds" : "leads",
      value: isLock ? "" : value,
      bytes: isLock ? 0 : bytes.length,
      sharing: holders === 1 ? null : holders === Infinity ? "as a reader" : `as one of up to ${holders}`,
      stamp: written?.revision === entry.modRevision ? stampOf(written) : null,
    });
  }
  return { line, holders: holding.length, waiters: waiting.length };
}

function lockNameOf({ machine }: View, { key, lease }: Pick<KeyValue, "key" | "lease">): string | null {
  const [, name, hex] = LOCK_KEY.exec(byteString(key)) ?? [];
  return name !== undefined && hex === machine.leaseIdOf(lease).toString(16) ? name : null;
}

function rangeOfLock(name: string) {
  return prefixRange(Buffer.from(`${name}/`, "latin1"));
}

export const LEASE_CALLS = { leases, locks };
