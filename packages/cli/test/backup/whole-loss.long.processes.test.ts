import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { codeOf, until } from "@raftkv/kit";
import { NO_S3_SERVER, installedS3Programs } from "@raftkv/kit/harness/s3-server";
import { expect } from "chai";
import { PATIENTLY } from "../support/captured.js";
import { NAMES, setUpS3BackedCluster } from "../support/s3-backed-cluster.js";
import type { S3BackedCluster } from "../support/s3-backed-cluster.js";

const ANN = { user: "ann", password: "ann's password" };
/** This much data makes a replay last long enough to be killed. */
const BALLAST_VALUES = 400;

interface Write {
  readonly key: string;
  readonly revision: number;
  readonly atMs: number;
}

async function addUserStreamJobAndBallast(root: Client): Promise<void> {
  await root.auth.addUser(ANN.user, ANN.password);
  await root.auth.addRole("shop");
  await root.auth.allow("shop", "readwrite", { prefix: "orders/" });
  await root.auth.grant(ANN.user, "shop");
  await root.stream("events").append([{ body: "paid" }, { body: "sent" }]);
  await root.queue("mail").add({ to: "ann" });
  for (let at = 0; at < BALLAST_VALUES; at += 1) await root.put(`ballast/${at}`, randomBytes(100_000));
}

async function expectUserStreamJobAndBallast(root: Client, ann: Client): Promise<void> {
  expect(await codeOf(ann.get("ballast/0"))).to.equal("PERMISSION_DENIED");
  expect(await root.count({ prefix: "ballast/" })).to.equal(BALLAST_VALUES);
  expect(await root.stream("events").info()).to.include({ first: 0, next: 2 });
  const jobs: unknown[] = [];
  const worker = root.queue("mail").work(({ data }) => void jobs.push(data));
  await until("the job has run", () => jobs.length > 0);
  await worker.close();
  expect(jobs).to.deep.equal([{ to: "ann" }]);
}

/** Lets four writers put orders until the cluster is well ahead of its backup, and then kills all nodes. */
async function killUnderLoad(cluster: S3BackedCluster, root: Client) {
  const ann = await cluster.connect(ANN);
  const acknowledged: Write[] = [];
  let lastLockToken = 0;
  const writeUntilClosed = async (writer: number): Promise<void> => {
    for (let count = 0; ; count += 1) {
      const key = `orders/${writer}/${count}`;
      const { revision } = await ann.put(key, "v");
      acknowledged.push({ key, revision, atMs: performance.now() });
      if (writer === 0) lastLockToken = await root.withLock("job", (lock) => lock.token);
    }
  };
  const load = Promise.allSettled([0, 1, 2, 3].map(writeUntilClosed));
  const firstRevision = await until("the load has begun", () => acknowledged.at(0)?.revision ?? null);
  const backedUp = await until("the backup has a part of the load", async () => {
    const revision = await cluster.backedUpRevision();
    return revision > firstRevision ? revision : null;
  });
  await until(
    "the cluster is well ahead of that",
    () => (acknowledged.at(-1)?.revision ?? 0) > backedUp + 500,
  );
  await cluster.kill(...NAMES);
  await Promise.all([ann.close(), root.close(), load]);
  return { acknowledged, backedUp, lastLockToken };
}

/** A restore logs these in order. Each gets a wait of its own, because a busy machine needs long for all of them. */
const STAGES = [/: 0% replayed/, /[5-9]0% replayed/, /restored cluster \w+ up to/];

/** Starts a node, kills it after that many stages of its restore, and returns its next process once it has restored. */
async function restoreWithKillAfter(cluster: S3BackedCluster, name: string, stages: number) {
  const frequentBackups = { RAFTKV_BACKUP_EVERY_MS: "200" };
  const first = cluster.start(name, frequentBackups);
  for (const stage of STAGES.slice(0, stages)) await first.printed(stage);
  await cluster.kill(name);
  const second = cluster.start(name, frequentBackups);
  // A node that had finished before the kill does not restore again.
  for (const { source } of STAGES) await second.printed(new RegExp(`${source}|has (not )?formed`));
  return second;
}

/** No lost write may be older than a write that was kept, or than the revision `backedUp`. */
async function expectOnlyLastWritesLost(
  ann: Client,
  writes: readonly Write[],
  backedUp: number,
): Promise<void> {
  const keys = new Set<string>();
  for await (const { key } of ann.range({ prefix: "orders/" })) keys.add(key);
  const kept = writes.filter(({ key }) => keys.has(key));
  const lost = writes.filter(({ key }) => !keys.has(key));
  const safeUpTo = Math.max(backedUp, ...kept.map(({ revision }) => revision));
  expect(lost.filter(({ revision }) => revision <= safeUpTo)).to.deep.equal([]);
  const lostMs = Math.round((lost.at(-1)?.atMs ?? 0) - (lost[0]?.atMs ?? 0));
  console.log(`      lost ${lost.length} of ${writes.length} writes, those of the last ${lostMs} ms`);
}

describe("the loss of all three disks under load, with TLS, users and an S3 server", () => {
  it("ends in one cluster with its users, streams and jobs, although founders are killed while they restore (B9, B11)", async function () {
    if (installedS3Programs().length === 0) {
      console.log(`      skipped: ${NO_S3_SERVER}`);
      this.skip();
    }
    const cluster = await setUpS3BackedCluster();
    for (const name of NAMES) cluster.start(name);
    await cluster.run("auth", "enable", "--create-root", PATIENTLY);
    const oldRoot = await cluster.connect();
    await addUserStreamJobAndBallast(oldRoot);

    const { acknowledged, backedUp, lastLockToken } = await killUnderLoad(cluster, oldRoot);
    for (const name of NAMES) rmSync(join(cluster.folderOf(name), "data"), { recursive: true });
    // One machine is lost whole, so it does not remember its cluster either.
    rmSync(join(cluster.folderOf("n3"), "state/cluster.json"));

    const restored = await Promise.all(NAMES.map((name, at) => restoreWithKillAfter(cluster, name, at + 1)));
    for (const node of restored) await node.printed(/has formed/);

    const clusterIds = cluster.formedClusterIds();
    expect(new Set(clusterIds).size, "the lost cluster and one new cluster").to.equal(2);
    const root = await cluster.connect();
    const ann = await cluster.connect(ANN);
    await expectOnlyLastWritesLost(ann, acknowledged, backedUp);
    await expectUserStreamJobAndBallast(root, ann);
    // A lock's token is a revision. A restore jumps far ahead (B9).
    expect(await root.withLock("another job", (lock) => lock.token)).to.be.above(lastLockToken + 1e10);

    await until(
      "the new cluster has a backup of its own",
      async () => (await cluster.backedUpRevision()) > 1e11,
    );
    const verdict = await cluster.run("backup", "verify", cluster.backupUrl, "--all");
    expect(verdict).to.contain(`${clusterIds.at(-1)} is intact`);
    const printed = cluster.everythingPrinted();
    for (const secret of [...cluster.secrets, ANN.password]) expect(printed).not.to.contain(secret);
  });
});
