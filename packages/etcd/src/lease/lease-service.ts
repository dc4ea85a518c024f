// etcd's clients name a lease by a 64-bit ID, and the state machine by a number that is a safe integer. `leaseNumberOf`
// converts an ID, and `LeaseIds` converts back. The flag of `refuseUnderAlarm` says whether the call grows the store.
import { EVERYTHING, Op, REPLY_ERROR, leaseTimeToLiveRequest } from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import { asyncRoute } from "../api/caller.js";
import type { Caller } from "../api/caller.js";
import { LEASE_NOT_FOUND, TTL_TOO_LARGE, refuse } from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import { duplexRoute } from "../calls/call.js";
import type { Route } from "../calls/call.js";
import { refuseUnderAlarm } from "../api/alarms.js";
import { Lease } from "../wire/index.js";
import type { Id, Init, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse } from "../wire/index.js";
import { KeepAlives } from "./keep-alives.js";
import { LeaseIds, leaseNumberOf } from "../api/lease-ids.js";

const TTL_SECONDS_MAX = 9_000_000_000;

export function leaseRoutes(member: LocalMember): Route[] {
  const keepAlives = new KeepAlives(member);
  return [
    asyncRoute(member, Lease.LeaseGrant, async ({ ID, TTL }, caller) => {
      const granted = await grant(caller, ID, TTL);
      return { header: member.header(), ...granted };
    }),
    asyncRoute(member, Lease.LeaseRevoke, async ({ ID }, caller) => {
      refuseUnderAlarm(member, false);
      if (ID === 0) refuse(LEASE_NOT_FOUND);
      await keepAlives.whenAnswered(ID);
      const { revision } = await caller.write({ kind: "leaseRevoke", lease: leaseNumberOf(ID) });
      return { header: member.header(revision) };
    }),
    duplexRoute(Lease.LeaseKeepAlive, (call) => keepAlives.open(call)),
    asyncRoute(member, Lease.LeaseTimeToLive, async (request, caller) => {
      const found = await timeToLive(caller, request);
      return { header: member.header(), ID: request.ID, ...found };
    }),
    asyncRoute(member, Lease.LeaseLeases, async (_request, caller) => {
      const leases = await caller.read({
        linearizable: true,
        isLarge: true,
        needs: "login",
        run: ({ machine }) => machine.leases(),
      });
      // etcd lists leases in order of expiry.
      leases.sort((a, b) => a.remainingMs - b.remainingMs);
      const ids = new LeaseIds(member);
      return { header: member.header(), leases: leases.map(({ lease }) => ({ ID: ids.of(lease) })) };
    }),
  ];
}

export async function grant(caller: Caller, id: Id, ttlSeconds: number): Promise<{ ID: Id; TTL: number }> {
  const { member } = caller;
  refuseUnderAlarm(member, true);
  if (ttlSeconds > TTL_SECONDS_MAX) refuse(TTL_TOO_LARGE);
  const TTL = Math.max(ttlSeconds, member.node.options.etcdMinTtlSeconds);
  const chosen = id === 0 ? {} : { chosen: { lease: leaseNumberOf(id), id: BigInt(id) } };
  const { lease } = await caller.write({ kind: "leaseGrant", ttlMs: TTL * 1_000, ...chosen });
  return { ID: id === 0 ? lease : id, TTL };
}

async function timeToLive(
  caller: Caller,
  { ID, keys: wantsKeys }: LeaseTimeToLiveRequest,
): Promise<Init<LeaseTimeToLiveResponse>> {
  if (ID === 0) return { TTL: -1 };
  const lease = leaseNumberOf(ID);
  // Only the leader knows the remaining time (F5). The keys are read locally, because the leader's reply can hold only
  // a limited number of keys.
  const reply = await caller.askLeader(leaseTimeToLiveRequest(1, 0, lease, false));
  if (reply.op === REPLY_ERROR && reply.code === "LEASE_NOT_FOUND") return { TTL: -1 };
  const { remainingMs, ttlMs } = caller.expect(Op.leaseTimeToLive, reply);
  // etcd rounds the remaining time down, so a new 10 s lease already reports a TTL of 9. Here a new lease can have
  // exactly 10,000 ms left, which `floor` would report as 10. Using `ceil - 1` gives 9, as in etcd.
  const times = {
    TTL: Math.max(0, Math.ceil(remainingMs / 1_000) - 1),
    grantedTTL: Math.ceil(ttlMs / 1_000),
  };
  if (!wantsKeys) return times;
  const { keys } = await caller.read({
    linearizable: true,
    isLarge: true,
    needs: "login",
    run: ({ store }) => store.keysOfLease(lease, { maxKeys: Infinity, maxBytes: Infinity }),
  });
  if (caller.member.node.auth.enabled) {
    // The user needs read permission on each of the keys, which were not known until now. An empty read checks that, by
    // stating that it `needs` the permissions of a transaction which gets them all.
    const then = keys.map((key) => ({ ...EVERYTHING, kind: "get", range: singleKey(key) }) as const);
    const needs = { kind: "txn", compares: [], then, else: [] } as const;
    await caller.read({ linearizable: false, isLarge: true, needs, run: () => null });
  }
  return { ...times, keys };
}
