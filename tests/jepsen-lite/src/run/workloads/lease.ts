import { checkLeases } from "@raftkv/checker";
import type { LeaseOperation } from "@raftkv/checker";
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { setTimeout as pause } from "node:timers/promises";
import { judgement } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const PROCESSES = 2;
const TTL_MS = [500, 4_000] as const;
/** All processes run on one machine, so their clocks differ by far less than this. */
const DRIFT_RATIO = 0.01;
/** Every leader change renews all leases (F5), so expiry is only required once the cluster has healed. */
const HEALED_MS_MAX = 60_000;

/** Puts `lease` last. Its last look waits for all short leases to end, and other workloads hold some until theirs. */
export function inOrderOfLastLooks<T extends { readonly name: string }>(workloads: readonly T[]): T[] {
  return workloads.toSorted(
    (one, other) => Number(one.name === lease.name) - Number(other.name === lease.name),
  );
}

/** Checks that a lease that is never renewed lives for its full TTL, then expires and never returns. */
export const lease: Workload = {
  name: "lease",
  about: "leases that run out: none expires early, and none comes back",
  async start(stage) {
    const client = await stage.load.client();
    const names = { next: 0 };
    for (let at = 0; at < PROCESSES; at += 1) process(stage, client, names);
  },
  async finish({ load }, client) {
    const deadline = load.nowMs() + HEALED_MS_MAX;
    // Another workload may hold leases that outlive the run.
    while ((await client.leases()).some(({ ttlMs }) => ttlMs < HEALED_MS_MAX)) {
      if (load.nowMs() > deadline)
        throw new Error(`leases are still there ${HEALED_MS_MAX} ms after the last fault`);
      await pause(200);
    }
  },
  judge(history) {
    const options = { graceMs: null, driftRatio: DRIFT_RATIO };
    const { expired, findings, looks, ok } = checkLeases(history as LeaseOperation[], options);
    const [first] = findings;
    const facts = `${looks} looks, ${expired} leases ran out`;
    return judgement(history, ok, facts, findings, first === undefined ? [] : [first.operation]);
  },
};

function process({ load, random: all }: Stage, client: Client, names: { next: number }): void {
  const random = all.fork();
  const own = load.newProcess();
  load.loop(random, 200, async () => {
    const key = `lease/${names.next}`;
    names.next += 1;
    const ttlMs = random.between(...TTL_MS);
    const granted: { id: number } = { id: 0 };
    const invocation = { op: "grant", key, ttlMs, callMs: load.nowMs() } as const;
    const answer = await load.ask("lease", own, invocation, async () => {
      const made = await client.lease({ ttlSeconds: ttlMs / 1000 });
      made.stop();
      granted.id = made.id;
      return { returnMs: load.nowMs() };
    });
    if (answer === null) return;
    const looks = random.between(2, 6);
    for (let look = 0; look < looks && !load.isEnding; look += 1) {
      await pause(random.below(ttlMs));
      const asked = { op: "alive", key, callMs: load.nowMs() } as const;
      await load.ask("lease", own, asked, async () => ({
        alive: await isThere(client, granted.id),
        returnMs: load.nowMs(),
      }));
    }
    if (random.chance(0.3)) {
      const asked = { op: "revoke", key, callMs: load.nowMs() } as const;
      await load.ask("lease", own, asked, async () => {
        await revoke(client, granted.id);
        return { returnMs: load.nowMs() };
      });
    }
  });
}

async function isThere(client: Client, id: number): Promise<boolean> {
  try {
    await client.leaseStatus(id);
    return true;
  } catch (error) {
    if (error instanceof RaftKvError && error.code === "LEASE_NOT_FOUND") return false;
    throw error;
  }
}

/** Ignores a lease that has already expired. */
async function revoke(client: Client, id: number): Promise<void> {
  try {
    await client.revokeLease(id);
  } catch (error) {
    if (!(error instanceof RaftKvError) || error.code !== "LEASE_NOT_FOUND") throw error;
  }
}
