// Writers never pause while members come and go. No setting limits the log or the snapshots, unless a test says so. The
// defaults are scaled down instead, so that a few megabytes do what gigabytes would. All times are virtual.
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { Tuning, SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { TAKES_RECORDS } from "../../dist/group/snapshot/wire.js";
import { findingLine, findingsOf } from "../../dist/service/findings.js";
import { allVote, probe, restartEmpty } from "../support/auto-cluster.js";
import { linesLike } from "../support/simulated-backup.js";

const KIB = 1024;
const VALUE = Buffer.alloc(4 * KIB, 1);
const WRITERS = 4;
const WRITE_EVERY_MS = 100;
const WRITTEN_BYTES_PER_MS = (WRITERS * VALUE.length) / WRITE_EVERY_MS;
const LINK_BYTES_PER_MS = 2_000;
/** A start, new connections and an election take at most this long together. */
const OVERHEAD_MS = 2_500;

const SMALL_LOGS = {
  checkpointBytes: 64 * KIB,
  logKeepActiveBytes: 2_048 * KIB,
  logKeepSnapshotBytes: 2_048 * KIB,
};
const SCALED_DOWN: Tuning = {
  constants: { "the log's default tail": 128 * KIB, "a snapshot's default bandwidth": 64 * KIB },
};
/** Only a snapshot of records gives way to clients, so these members ask for records, as after a failed copy (S22). */
const TAKING_RECORDS: Tuning = {
  constants: { ...SCALED_DOWN.constants, "a snapshot's first form": TAKES_RECORDS },
};

/** Returns the time in which a member must have received `bytes`: it has to use half of what the writers leave. */
const boundMs = (bytes: number): number =>
  OVERHEAD_MS + (2 * bytes) / (LINK_BYTES_PER_MS - WRITTEN_BYTES_PER_MS);

interface Load {
  /** The acknowledged bytes, and the longest time that a put has taken. */
  bytes: number;
  longestMs: number;
  /** The leader comes first, and the others are in random order. */
  readonly names: [string, string, string, ...string[]];
}

/** Runs a scene beside the writers. It fails if a put fails, or if the replicas differ at the end. */
function underLoad(
  options: Parameters<typeof simulate>[0],
  scene: (cluster: SimulatedCluster, load: Load) => Promise<void>,
) {
  return simulate(
    { tuning: SCALED_DOWN, ...options, settings: { ...SMALL_LOGS, ...options.settings } },
    async (cluster, { name }) => {
      const { world } = cluster;
      world.network.bytesPerMs = LINK_BYTES_PER_MS;
      const client = await cluster.connect({ timeoutMs: 120_000 });
      const load = {
        bytes: 0,
        longestMs: 0,
        names: [name, ...world.random.shuffled(cluster.others(name))],
      } as Load;
      const state = { isOver: false };
      const writers = Array.from({ length: WRITERS }, async (_, writer) => {
        while (!state.isOver) {
          const sentMs = world.nowMs;
          await client.put(`k/${writer}`, VALUE);
          load.bytes += VALUE.length;
          load.longestMs = Math.max(load.longestMs, world.nowMs - sentMs);
          await pause(Math.max(0, sentMs + WRITE_EVERY_MS - world.nowMs));
        }
      });
      await pause(1_000);
      await scene(cluster, load);
      state.isOver = true;
      await Promise.all(writers);
      expect(new Set((await cluster.converged()).map(({ stateHash }) => stateHash)).size).to.equal(1);
    },
  );
}

/** Returns the bytes that are written meanwhile, which are at least `bytes`. */
async function written(load: Load, bytes: number): Promise<number> {
  const from = load.bytes;
  await until("enough is written", () => load.bytes - from >= bytes, { everyMs: 20, limitMs: 120_000 });
  return load.bytes - from;
}

async function expectBack(cluster: SimulatedCluster, name: string, withinMs: number, snapshots: number) {
  const fromMs = cluster.world.nowMs;
  await until(`${name} votes`, async () => (await cluster.page(name, "/voting")).status === 200);
  expect(cluster.world.nowMs - fromMs, "the time to catch up").to.be.below(withinMs);
  expect(await cluster.metric(name, "raftkv_snapshots_received_total"), "snapshots").to.equal(snapshots);
}

async function findings(cluster: SimulatedCluster): Promise<string> {
  return findingsOf(await cluster.statuses(), { nowMs: 0 })
    .map(findingLine)
    .join("\n");
}

describe("a member that returns to a busy cluster (R35, R39)", () => {
  for (const nodes of [3, 5])
    for (const second of ["leader", "follower"])
      it(`goes on from the log, if a ${second} of ${nodes} members dies at about that time${nodes === 3 && second === "leader" ? "" : " @long"}`, () =>
        underLoad({ nodes }, async (cluster, load) => {
          const { random } = cluster.world;
          const [leader, away, other, longDead] = load.names;
          if (longDead !== undefined) {
            cluster.kill(longDead);
            await written(load, 2_500 * KIB);
          }
          cluster.kill(away);
          const missed = await written(load, (400 + random.below(800)) * KIB);
          cluster.launch(away);
          await pause(random.below(300));
          cluster.kill(second === "leader" ? leader : other);
          await expectBack(cluster, away, boundMs(missed), 0);
          await written(load, 32 * KIB);
          expect(load.longestMs, "the longest put").to.be.below(boundMs(missed));
        }));

  for (const trouble of ["is killed", "cannot write its log"])
    it(`gets its snapshot at full speed once the other follower ${trouble}${trouble === "cannot write its log" ? "" : " @long"}`, () =>
      underLoad({ tuning: TAKING_RECORDS }, async (cluster, load) => {
        const [leader, away, other] = load.names;
        cluster.kill(away);
        await written(load, 2_500 * KIB);
        cluster.launch(away);
        const mend = cluster.holdLog(other);
        if (trouble === "is killed") cluster.kill(other);
        // Reads go on without a commit, so the leader does not take the cluster for idle.
        const reader = await cluster.connect({ endpoints: [cluster.endpoint(leader)] });
        const state = { reads: true };
        const reading = (async () => {
          for (; state.reads; await pause(30)) await reader.get("absent");
        })();
        // The snapshot's first chunks may still wait for the limit.
        const withinMs = 2_000 + boundMs(load.bytes);
        await expectBack(cluster, away, withinMs, 1);
        await written(load, 32 * KIB);
        expect(load.longestMs, "the longest put").to.be.below(withinMs);
        state.reads = false;
        await reading;
        if (trouble !== "is killed") mend();
      }));

  it("votes after one snapshot if it has lost its disk", () =>
    underLoad(
      { tuning: TAKING_RECORDS, settings: { auto: true, replaceAfterMs: 1_000 } },
      async (cluster, load) => {
        const [, away] = load.names;
        await written(load, 1_200 * KIB);
        restartEmpty(cluster, away);
        await until("the snapshot begins", () => linesLike(cluster, /receiving a snapshot of/) > 0);
        // The snapshot gives way until an eighth of the log that is kept for it has been written.
        await expectBack(cluster, away, (512 * KIB) / WRITTEN_BYTES_PER_MS + boundMs(load.bytes), 1);
        await allVote(cluster);
        expect(load.longestMs, "the longest put").to.be.below(OVERHEAD_MS);
      },
    ));

  it("is held to the operator's numbers, even if they equal the defaults, and a finding names them", () =>
    underLoad(
      { settings: { snapshotBytesPerSecond: "64KiB", logKeepBytes: "128KiB" } },
      async (cluster, load) => {
        const [leader, away] = load.names;
        cluster.kill(away);
        await written(load, 1_200 * KIB);
        cluster.launch(away);
        await pause(10_000);
        expect(await cluster.metric(leader, "raftkv_snapshot_sent_bytes_total")).to.be.within(1, 800 * KIB);
        expect(await findings(cluster))
          .to.include(`${away} is held back by --snapshot-bytes-per-second of ${leader}`)
          .and.include(`${away} is lagging: it is receiving a snapshot`);
        await until(
          "the log's limit is named",
          async () => (await findings(cluster)).includes("held back by --log-keep-snapshot-bytes"),
          { everyMs: 500 },
        );
        cluster.kill(away);
        await until("no limit is named", async () => (await findings(cluster)) === "", { everyMs: 500 });
      },
    ));

  it("says how far it is behind, and whether it gains", () =>
    underLoad({}, async (cluster, load) => {
      const [leader, away] = load.names;
      const release = cluster.cut(leader, away, "bulk");
      await pause(2_000);
      expect(await probe(cluster, away, "/ready")).to.match(
        /^503 .*is \d+ entries behind and losing \d+ more each second/,
      );
      release();
      await until("nothing is wrong", async () => (await findings(cluster)) === "");

      cluster.kill(away);
      await written(load, 1_400 * KIB);
      cluster.world.network.bytesPerMs = 400;
      cluster.launch(away);
      const gaining = new RegExp(
        `^${away} is lagging: it is \\d+ entries behind and gaining, about \\w+ left`,
      );
      await until("it gains", async () => gaining.test(await findings(cluster)));
      await until("nothing is wrong", async () => (await findings(cluster)) === "");
    }));

  for (const delayMs of [0, 100])
    it(`does not hand over to one that replays its log too, ${delayMs} ms away (R36)`, () =>
      simulate({ settings: { fsmSyncMode: "sync", electionTimeoutMs: 1_000 } }, async (cluster) => {
        const { names, world } = cluster;
        const client = await cluster.connect({ timeoutMs: 120_000 });
        for (let key = 0; key < 20; key += 1) await client.put(`k/${key}`, VALUE);
        await cluster.converged();
        for (const name of names) cluster.kill(name);
        // No leader is elected, and so nothing is replayed, before the stores' disks stand still.
        const cuts = names.flatMap((from) => cluster.others(from).map((to) => cluster.cut(from, to)));
        for (const name of names) cluster.launch(name);
        await until("the stores are open", () => linesLike(cluster, /opened group 1/) === 2 * names.length);
        const thaws = names.map((name) => {
          const { disk } = cluster.machine(name);
          disk.mounts.push("/data/groups");
          return disk.freeze("/data/groups");
        });
        world.network.latencyMs += delayMs;
        for (const end of cuts) end();
        await cluster.leader();
        await pause(3_000);
        expect(linesLike(cluster, /handing over/)).to.equal(0);
        for (const thaw of thaws) thaw();
        await client.put("k/0", VALUE);
      }));

  it("hands over at once if it is elected while its store is far behind its log (R36)", () =>
    underLoad({ settings: { fsmSyncMode: "sync" } }, async (cluster, load) => {
      const [leader, slow, other] = load.names;
      const { disk } = cluster.machine(slow);
      disk.mounts.push("/data/groups");
      const thaw = disk.freeze("/data/groups");
      await pause(3_000);
      // The slow member gets the longest log, so that no other can win.
      cluster.cut(leader, other, "bulk");
      await written(load, 16 * KIB);
      cluster.kill(leader);
      await written(load, 64 * KIB);
      expect((await cluster.leader()).name).to.equal(other);
      expect(linesLike(cluster, /handing over to n\d, because this node is \d+ entries behind/)).to.equal(1);
      await pause(6_000);
      expect(load.longestMs, "the longest put").to.be.below(OVERHEAD_MS);
      thaw();
    }));
});
