// A follower returns with a long backlog. The sizes are scaled down, and a store takes its time. All times are virtual.
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { Tuning, SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { linesLike } from "../support/simulated-backup.js";
import { flipInRecord } from "../support/store-damage.js";

const KIB = 1024;
const VALUE = Buffer.alloc(4 * KIB, 1);
const MISSED = 600;
const SOON = { everyMs: 5 };

/** A store applies a backlog at 800 bytes a millisecond, and so needs three seconds for what was missed. */
const SLOW_STORE: Tuning = { lagMs: (step, count) => (step === "reporting results" && count >= 4 ? 20 : 0) };
/** Either kind of cost lets an entry hold the store back for 5 ms. */
const COSTS = { bySize: { entryMs: 0, bytesPerMs: 800 }, byNumber: { entryMs: 5, bytesPerMs: Infinity } };
const limitsWith = (costs: typeof COSTS.bySize) => ({
  raftLimits: { messageBytesMax: 16 * KIB, inflightBytesMax: 128 * KIB },
  catchUpLimits: {
    backlogBytesMin: 256 * KIB,
    batchBytesMax: 20 * KIB,
    fetchingBatchBytesMax: 20 * KIB,
    aheadMsMax: 200,
    msMax: 1_000,
    ...costs,
  },
});
/** These rates bring a window of entries every 16, 130 and 520 ms. */
const LINK = { fast: 8_000, middling: 1_000, slow: 250 };

interface Scene {
  readonly cluster: SimulatedCluster;
  readonly client: Client;
  readonly leader: string;
  readonly away: string;
  readonly other: string;
  /** Waits until the returned member's log or store has this share of what it has missed, and returns its status. */
  readonly reaches: (
    part: "lastIndex" | "appliedIndex",
    share: number,
  ) => ReturnType<SimulatedCluster["status"]>;
  /** Returns the share of the missed entries that lie at or below an index. */
  readonly shareOf: (index: number) => number;
}

/** Lets a follower miss many puts, and starts it again. `before` runs before it dies, `prepare` before that start. */
function returning(
  {
    bytesPerMs,
    prepare,
    missed = MISSED,
    before,
    ...options
  }: Parameters<typeof simulate>[0] & {
    readonly bytesPerMs: number;
    readonly missed?: number;
    readonly before?: (client: Client) => Promise<unknown>;
    readonly prepare?: (cluster: SimulatedCluster, away: string) => void;
  },
  play: (scene: Scene) => Promise<void>,
): Promise<void> {
  return simulate(
    { tuning: SLOW_STORE, parts: limitsWith(COSTS.bySize), ...options },
    async (cluster, { name: leader, lastIndex: from }) => {
      const [away = "", other = ""] = cluster.others(leader);
      const client = await cluster.connect();
      await before?.(client);
      await cluster.settled();
      cluster.kill(away);
      for (let at = 0; at < missed; at += 1) await client.put(`missed/${at}`, VALUE);
      await cluster.settled();
      const shareOf = (index: number): number => (index - from) / missed;
      const reaches: Scene["reaches"] = (part, share) =>
        until(
          `${part} has ${share} of what was missed`,
          async () => {
            const status = await cluster.status(away);
            return shareOf(status[part]) >= share && status;
          },
          SOON,
        );
      cluster.world.network.bytesPerMs = bytesPerMs;
      prepare?.(cluster, away);
      cluster.launch(away);
      await play({ cluster, client, leader, away, other, reaches, shareOf });
      expect(await client.count({ prefix: "missed/" })).to.equal(missed);
      expect(new Set((await cluster.converged()).map(({ stateHash }) => stateHash)).size).to.equal(1);
    },
  );
}

describe("a member that is behind fetches the log first (R42)", () => {
  it("and is not ready until its store has caught up", () =>
    returning({ bytesPerMs: LINK.fast }, async ({ away, cluster, reaches, shareOf }) => {
      expect(shareOf((await reaches("lastIndex", 0.9)).appliedIndex)).to.be.below(0.04);
      await reaches("lastIndex", 1);
      while ((await cluster.page(away, "/ready")).status !== 200) await pause(50);
      expect(shareOf((await cluster.status(away)).appliedIndex)).to.be.at.least(1);
    }));

  it("also if only the number of entries counts, and not their size", () =>
    returning({ bytesPerMs: LINK.fast, parts: limitsWith(COSTS.byNumber) }, async ({ reaches, shareOf }) => {
      expect(shareOf((await reaches("lastIndex", 0.9)).appliedIndex)).to.be.below(0.04);
    }));

  it("and never shows its checkpoint while the replay of its own log is held back (S3)", () => {
    const { raftLimits, catchUpLimits } = limitsWith(COSTS.byNumber);
    return returning(
      {
        bytesPerMs: LINK.middling,
        parts: { raftLimits, catchUpLimits: { ...catchUpLimits, entryMs: 50, msMax: 5_000 } },
        // The first batch may be applied before the first append arrives.
        before: async (client) => {
          for (let at = 0; at < 100; at += 1) await client.put("own", VALUE);
          await client.put("flag", "on");
        },
      },
      async ({ away, cluster, reaches }) => {
        await reaches("lastIndex", 0.9);
        expect((await cluster.status(away)).revision, "the replay is held back").to.be.below(100);
        const { text } = await cluster.page(away, "/ready");
        expect(JSON.parse(text).condition, text).to.equal("starting");
        const answer = await cluster.request(away, "POST /v3/maintenance/status", {}, "{}");
        expect(Number(JSON.parse(answer.text).header.revision)).to.be.above(101);
      },
    );
  });

  it("also when it falls behind a second time", () =>
    returning({ bytesPerMs: LINK.fast }, async ({ away, client, cluster, leader }) => {
      await until(
        "it is ready",
        async () => (await cluster.page(away, "/ready").catch(() => null))?.status === 200,
      );
      const { lastIndex: from } = await cluster.settled();
      const mend = cluster.cut(leader, away, "bulk");
      for (let at = 0; at < MISSED; at += 1) await client.put("again", VALUE);
      mend();
      const { appliedIndex } = await until(
        "it has fetched most",
        async () => {
          const status = await cluster.status(away);
          return status.lastIndex > from + 0.9 * MISSED && status;
        },
        SOON,
      );
      expect((appliedIndex - from) / MISSED).to.be.below(0.04);
    }));

  it("but applies in the pauses of a slow link", () =>
    returning({ bytesPerMs: LINK.slow }, async ({ reaches, shareOf }) => {
      for (const share of [0.2, 0.5, 1])
        expect(shareOf((await reaches("lastIndex", share)).appliedIndex)).to.be.above(share - 0.07);
    }));

  it("but applies and takes checkpoints if the fetching does not end", () =>
    returning(
      { bytesPerMs: LINK.middling, settings: { checkpointBytes: "128KiB" } },
      async ({ away, cluster, reaches, shareOf }) => {
        expect(shareOf((await reaches("lastIndex", 0.25)).appliedIndex)).to.be.below(0.05);
        const checkpoints = new RegExp(`${away}.*checkpoint at`);
        const before = cluster.world.lines.filter(({ source, text }) =>
          checkpoints.test(source + text),
        ).length;
        expect(shareOf((await reaches("lastIndex", 0.95)).appliedIndex)).to.be.above(0.25);
        expect(
          cluster.world.lines.filter(({ source, text }) => checkpoints.test(source + text)).length,
        ).to.be.above(before);
      },
    ));

  it("but does not let its store wait on a disk without space to spare", () =>
    returning(
      {
        bytesPerMs: LINK.middling,
        settings: { spaceReserveBytes: "64MiB" },
        prepare: (cluster, away) => {
          const { disk } = cluster.machine(away);
          disk.capacityBytes = 64 * KIB * KIB;
          Object.defineProperty(disk, "freeBytes", { value: 36 * KIB * KIB });
        },
      },
      async ({ reaches, shareOf }) => {
        expect(shareOf((await reaches("lastIndex", 0.25)).appliedIndex)).to.be.above(0.1);
      },
    ));

  it("but does not let its store wait for a small gap, as in a flood", () =>
    returning({ bytesPerMs: LINK.middling, missed: 60 }, async ({ reaches, shareOf }) => {
      expect(shareOf((await reaches("lastIndex", 0.9)).appliedIndex)).to.be.above(0.25);
    }));

  it("and its hash matches after the backlog, with no alarm", () =>
    returning(
      { bytesPerMs: LINK.fast, settings: { hashCheckIntervalMs: 100, hashCheckPercent: 100 } },
      async ({ away, cluster, reaches }) => {
        const { lastIndex } = await reaches("lastIndex", 1);
        await until("it matches", async () => (await cluster.status(away)).hashComparedIndex >= lastIndex);
        for (const { hashAlarm } of await cluster.statuses()) expect(hashAlarm).to.equal(null);
      },
    ));

  it("and heals a store that is damaged beside a long unapplied log", () =>
    returning({ bytesPerMs: LINK.fast }, async ({ away, cluster, reaches }) => {
      await reaches("appliedIndex", 0.2);
      await cluster.stop(away);
      flipInRecord(cluster, away);
      cluster.launch(away);
      await until("it has healed", () => linesLike(cluster, /the store is whole again/) > 0);
    }));

  it("and takes a snapshot in place of its backlog @long", () => {
    const kept = { logKeepBytes: "3MiB", logKeepActiveBytes: "3MiB", logKeepSnapshotBytes: "3MiB" };
    const settings = { ...kept, checkpointBytes: "128KiB" };
    return returning(
      { bytesPerMs: LINK.fast, settings },
      async ({ away, client, cluster, leader, reaches }) => {
        await reaches("lastIndex", 0.9);
        const mend = cluster.cut(leader, away, "bulk");
        for (let at = 0; at < 20; at += 1) await client.put("large", Buffer.alloc(256 * KIB, at));
        mend();
        await until(
          "it has one",
          async () => (await cluster.metric(away, "raftkv_snapshots_received_total")) > 0,
        );
      },
    );
  });

  it("and replays a long unapplied log after a power loss", () =>
    returning({ bytesPerMs: LINK.fast }, async ({ away, cluster, reaches }) => {
      await reaches("lastIndex", 1);
      cluster.machine(away).losePower();
      await cluster.start(away);
    }));

  it("and leads if no other member has the data", () =>
    returning({ bytesPerMs: LINK.fast, witnesses: 1 }, async ({ away, client, cluster, leader, reaches }) => {
      await reaches("lastIndex", 1);
      cluster.kill(leader);
      await client.put("after", "1");
      expect((await cluster.leader()).name).to.equal(away);
    }));

  it("and hands over at once if its log wins an election", () =>
    returning({ bytesPerMs: LINK.fast }, async ({ client, cluster, leader, other, reaches }) => {
      await reaches("lastIndex", 1);
      // The returned member gets the longest log, so that no other can win.
      cluster.cut(leader, other, "bulk");
      await client.put("longest", "1");
      cluster.kill(leader);
      await client.put("after", "1");
      expect((await cluster.leader()).name).to.equal(other);
      expect(linesLike(cluster, /handing over to n\d, because this node is still applying/)).to.equal(1);
    }));

  it("and is not chosen by a leader that stops, despite a higher priority", () =>
    returning(
      {
        bytesPerMs: LINK.fast,
        settings: { leaderPriority: 1 },
        prepare: (cluster, away) => cluster.configure(away, { leaderPriority: 2 }),
      },
      async ({ away, cluster, leader, other, reaches }) => {
        // The member first meets the leader without its entries, so that it takes itself for fit.
        const mend = cluster.cut(leader, away, "bulk");
        await until("it knows the leader", async () => (await cluster.status(away)).leader !== null, SOON);
        await pause(200);
        mend();
        await reaches("lastIndex", 1);
        await pause(50);
        await cluster.stop(leader);
        expect((await cluster.leader()).name).to.equal(other);
        expect(await cluster.metric(away, "raftkv_elections_won_total")).to.equal(0);
      },
    ));
});

describe("a second member that dies during a return (R42)", () => {
  const STAGES = [
    ["lastIndex", -Infinity],
    ["lastIndex", 0.3],
    ["lastIndex", 1],
    ["appliedIndex", 0.5],
    ["appliedIndex", 1],
  ] as const;
  for (const second of ["leader", "other"] as const)
    for (const [part, share] of STAGES)
      it(`loses no write and makes no read stale: the ${second}, when ${part} has ${Math.max(0, share)} of the backlog${second === "leader" || share === 0.3 ? "" : " @long"}`, () =>
        returning({ bytesPerMs: LINK.fast }, async (scene) => {
          const { away, client, cluster, reaches } = scene;
          const state = { isOver: false, acknowledged: 0, reads: 0 };
          const writing = (async () => {
            for (; !state.isOver; await pause(10)) {
              await client.put(`new/${state.acknowledged}`, "");
              state.acknowledged += 1;
            }
          })();
          const reading = (async () => {
            for (; !state.isOver; await pause(20)) {
              const key = state.acknowledged === 0 ? `missed/${MISSED - 1}` : `new/${state.acknowledged - 1}`;
              const answer = await cluster.page(away, `/kv/${key}`).catch(() => null);
              expect(answer?.status, key).not.to.equal(404);
              if (answer?.status === 200) state.reads += 1;
            }
          })();
          await reaches(part, share);
          await pause(cluster.world.random.below(30));
          cluster.kill(scene[second]);
          const [killedMs, before] = [cluster.world.nowMs, state.acknowledged];
          await until("writes go on", () => state.acknowledged > before + 1, SOON);
          expect(cluster.world.nowMs - killedMs, "the pause, where the store needs 3 s").to.be.below(1_500);
          await until("the returned member answers reads", () => state.reads > 5);
          state.isOver = true;
          await Promise.all([writing, reading]);
          expect(await client.count({ prefix: "new/" })).to.equal(state.acknowledged);
        }));
});
