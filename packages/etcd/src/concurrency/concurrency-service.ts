// Serves etcd's Lock and Election services. Contenders wait in a queue of keys (see queue.ts), whose oldest key holds
// the lock or is the leader. A `LeaderKey` names that key, with its create revision as `rev`.
import type { KeyValue as Entry } from "@raftkv/store";
import type { WatchEvent } from "@raftkv/node";
import { prefixRange, singleKey } from "@raftkv/base";
import { asyncRoute, runCall } from "../api/caller.js";
import type { Caller } from "../api/caller.js";
import { refuse } from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import { route } from "../calls/call.js";
import type { Call, Route } from "../calls/call.js";
import { STATUS, StatusError } from "../wire/status.js";
import { toKeyValue } from "../kv/keys.js";
import { clamped } from "../kv/selection.js";
import { checkKeys } from "../kv/validate.js";
import { LeaseIds } from "../api/lease-ids.js";
import { Election, Lock, NO_BYTES } from "../wire/index.js";
import type { Id, LeaderKey, LeaderResponse } from "../wire/index.js";
import {
  checkedPut,
  createdAt,
  leaseOrNew,
  watchUntil,
  withWaiter,
  dequeue,
  prefixOf,
  watchRangeOf,
  waitForTurn,
  readQueueEnds,
} from "./queue.js";

export function concurrencyRoutes(member: LocalMember): Route[] {
  // Most errors get the code `unknown`, because etcd's own lock and election services keep only an error's message.
  const serve: typeof asyncRoute = (_member, method, answer) =>
    asyncRoute(member, method, (request, caller, call) =>
      answer(request, caller, call).catch((error: unknown) => {
        const losesCode = error instanceof StatusError && error.code !== STATUS.unavailable;
        throw losesCode ? new StatusError({ code: STATUS.unknown, message: error.message }) : error;
      }),
    );
  return [
    serve(member, Lock.Lock, ({ lease, name }, caller) =>
      withWaiter(caller, { name, lease, value: NO_BYTES }, async (waiter) => {
        const revision = (await waitForTurn(caller, waiter)) ?? fail("mutex: session is expired");
        return { header: member.header(revision), key: waiter.key };
      }),
    ),
    serve(member, Lock.Unlock, async ({ key }, caller) => {
      checkKeys({ key, range_end: NO_BYTES }, member.node.limits);
      const { revision } = await caller.write({ kind: "delete", range: singleKey(key), wantPrevious: false });
      return { header: member.header(revision) };
    }),
    serve(member, Election.Campaign, (request, caller) =>
      withWaiter(caller, request, async (waiter, hasOtherValue) => {
        const { createRevision: rev, key, lease } = waiter;
        const leader = { name: request.name, key, rev, lease };
        if (hasOtherValue) await proclaim(caller, leader, request.value);
        // Unlike etcd, reject a candidate whose lease has expired. Electing it could result in two leaders.
        if ((await waitForTurn(caller, waiter)) === null) fail("election: not leader");
        return { header: member.header(waiter.revision), leader };
      }),
    ),
    serve(member, Election.Proclaim, async ({ leader, value }, caller) => ({
      header: member.header(await proclaim(caller, checkedLeaderKey(member, leader), value)),
    })),
    serve(member, Election.Leader, async ({ name }, caller) => {
      const { entries, revision } = await readQueueEnds(caller, prefixOf(name));
      return leaderResponse(member, entries[0] ?? fail("election: no leader"), revision);
    }),
    serve(member, Election.Resign, async ({ leader }, caller) => {
      const { key, rev } = checkedLeaderKey(member, leader);
      return { header: member.header(await dequeue(caller, key, clamped(rev))) };
    }),
    route(Election.Observe, ({ name }, call) =>
      runCall(member, call, (caller) => observe(caller, prefixOf(name), call)),
    ),
  ];
}

function fail(message: string): never {
  return refuse({ code: STATUS.unknown, message });
}

function checkedLeaderKey(member: LocalMember, leader: LeaderKey | null): LeaderKey {
  if (leader === null) return fail('"leader" field must be provided');
  checkKeys({ key: leader.key, range_end: NO_BYTES }, member.node.limits);
  return leader;
}

async function proclaim(
  caller: Caller,
  { key, lease, rev }: { readonly key: Buffer; readonly lease: Id; readonly rev: number },
  value: Buffer,
): Promise<number> {
  const then = [checkedPut(caller, key, value, await leaseOrNew(caller, lease))];
  const compares = [createdAt(key, clamped(rev))];
  const { revision, succeeded } = await caller.write({ kind: "txn", compares, then, else: [] });
  return succeeded ? revision : fail("election: not leader");
}

function leaderResponse(member: LocalMember, entry: Entry, revision: number) {
  return { header: member.header(revision), kv: toKeyValue(entry, new LeaseIds(member)) };
}

/**
 * Streams each new leader and each value that it proclaims, until the client cancels. Each round reads the leader,
 * waits for one if there is none, and follows its key until that is deleted. A watch ends if its callback returns true.
 */
async function observe(caller: Caller, prefix: Buffer, call: Call<LeaderResponse>): Promise<void> {
  const sendLeader = (entry: Entry, revision: number): boolean =>
    call.send(leaderResponse(caller.member, entry, revision));
  // Each entry keeps the buffer of a whole range read in memory, and the loop below may wait for a long time. Reading
  // in a separate function lets `entries` be garbage-collected during that wait (C7).
  const sendCurrentLeader = async () => {
    const { entries, revision } = await readQueueEnds(caller, prefix);
    const [first] = entries;
    if (first === undefined) return { leaderRange: null, revision, mustDrain: false };
    return { leaderRange: watchRangeOf(first.key), revision, mustDrain: !sendLeader(first, revision) };
  };
  const sendUntilDeleted = ({ change }: WatchEvent): boolean => {
    if (change.kind === "put") sendLeader({ ...change, modRevision: change.revision }, change.revision);
    return change.kind === "delete";
  };
  const unsentBytes = (): number => call.unsentBytes;
  for (;;) {
    const current = await sendCurrentLeader();
    if (current.mustDrain && call.unsentBytes > 0)
      await caller.wait<void>((resolve) => (call.onDrain = resolve));
    let { leaderRange, revision } = current;
    // In an empty queue, the first key to be created becomes the leader.
    const adoptFirstKey = ({ change }: WatchEvent): boolean => {
      if (change.kind === "put") {
        sendLeader({ ...change, modRevision: change.revision }, change.revision);
        leaderRange = watchRangeOf(change.key);
        revision = change.revision;
      }
      return true;
    };
    if (leaderRange === null)
      await watchUntil(caller, prefixRange(prefix), revision + 1, adoptFirstKey, unsentBytes);
    if (leaderRange !== null)
      await watchUntil(caller, leaderRange, revision + 1, sendUntilDeleted, unsentBytes);
  }
}
