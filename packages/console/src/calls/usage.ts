// These calls name keys and clients regardless of permissions, so only root may make them (A10).
import { performance } from "node:perf_hooks";
import type { Service } from "@raftkv/node";
import { clientsOf, conditionOf, holdersOf, withFullestUse } from "@raftkv/node";
import { holdersTogether, loadBetween } from "@raftkv/protocol";
import type { ClientLoads, WireUsage } from "@raftkv/protocol";
import { defineCall } from "../call.js";
import { Refusal } from "../replies.js";

/** A person is waiting, so the sample is smaller than that of `raftkv kv usage`. */
const SAMPLE_BYTES = 8 * 1024 * 1024;
const ROWS_MAX = 100;
/** A sample of the clients' counters is reused for `min`. Two samples give a rate only if at most `max` apart. */
const SPAN_MS = { min: 1_000, max: 30_000 };

const folderSizes = defineCall({
  kind: "read",
  takes: { prefix: "place" },
  run: (user, { prefix }): Promise<WireUsage> =>
    user.read("root", ({ isWanted, store }) => store.usage({ prefix, sampleBytes: SAMPLE_BYTES, isWanted })),
});

interface Sample {
  readonly atMs: number;
  readonly loads: Promise<ClientLoads>;
}

const lastTwoSamples = new WeakMap<Service, { readonly before: Sample | null; readonly now: Sample }>();

/**
 * Lists the most active clients of all members, and needs no leader. Members keep only running totals for each client,
 * so the `recent` load is the difference between the last two samples, which were taken `seconds` apart.
 */
const clients = defineCall({
  kind: "read",
  takes: {},
  async run(user) {
    user.admit("root");
    const { service } = user;
    const atMs = performance.now();
    let pair = lastTwoSamples.get(service);
    if (pair === undefined || atMs - pair.now.atMs >= SPAN_MS.min) {
      const before = pair !== undefined && atMs - pair.now.atMs <= SPAN_MS.max ? pair.now : null;
      pair = { before, now: { atMs, loads: clientsOf(service) } };
      lastTwoSamples.set(service, pair);
    }
    const [before, now] = await Promise.all([pair.before?.loads, pair.now.loads]);
    const seconds = pair.before === null ? null : (pair.now.atMs - pair.before.atMs) / 1_000;
    // A member that is missing from the earlier sample is left out, or its whole totals would count as recent.
    const comparable = now.clients.filter(({ member }) => before?.missing.includes(member) === false);
    const recent = loadBetween(before?.clients ?? [], comparable).filter(
      (one) => one.reads + one.writes + one.bytesOut > 0,
    );
    return {
      seconds,
      recent: recent.slice(0, ROWS_MAX),
      totals: loadBetween([], now.clients).slice(0, ROWS_MAX),
      missing: now.missing,
    };
  },
});

/** Lists who holds what, and the quotas with their use. It needs no leader. */
const holders = defineCall({
  kind: "read",
  takes: {},
  async run(user) {
    user.admit("root");
    // The quotas are read as a serializable get is, so only a start holds them up (C30).
    const condition = conditionOf(user.service);
    const refusal = condition.calls === "later" ? await condition.whenReplayed() : null;
    if (refusal !== null && condition.calls === "later") throw Refusal.of(refusal);
    const answers = await holdersOf(user.service);
    const rows = answers.flatMap(({ answer }) => answer?.holders ?? []);
    const quotas = (user.service.data()?.machine.sharing.quotas() ?? []).map((quota) => ({
      ...withFullestUse(quota, rows),
      name: Buffer.from(quota.name, "latin1").toString(),
    }));
    const missing = answers.flatMap(({ answer, name }) => (answer === null ? name : []));
    return { holders: holdersTogether(rows).slice(0, ROWS_MAX), quotas, missing };
  },
});

export const USAGE_CALLS = { folderSizes, clients, holders };
