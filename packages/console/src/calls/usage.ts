// These calls name keys and clients regardless of permissions, so only root may make them (A10).
import { performance } from "node:perf_hooks";
import type { Service } from "@raftkv/node";
import { clientsOf } from "@raftkv/node/internal";
import { loadBetween } from "@raftkv/protocol/internal";
import type { ClientLoads, WireUsage } from "@raftkv/protocol/internal";
import { defineCall } from "../call.js";

/** A person is waiting, so the sample is smaller than that of `raftkv kv usage`. */
const SAMPLE_BYTES = 8 * 1024 * 1024;
const ROWS_MAX = 100;
/** All open pages share a sample for `min`. Rates are computed between two samples that are at most `max` apart. */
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

const samples = new WeakMap<Service, { readonly before: Sample | null; readonly now: Sample }>();

/** Lists the most active authors of all members. The call needs no leader. */
const clients = defineCall({
  kind: "read",
  takes: {},
  async run(user) {
    user.admit("root");
    const [{ service }, atMs] = [user, performance.now()];
    let pair = samples.get(service);
    if (pair === undefined || atMs - pair.now.atMs >= SPAN_MS.min) {
      const before = pair !== undefined && atMs - pair.now.atMs <= SPAN_MS.max ? pair.now : null;
      pair = { before, now: { atMs, loads: clientsOf(service) } };
      samples.set(service, pair);
    }
    const [before, now] = await Promise.all([pair.before?.loads, pair.now.loads]);
    const seconds = pair.before === null ? null : (pair.now.atMs - pair.before.atMs) / 1_000;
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

export const USAGE_CALLS = { folderSizes, clients };
