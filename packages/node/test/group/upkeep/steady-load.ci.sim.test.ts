// Every kind of background work runs beside every steady load. Each load makes one kind due after every commit, and
// would outrun its small steps. All times are virtual.
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { BACKUP, pause, simulate } from "@raftkv/kit/sim";
import type { Tuning, SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { findingsOf } from "../../../dist/service/findings.js";
import { SLOWLY } from "../../support/auto-cluster.js";
import { DEFAULT_PERIODS, writeFor } from "../../support/simulated-backup.js";

const STEP_MS = 25;
const WARM_UP_MS = 9_000;
/** Everything below is due after a second or two, and must be done after this time. */
const DONE_MS = 5_000;
const STREAMS = 80;
const SETTINGS = { ...BACKUP, historyKeepMs: 1_000, checkpointIntervalMs: 500, hashCheckIntervalMs: 500 };

/** The steps are scaled down, so that hundreds of writes a second do what tens of thousands would. */
const SMALL_STEPS: Tuning = {
  constants: {
    "expired keys per entry": 10,
    "trimmed chunks per entry": 2,
    "collected changes per turn": 1,
    "a watch's changes per read": 1,
  },
};

type Load = (cluster: SimulatedCluster, client: Client, step: number) => Promise<unknown>;

const puts =
  (count: number, keyOf: (step: number) => string, options = {}): Load =>
  ({ product }, client, step) =>
    client
      .txn()
      .then(
        ...Array.from({ length: count }, (_, at) =>
          product.client.put(`load/${keyOf(step)}/${at}`, "x", options),
        ),
      )
      .commit();

const LOADS: Record<string, Load> = {
  "leases that run out": async (_cluster, client) => (await client.lease({ ttlSeconds: 2 })).stop(),
  "keys that expire": puts(6, String, { ttlSeconds: 1 }),
  "transactions that overwrite": puts(12, () => "same"),
  "large values": (_cluster, client) => client.put("load/large", Buffer.alloc(16 * 1024)),
  "appends to one stream": (_cluster, client) => client.stream("load-0").append([{ body: "x" }]),
  "appends to many streams": (_cluster, client, step) =>
    client.stream(`load-${step % STREAMS}`).append([{ body: "x" }]),
};

/** Runs `act` while the load is sent to the leader. */
async function beside(
  cluster: SimulatedCluster,
  load: Load,
  roundTripMs: number,
  act: (client: Client) => Promise<void>,
): Promise<void> {
  const client = await cluster.connect({ endpoints: [cluster.endpoint((await cluster.leader()).name)] });
  await Promise.all(
    Array.from({ length: STREAMS }, (_, at) => client.stream(`load-${at}`).create({ keepMs: 500 })),
  );
  for (const from of cluster.machines.values())
    for (const to of cluster.machines.values())
      cluster.world.network.impair({ from, to, lane: null, delayMs: roundTripMs / 2 });
  const state = { isOver: false };
  const acting = act(client).finally(() => (state.isOver = true));
  acting.catch(() => undefined);
  const sent: Promise<unknown>[] = [];
  for (; !state.isOver; await pause(STEP_MS)) sent.push(load(cluster, client, sent.length));
  await Promise.all([acting, ...sent]);
}

/** Returns the titles of what `health` finds, and the work that the leader's metric names. */
async function reports(cluster: SimulatedCluster): Promise<string[]> {
  const { text } = await cluster.page((await cluster.leader()).name, "/metrics");
  return [
    ...findingsOf(await cluster.statuses(), { nowMs: 0 }).map(({ title }) => title),
    ...[...text.matchAll(/^raftkv_overdue\{.*work="([^"]+)".* 1$/gm)].map(([, work]) => work ?? ""),
  ];
}

/** Gives each kind of work something to do, and returns the kinds that have not done it in time. */
async function lateWork(cluster: SimulatedCluster, client: Client, leader: string): Promise<string[]> {
  const metric = (name: string): Promise<number> => cluster.metric(leader, `raftkv_${name}`);
  const stream = client.stream("probe");
  const [lease] = await Promise.all([client.lease({ ttlSeconds: 2 }), stream.create({ keepMs: 1_000 })]);
  lease.stop();
  const [{ revision }, hashChecks] = await Promise.all([
    client.put("ttl", "x", { ttlSeconds: 1 }),
    metric("hash_checks_total"),
    client.put("leased", "x", { lease: lease.id }),
    stream.append([{ body: "record" }]),
  ]);
  await pause(800);
  let watched = 0;
  void (async () => {
    for await (const _ of client.watch({ prefix: "" }, { fromRevision: revision })) watched += 1;
  })();
  await pause(DONE_MS - 800);
  const statuses = await cluster.statuses();
  const info = await stream.info();
  const isDone = {
    "key expiry": (await client.get("ttl")) === null,
    "lease expiry": (await client.get("leased")) === null,
    retention: info?.first === 1,
    compaction: (await metric("store_compaction_floor")) >= revision,
    "garbage collection": (await metric("store_collected_revision")) >= revision,
    "hash checks": (await metric("hash_checks_total")) > hashChecks,
    "a late watch": watched > 0 && (await metric("watches_behind")) === 0,
    backup: (await metric("backup_lag_seconds")) < DONE_MS / 1_000,
    replication: statuses.every((status) => status.revision >= revision && status.lag === null),
    "nothing overdue": (await reports(cluster)).length === 0,
    // Trimming speeds up only once it is late, so its backlog rises and falls. A growing one stays above the limit.
    trimming: await until(
      "few chunks wait",
      async () => (await metric("stream_chunks_waiting")) < DONE_MS / STEP_MS / 2,
      { limitMs: DONE_MS / 2 },
    ).catch(() => false),
  };
  return Object.entries(isDone).flatMap(([work, done]) => (done ? [] : work));
}

/** CI tries the loads that can starve expiry and trimming. */
const isShort = (load: string, roundTripMs: number): boolean =>
  roundTripMs > 0 && /leases|expire|many streams/.test(load);

describe("background work under a steady load (C29)", () => {
  for (const roundTripMs of [0, 100])
    for (const [what, load] of Object.entries(LOADS))
      it(`keeps up beside ${what}, with ${roundTripMs} ms between the members${isShort(what, roundTripMs) ? "" : " @long"}`, () =>
        simulate(
          { settings: { ...SETTINGS, backupEveryMs: 1_000 }, tuning: SMALL_STEPS },
          (cluster, { name }) =>
            beside(cluster, load, roundTripMs, async (client) => {
              await pause(WARM_UP_MS);
              expect(await lateWork(cluster, client, name)).to.deep.equal([]);
              expect(await reports(cluster)).to.deep.equal([]);
            }),
        ));

  const overloads = {
    "lease expiry": LOADS["leases that run out"] as Load,
    "key expiry": puts(25, String, { ttlSeconds: 1 }),
    "stream trimming": (_cluster, client) =>
      Promise.all([1, 2, 3, 4].map(() => client.stream("load-0").append([{ body: "x" }]))),
  } satisfies Record<string, Load>;
  for (const [work, load] of Object.entries(overloads))
    it(`reports ${work} for as long as even its largest steps do not keep up${work === "lease expiry" ? "" : " @long"}`, () =>
      simulate(
        { settings: { electionTimeoutMs: 3_000, maxLeaseExpiryKeys: 10 }, tuning: SMALL_STEPS },
        async (cluster, { name }) => {
          await beside(cluster, load, 500, async () => {
            await until("it is reported", async () => (await reports(cluster)).includes(work), SLOWLY);
            expect(await reports(cluster)).to.include(`${work} is overdue on ${name}`);
          });
          await until("all is well", async () => (await reports(cluster)).length === 0, SLOWLY);
        },
      ));

  // A turn of the event loop takes no virtual time, so a late collector would always keep up.
  const longTurns: Tuning = { lagMs: (step) => (step === "collecting garbage" ? 50 : 0) };
  it("reports garbage collection for as long as it loses ground @long", () =>
    simulate(
      {
        nodes: 1,
        settings: { historyKeepMs: 1_000, checkpointIntervalMs: 500 },
        tuning: { ...SMALL_STEPS, ...longTurns },
      },
      async (cluster) => {
        await beside(cluster, LOADS["transactions that overwrite"] as Load, 0, async () => {
          await until("it is reported", async () => (await reports(cluster)).length === 2, SLOWLY);
          expect(await reports(cluster)).to.deep.equal([
            "garbage collection is overdue on n1",
            "garbage collection",
          ]);
        });
        await until("all is well", async () => (await reports(cluster)).length === 0, SLOWLY);
      },
    ));

  it("slows a heavy writer until overdue work has caught up, and never stops it @long", () =>
    simulate({ settings: { electionTimeoutMs: 3_000 }, tuning: SMALL_STEPS }, (cluster) =>
      beside(
        cluster,
        async () => undefined,
        500,
        async (client) => {
          const flood = { puts: 0, isOver: false };
          const callers = Array.from({ length: 250 }, async () => {
            while (!flood.isOver)
              await client.put(`k/${flood.puts++}`, Buffer.alloc(1_500), {
                ttlSeconds: 1,
                timeoutMs: 60_000,
              });
          });
          // The answers come in one wave for each round trip, so a single second may see only half of the rate.
          const rate = async (seconds: number): Promise<number> => {
            await pause(1_000);
            const before = flood.puts;
            await pause(seconds * 1_000);
            return (flood.puts - before) / seconds;
          };
          const free = await rate(3);
          await until("it is overdue", async () => (await reports(cluster)).includes("key expiry"), SLOWLY);
          expect(await rate(1)).to.be.within(1, free / 4);
          await until("it has caught up", async () => (await reports(cluster)).length === 0, SLOWLY);
          expect(await rate(3)).to.be.above(free / 2);
          flood.isOver = true;
          await Promise.all(callers);
        },
      ),
    ));

  it("reports a backup whose bucket is too slow", () =>
    simulate({ settings: DEFAULT_PERIODS }, async (cluster) => {
      cluster.backup.bucket.latencyMs = 600_000;
      await writeFor(cluster, await cluster.connect(), 130_000, 5_000);
      expect(await reports(cluster)).to.include.members(["the backup is behind", "backup"]);
    }));

  const slowByDefault: Tuning = {
    constants: {
      "a snapshot's default bandwidth": 65_536,
      "a backup's object": 65_536,
      "log between a backup's snapshots": 2_000_000,
    },
  };
  for (const limit of [{}, { snapshotBytesPerSecond: 65_536 }])
    it(`paces a backup's late snapshot only by the operator's limit: ${JSON.stringify(limit)} @long`, () =>
      simulate({ settings: { ...BACKUP, ...limit, backupEveryMs: 200 }, tuning: slowByDefault }, (cluster) =>
        beside(cluster, LOADS["large values"] as Load, 0, async () => {
          await pause(2_000);
          let snapshots = 0;
          cluster.backup.onStored = (object) => (snapshots += Number(object.includes("/snapshots/")));
          await pause(10_000);
          expect(snapshots === 0).to.equal("snapshotBytesPerSecond" in limit);
        }),
      ));
});
