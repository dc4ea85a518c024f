// The cluster keeps a replicated record of its backup: the location, the encryption key, the retention, and the period
// that it promises to restore. Members report each deviation as a "finding", until it is repaired or an operator
// accepts it. The finding "key" is about a member's key file, and "strayKey" means that a leader has encrypted with
// another key than the recorded one. In the bucket, snapshots/ has the manifests and parts/ their data.
import { failure, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { seal } from "../../dist/backup/format/seal.js";
import { SLOWLY } from "../support/auto-cluster.js";
import { NO_BACKUP, VERIFYING, accept, finds, lead, restart, startCopy } from "../support/promised-backup.js";
import {
  SHORT_LOG,
  SHORT_PERIODS,
  backedUp,
  leaderReports,
  linesLike,
  restoredValue,
  writeFor,
} from "../support/simulated-backup.js";

const ALONE = { nodes: 1, settings: SHORT_PERIODS };
const SHORT_RETENTION = { nodes: 1, settings: { ...SHORT_PERIODS, backupKeepMs: 10_000 } };

/** The key files that every simulated machine has beside the usual one. The first key in a file encrypts. */
const NEW_KEY_ONLY = "/other.key";
const NEW_AND_OLD_KEY = "/both.key";
/** A member that is limited to log format 8 stands for a release without the record. */
const OLD_RELEASE = { logFormat: 8 };
/** The objects that tests damage: a snapshot's first part, and the fifth log object. */
const DAMAGED_OBJECTS = [
  { kind: "parts", at: 0 },
  { kind: "log", at: 4 },
];

function upgradeAtNextStart(cluster: SimulatedCluster): void {
  cluster.partsOf.clear();
}

/** Waits until a member has exactly these findings. */
function untilFindings(cluster: SimulatedCluster, name: string, findings: string[]) {
  return finds(cluster, name, ...findings);
}

/** Writes the key "first" and then other keys for `ms`, and waits for the backup. Returns the revision of "first". */
async function fillBackup(cluster: SimulatedCluster, ms = 1_000): Promise<number> {
  await untilFindings(cluster, "n1", []);
  const client = await cluster.connect();
  const { revision } = await client.put("first", "value");
  await writeFor(cluster, client, ms, 50);
  await client.close();
  await backedUp(cluster);
  return revision;
}

function flipBit({ backup }: SimulatedCluster, name = ""): void {
  const object = backup.bucket.objects.get(name) as Buffer;
  object.writeUInt8(object.readUInt8(50) ^ 1, 50);
}

/** Writes until a cluster with a short retention has so many snapshots. */
async function writeSnapshots(cluster: SimulatedCluster, count: number): Promise<void> {
  const client = await cluster.connect();
  while (cluster.backup.bucket.names("/snapshots/").length < count) await writeFor(cluster, client, 500);
  await client.close();
}

/** Wipes all members, and restarts them with --auto-restore. */
async function loseDisks(cluster: SimulatedCluster): Promise<void> {
  const initialCluster = cluster.names.map((name) => `${name}=${cluster.peer(name)}`).join();
  for (const name of cluster.names) cluster.kill(name);
  for (const name of cluster.names) {
    cluster.wipe(name);
    cluster.configure(name, {
      init: undefined,
      join: undefined,
      auto: true,
      autoRestore: true,
      initialCluster,
    });
    cluster.launch(name);
  }
}

describe("the cluster's record of its backup (B12)", () => {
  it("reports a restart without the backup settings, until an operator accepts the backup's end", () =>
    simulate(ALONE, async (cluster) => {
      await fillBackup(cluster);
      await restart(cluster, ["n1"], NO_BACKUP);
      await untilFindings(cluster, "n1", ["stopped"]);
      expect(await cluster.metric("n1", "raftkv_backup_findings")).to.equal(1);
      await accept(cluster);
      await restart(cluster, ["n1"], {});
      expect((await cluster.settled()).backupPromise).to.equal(null);
    }));

  it("reports a changed location and key until accepted, and an old key that is dropped too early", () =>
    simulate(ALONE, async (cluster) => {
      await fillBackup(cluster);
      await restart(cluster, ["n1"], { backupTo: "/moved", backupKeyFile: NEW_AND_OLD_KEY });
      await untilFindings(cluster, "n1", ["location", "key", "strayKey"]);
      await accept(cluster);
      await untilFindings(cluster, "n1", []);
      await restart(cluster, ["n1"], { backupKeyFile: NEW_KEY_ONLY });
      await untilFindings(cluster, "n1", ["key"]);
    }));

  it("keeps its verification after a needless acceptance, and is soon verified after a real one", () =>
    simulate({ nodes: 1, settings: { ...SHORT_PERIODS, backupVerifyMs: "1d" } }, async (cluster) => {
      const verified = async () => (await cluster.leader()).backupPromise?.verifiedMs ?? null;
      const first = await until("it is verified", verified, SLOWLY);
      await accept(cluster);
      expect(await verified()).to.equal(first);
      cluster.backup.bucket.objects.clear();
      await untilFindings(cluster, "n1", ["loss"]);
      await accept(cluster);
      await pause(5_000);
      expect(await verified()).to.be.above(first);
    }));

  it("reports a key that a leader used only briefly, and becomes restorable without that key", () =>
    simulate(ALONE, async (cluster) => {
      await fillBackup(cluster);
      await restart(cluster, ["n1"], { backupKeyFile: NEW_AND_OLD_KEY });
      await (await cluster.connect()).put("later", "value");
      await backedUp(cluster);
      await restart(cluster, ["n1"], SHORT_PERIODS);
      await untilFindings(cluster, "n1", ["strayKey"]);
      await until("the kept key restores", () => restoredValue(cluster, null, "later"), SLOWLY);
    }));

  it("reports a location that is empty after a restart, until the objects are back", () =>
    simulate(ALONE, async (cluster) => {
      const { objects } = cluster.backup.bucket;
      const first = await fillBackup(cluster);
      await cluster.stop("n1");
      const unmounted = new Map(objects);
      objects.clear();
      await cluster.start();
      await untilFindings(cluster, "n1", ["loss"]);
      await backedUp(cluster);
      await cluster.stop("n1");
      objects.clear();
      for (const [name, bytes] of unmounted) objects.set(name, bytes);
      await cluster.start();
      await untilFindings(cluster, "n1", []);
      expect(await restoredValue(cluster, first, "first")).to.equal("value");
    }));

  for (const { oldKey, backupKeyFile, firstPromised, findingsWithoutOldKey } of [
    { oldKey: "held", backupKeyFile: NEW_AND_OLD_KEY, firstPromised: 0, findingsWithoutOldKey: ["key"] },
    { oldKey: "gone", backupKeyFile: NEW_KEY_ONLY, firstPromised: 1, findingsWithoutOldKey: [] },
  ])
    it(`includes an older backup's period only with its key, which is ${oldKey}`, () =>
      simulate({ ...SHORT_RETENTION, partsOf: { n1: OLD_RELEASE } }, async (cluster) => {
        // The old release writes snapshot 0 with the old key, and snapshot 1 with the new one.
        await writeSnapshots(cluster, 1);
        expect((await cluster.post("n1", "/v1/admin/accept-backup")).status).not.to.equal(200);
        await restart(cluster, ["n1"], { backupKeyFile: NEW_AND_OLD_KEY });
        await writeSnapshots(cluster, 2);

        upgradeAtNextStart(cluster);
        await restart(cluster, ["n1"], { backupKeepMs: "1d", backupKeyFile });
        await untilFindings(cluster, "n1", []);
        const { snapshots } = await cluster.backup.latest();
        expect((await cluster.leader()).backupPromise?.fromMs).to.equal(snapshots[firstPromised]?.timeMs);
        await restart(cluster, ["n1"], { backupKeyFile: NEW_KEY_ONLY });
        await untilFindings(cluster, "n1", findingsWithoutOldKey);
      }));

  it("is not proposed while a member is older (F10) @long", () =>
    simulate({ settings: VERIFYING, partsOf: { n3: OLD_RELEASE } }, async (cluster) => {
      await writeFor(cluster, await cluster.connect(), 3_000);
      await backedUp(cluster);
      expect((await cluster.statuses()).map(({ backupPromise }) => backupPromise)).to.deep.equal([
        null,
        null,
        null,
      ]);
      upgradeAtNextStart(cluster);
      await restart(cluster, ["n3"], {});
      await untilFindings(cluster, "n3", []);
    }));
});

describe("audits and verifications of a backup (B13)", () => {
  it("count an object with a stray key as absent, and so does a restore unless it needs that object", () =>
    simulate(ALONE, async (cluster) => {
      await fillBackup(cluster);
      await (await cluster.connect()).put("last", "value");
      await backedUp(cluster);
      cluster.kill("n1");
      const { bucket } = cluster.backup;
      const last = bucket.names("/log/").at(-1) ?? "";
      const stray = last.replace(/\w{8}$/, "00000000");
      bucket.objects.set(stray, seal([Buffer.alloc(32, 8)], stray, []));
      expect(await restoredValue(cluster, null, "last")).to.equal("value");
      expect(cluster.backup.warnings.join()).to.include("-00000000 is left out");
      bucket.objects.delete(last);
      expect(await failure(restoredValue(cluster, null, "last"))).to.include({ code: "BACKUP_KEY" });
    }));

  for (const { kind, at } of DAMAGED_OBJECTS)
    it(`notice a truncated object in ${kind}/ by its size, and cause a new snapshot`, () =>
      simulate({ nodes: 1, settings: { ...SHORT_PERIODS, ...SHORT_LOG } }, async (cluster) => {
        const { bucket } = cluster.backup;
        await fillBackup(cluster, 5_000);
        bucket.objects.set(bucket.names(`/${kind}/`)[at] ?? "", Buffer.alloc(3));
        await untilFindings(cluster, "n1", ["loss"]);
        await until("the last moment restores", () => restoredValue(cluster, null, "first"), SLOWLY);
      }));

  for (const { kind, at } of DAMAGED_OBJECTS)
    it(`have a follower find a flipped bit in ${kind}/, and verify the new snapshot`, () =>
      simulate({ settings: VERIFYING }, async (cluster, { name }) => {
        const { bucket } = cluster.backup;
        await fillBackup(cluster);
        flipBit(cluster, bucket.names(`/${kind}/`)[at]);
        const { timeMs } = await until(
          "there is a new snapshot",
          async () => (await cluster.backup.latest()).snapshots[1] ?? null,
          SLOWLY,
        );
        await until(
          "it is verified",
          async () => ((await cluster.leader()).backupPromise?.verifiedMs ?? 0) > timeMs,
          SLOWLY,
        );
        await untilFindings(cluster, name, kind === "parts" ? ["loss"] : []);
        expect(await restoredValue(cluster, null, "first")).to.equal("value");
        // The leader, `name`, has left the reading to a follower.
        const reads = bucket.requests.filter(
          (one) => one.kind === "get" && one.names.join().includes("/parts/"),
        );
        expect(reads.map(({ machine }) => machine.name)).not.to.include(name);
      }));

  it("find damage before the newest snapshot, and remember it while the location looks empty", () =>
    simulate(SHORT_RETENTION, async (cluster) => {
      const { bucket } = cluster.backup;
      await writeSnapshots(cluster, 2);
      for (const name of bucket.names("/log/").slice(4, 7)) flipBit(cluster, name);
      await restart(cluster, ["n1"], { ...VERIFYING, backupKeepMs: "1d" });
      await untilFindings(cluster, "n1", ["loss"]);

      // The location looks like an unmounted volume for a while: it is empty, and cannot be written.
      const end = bucket.impair({ kind: "fails", hits: ({ kind }) => kind === "put" });
      const unmounted = new Map(bucket.objects);
      bucket.objects.clear();
      await until("a verification fails", () => linesLike(cluster, /shows no snapshot/) > 0, SLOWLY);
      for (const [name, bytes] of unmounted) bucket.objects.set(name, bytes);
      end();
      await pause(15_000);
      await untilFindings(cluster, "n1", ["loss"]);
    }));

  it("keep reporting more damaged objects than the record can list, until they are repaired", () =>
    simulate(ALONE, async (cluster) => {
      await fillBackup(cluster, 10_000);
      const names = cluster.backup.bucket.names("/log/").slice(4, 44);
      expect(names).to.have.length(40);
      for (const name of names) flipBit(cluster, name);
      await restart(cluster, ["n1"], VERIFYING);
      await pause(20_000);
      await untilFindings(cluster, "n1", ["loss"]);
      // Flipping the same bits again repairs the objects.
      for (const name of names) flipBit(cluster, name);
      await untilFindings(cluster, "n1", []);
    }));

  it("back off from new snapshots if the location truncates every one", () =>
    simulate(ALONE, async (cluster) => {
      const { backup } = cluster;
      await fillBackup(cluster);
      backup.onStored = () => {
        for (const name of backup.bucket.names("/parts/")) backup.bucket.objects.set(name, Buffer.alloc(3));
      };
      await writeFor(cluster, await cluster.connect(), 50_000);
      expect(backup.bucket.names("/snapshots/").length).to.be.within(3, 8);
    }));

  it("let pruning delete a damaged snapshot whose loss was accepted @long", () =>
    simulate(SHORT_RETENTION, async (cluster) => {
      const { bucket } = cluster.backup;
      await writeSnapshots(cluster, 2);
      const parts = bucket.names("/parts/");
      for (const name of parts) bucket.objects.set(name, Buffer.alloc(3));
      await untilFindings(cluster, "n1", ["loss"]);
      await accept(cluster);
      await writeFor(cluster, await cluster.connect(), 30_000);
      expect(linesLike(cluster, /pruning the backup's snapshots/)).to.equal(0);
      expect(parts.filter((name) => bucket.objects.has(name))).to.deep.equal([]);
    }));

  it("keep reporting a verification that fails, and then that it is overdue @long", () =>
    simulate({ nodes: 1, settings: VERIFYING }, async (cluster) => {
      await fillBackup(cluster);
      const end = cluster.backup.bucket.impair({
        kind: "fails",
        code: "BACKUP_DENIED",
        hits: ({ names }) => names.join().includes("/parts/"),
      });
      await leaderReports(cluster, "BACKUP_DENIED");
      for (let count = 0; count < 100; count += 1) {
        await pause(1_100);
        expect((await cluster.leader()).backup?.failure?.code).to.equal("BACKUP_DENIED");
      }
      await untilFindings(cluster, "n1", ["unverified"]);
      end();
      await untilFindings(cluster, "n1", []);
      await leaderReports(cluster, null);
    }));
});

describe("the retention (B14)", () => {
  it("is the longest of any member, and falls once all ask for less", () =>
    simulate({ settings: SHORT_PERIODS }, async (cluster) => {
      const first = await fillBackup(cluster);
      await restart(cluster, ["n1", "n2"], { backupKeepMs: 1_000 });
      await lead(cluster, "n1");
      // The retention of a member that is down counts too.
      await cluster.stop("n3");
      await writeFor(cluster, await cluster.connect(), 5_000);
      await untilFindings(cluster, "n1", ["retention"]);
      expect(await restoredValue(cluster, first, "first")).to.equal("value");
      cluster.configure("n3", { backupKeepMs: 1_000 });
      await cluster.start();
      await writeFor(cluster, await cluster.connect(), 6_000);
      await untilFindings(cluster, "n1", []);
      expect((await cluster.backup.latest()).snapshots[0]?.revision).to.be.above(first);
    }));

  it("falls to the default only if that is set explicitly, not if the setting is omitted", () =>
    simulate({ nodes: 1, settings: { ...SHORT_PERIODS, backupKeepMs: "30d" } }, async (cluster) => {
      await fillBackup(cluster);
      await restart(cluster, ["n1"], { backupKeepMs: undefined });
      await pause(2_000);
      await untilFindings(cluster, "n1", ["retention"]);
      await loseDisks(cluster);
      await untilFindings(cluster, "n1", ["retention"]);
      await restart(cluster, ["n1"], { backupKeepMs: "7d" });
      await untilFindings(cluster, "n1", []);
    }));

  it("costs no listing of old objects while there is nothing to prune (B16)", () =>
    simulate({ nodes: 1, settings: { ...SHORT_PERIODS, backupKeepMs: 1_000 } }, async (cluster) => {
      const { bucket } = cluster.backup;
      await fillBackup(cluster, 4_000);
      // Without further snapshots, nothing more becomes old.
      bucket.impair({
        kind: "fails",
        code: "BACKUP_FULL",
        hits: ({ kind, names }) => kind === "put" && names.join().includes("/parts/"),
      });
      await pause(15_000);
      bucket.requests.length = 0;
      await pause(10_000);
      // An audit lists the parts too.
      expect(bucket.requests.filter(({ names }) => names[0]?.endsWith("/parts"))).to.have.length.below(3);
    }));
});

describe("a restored cluster (B15)", () => {
  it("and its source both report a shared location if the source is still running", () =>
    simulate(ALONE, async (cluster) => {
      await fillBackup(cluster);
      await startCopy(cluster, "copy");
      await untilFindings(cluster, "n1", ["shared"]);
      await (await cluster.connect({ endpoints: [cluster.endpoint("n1")] })).put("still", "here");
      await untilFindings(cluster, "copy", ["shared"]);
    }));

  it("rarely lists its predecessor's folder once that has stopped changing (B16) @long", () =>
    simulate(ALONE, async (cluster, { clusterId }) => {
      const { requests } = cluster.backup.bucket;
      await fillBackup(cluster);
      await loseDisks(cluster);
      await pause(90_000);
      requests.length = 0;
      await pause(80_000);
      expect(requests.filter(({ names }) => names[0] === `${clusterId}/log`).length).to.be.within(1, 2);
    }));

  for (const isAlone of [false, true])
    it(`is never made from a copy of the cluster, even if that ${isAlone ? "alone is left" : "wrote last"}`, () =>
      simulate(ALONE, async (cluster, { clusterId }) => {
        const { bucket } = cluster.backup;
        await fillBackup(cluster);
        cluster.kill("n1");
        const endCopy = await startCopy(cluster, "copy");
        await pause(3_000);
        endCopy();
        if (isAlone) for (const name of bucket.names(`${clusterId}/`)) bucket.objects.delete(name);
        await loseDisks(cluster);
        await until("n1 refuses", () => linesLike(cluster, /is a copy of this node's cluster/) > 0, SLOWLY);
        expect((await cluster.status("n1")).clusterId).to.equal(null);
      }));

  it("keeps a standby as a learner, and is restored although every fifth read fails (B17)", () =>
    simulate(ALONE, async (cluster) => {
      cluster.plan("n2", { join: true, initialCluster: `n1=${cluster.peer("n1")}` });
      const client = await cluster.connect({ endpoints: [cluster.endpoint("n1")] });
      await client.members.add("n2", { peer: cluster.peer("n2"), learner: true });
      await client.close();
      await cluster.start();
      await fillBackup(cluster, 3_000);
      let reads = 0;
      cluster.backup.bucket.impair({
        kind: "fails",
        hits: ({ kind }) => kind === "get" && (reads += 1) % 5 === 0,
      });
      await loseDisks(cluster);
      await untilFindings(cluster, "n2", []);
      const members = await (await cluster.connect()).members.list();
      expect(members.map(({ role, willVote }) => ({ role, willVote }))).to.deep.equal([
        { role: "voter", willVote: false },
        { role: "learner", willVote: false },
      ]);
    }));
});
