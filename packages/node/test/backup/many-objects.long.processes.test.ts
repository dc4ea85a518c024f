// With RAFTKV_BACKUP_FULL=1, these tests have a day's and a month's objects, and judge processor time and memory.
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  existsSync,
  linkSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { closeWithTest, temporaryDirectory, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { readFrames } from "raft-ts";
import { Destination } from "../../dist/backup/destination.js";
import { named, newId } from "../../dist/backup/format/names.js";
import { SEAL_BYTES, seal } from "../../dist/backup/format/seal.js";
import { bucket, refusal, startMock } from "./location/mock-s3.js";
import type { Handler } from "./location/mock-s3.js";

const IS_FULL = process.env["RAFTKV_BACKUP_FULL"] === "1";
const [DAY, MONTH] = IS_FULL ? [17_000, 500_000] : [1_100, 2_500];
/** A month's objects take minutes to audit and to prune. */
const LONG = IS_FULL ? { limitMs: 300_000, everyMs: 200 } : {};
/** A dummy has the size of a sealed object without entries, which is all that an audit checks. */
const DUMMY_BODY = "x".repeat(SEAL_BYTES);
const RAFTKV = fileURLToPath(new URL("../../../cli/bin/raftkv.cjs", import.meta.url));
/** A preload script that logs the CPU time of every event-loop turn over 5 ms, to the precision of a kernel tick. */
const WATCH_TURNS = `const fs = require("node:fs");
const usedMs = () => Number.parseInt(fs.readFileSync("/proc/thread-self/schedstat", "utf8")) / 1e6;
let last = usedMs();
if (require("node:worker_threads").isMainThread) setInterval(() => {
  const ms = usedMs() - last;
  last += ms;
  if (ms > 5) fs.appendFileSync(__filename + ".log", Math.round(ms) + " ");
}, 1).unref();`;

/** Returns a stopped node whose backup, in a directory, has this many puts. Changes to `env` apply at a restart. */
async function backupOf(puts: number) {
  const top = temporaryDirectory();
  closeWithTest({ close: () => rmSync(top, { recursive: true, force: true }) });
  const location = join(top, "shop");
  mkdirSync(location);
  const key = randomBytes(32);
  const keyFile = join(top, "key");
  writeFileSync(keyFile, key.toString("hex"));
  const env: NodeJS.ProcessEnv = {
    AWS_ACCESS_KEY_ID: "the-id",
    AWS_SECRET_ACCESS_KEY: "the-secret",
    RAFTKV_BACKUP_TO: location,
    RAFTKV_BACKUP_KEY_FILE: keyFile,
    RAFTKV_BACKUP_EVERY_MS: IS_FULL ? "500" : "50",
    RAFTKV_MEMORY_BYTES: "256MiB",
  };
  const cluster = await planCluster({ processes: true, nodes: 1, env });
  await cluster.start();
  await cluster.leader(({ backupPromise }) => Boolean(backupPromise?.fromMs));
  const client = await cluster.connect();
  let done = 0;
  const write = async (): Promise<void> => {
    while (done < puts) {
      const name = `key-${done % 1000}`;
      done += 1;
      await client.put(name, String(done));
    }
  };
  await Promise.all(Array.from({ length: 200 }, write));
  await client.close();
  const { clusterId, hash } = await cluster.status("n1", true);
  await cluster.stop("n1");
  const folder = new Destination(location, keyFile, {}).folder(clusterId ?? "");
  const pathOf = (name: string): string => join(location, folder.clusterId, name);
  const bucketKeyOf = (name: string): string => `shop/${folder.clusterId}/${name}`;
  return { bucketKeyOf, cluster, env, folder, hash, key, pathOf, top };
}

type Backup = Awaited<ReturnType<typeof backupOf>>;

/** Reads the files in these folders of the backup, as objects for the mock S3 server. */
function objectsIn({ bucketKeyOf, pathOf }: Backup, folders: string[]): Map<string, string> {
  const names = folders.flatMap((folder) => readdirSync(pathOf(folder)).map((file) => `${folder}/${file}`));
  return new Map(names.map((name) => [bucketKeyOf(name), readFileSync(pathOf(name), "latin1")]));
}

/** Adds the backup's log as one object per entry. Like a real object, each begins with the preceding entry. */
async function addObjectPerEntry({ bucketKeyOf, folder, key }: Backup, objects: Map<string, string>) {
  for (const log of await folder.list("log")) {
    const frames = readFrames(await folder.read(log.name));
    for (const [at, { index }] of frames.entries()) {
      const preceding = at === 0 ? 0 : 1;
      const body = Buffer.concat(frames.slice(at - preceding, at + 1).map(({ bytes }) => bytes));
      const revision = index === log.index ? log.revision : 0;
      const { name } = named("log", {
        ...log,
        index,
        first: index - preceding,
        revision,
        bytes: body.length,
      });
      objects.set(bucketKeyOf(name), seal([key], `${folder.clusterId}/${name}`, [body]).toString("latin1"));
    }
  }
}

const FAULTS: Handler[] = [
  refusal(503, "SlowDown"),
  refusal(500, "InternalError"),
  refusal(200, "InternalError"),
  refusal(429, "TooManyRequests"),
  ({ socket }) => socket.destroy(),
  ({ socket }, response) =>
    response.writeHead(200, { "content-length": 99 }).write("raftkvB", () => socket.destroy()),
];

/** Starts a mock S3 server that fails every twentieth request. The first is the fourth, the log's second listing. */
async function startFlakyBucket(objects: Map<string, string>) {
  const serve = bucket(objects);
  const counts = { requests: 0, failed: 0 };
  const { endpoint } = await startMock((...request) => {
    counts.requests += 1;
    if (counts.requests % 20 !== 4) return serve(...request);
    const fault = FAULTS[counts.failed % FAULTS.length] as Handler;
    counts.failed += 1;
    return fault(...request);
  });
  return { counts, url: `s3://backups/shop?endpoint=${endpoint}` };
}

/** Makes the node take a second snapshot, and deletes the log objects up to it. Returns that snapshot. */
async function replaceLogBySnapshot({ cluster, folder, pathOf }: Backup) {
  // Damage to the last log object causes a snapshot.
  truncateSync(pathOf((await folder.list("log")).at(-1)?.name ?? ""));
  await cluster.start();
  const second = await until(
    "there is a second snapshot",
    async () => (await folder.list("snapshots"))[1] ?? null,
  );
  await cluster.stop("n1");
  for (const { index, name } of await folder.list("log")) if (index <= second.index) rmSync(pathOf(name));
  return second;
}

/** Creates the dummies as hard links. A file may have only so many, so every 10,000 get a new source. */
function linkDummies({ pathOf, top }: Backup, names: string[]): void {
  for (let from = 0; from < names.length; from += 10_000) {
    const source = join(top, newId());
    writeFileSync(source, DUMMY_BODY);
    for (const name of names.slice(from, from + 10_000)) linkSync(source, pathOf(name));
  }
}

/** Runs the node while `work` lasts. In a full run, it also checks the node's longest turn and its peak memory. */
async function runMeasured({ cluster, env, top }: Backup, what: string, work: () => Promise<unknown>) {
  const script = join(top, "turns.cjs");
  writeFileSync(script, WATCH_TURNS);
  if (IS_FULL) env["NODE_OPTIONS"] = `--require ${script}`;
  const { pid } = await cluster.start();
  writeFileSync(`${script}.log`, "");
  await work();
  if (IS_FULL) {
    const longestMs = Math.max(...readFileSync(`${script}.log`, "utf8").split(" ").map(Number));
    const peakKib = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
    const peakMib = peakKib >> 10;
    console.log(`      ${what}: the longest turn took ${longestMs} ms, and the peak was ${peakMib} MiB`);
    expect(longestMs).to.be.below(50);
    expect(peakMib).to.be.below(256);
  }
  await cluster.stop("n1");
}

describe("a backup of many objects", function () {
  it(`is restored and verified from ${DAY} objects while one request in twenty fails or is cut (B17)`, async () => {
    const backup = await backupOf(DAY);
    const { env, hash, top } = backup;
    const objects = objectsIn(backup, ["snapshots", "parts"]);
    await addObjectPerEntry(backup, objects);
    const { counts, url } = await startFlakyBucket(objects);
    const raftkv = async (...args: string[]): Promise<unknown> => {
      const { stdout } = await promisify(execFile)(process.execPath, [RAFTKV, ...args, "--json"], { env });
      return JSON.parse(stdout);
    };

    const member = ["--name", "n1", "--data-dir", join(top, "new"), "--initial-cluster", "n1=127.0.0.1:7501"];
    expect(await raftkv("snapshot", "restore", url, ...member, "--control")).to.include({ hash });
    expect(await raftkv("backup", "verify", url)).to.deep.include({ problems: [] });
    expect(counts.requests).to.be.above(2 * DAY);
    console.log(`      ${objects.size} objects, ${counts.requests} requests, ${counts.failed} failed`);
  });

  for (const place of ["a directory", "a bucket"])
    it(`is audited and pruned in short turns, with ${MONTH} objects in ${place} (B16)`, async () => {
      const backup = await backupOf(MONTH);
      const { bucketKeyOf, cluster, env, pathOf } = backup;

      // Nothing reads the log before the newest snapshot, so a dummy can stand for each entry from index 2 on.
      const snapshot = await replaceLogBySnapshot(backup);
      const dummyAt = (index: number): string =>
        named("log", { ...snapshot, index, first: index - 1, bytes: 0 }).name;
      const dummies = Array.from({ length: snapshot.index - 1 }, (_, at) => dummyAt(2 + at));
      const objects = objectsIn(backup, ["snapshots", "parts", "log"]);
      if (place === "a bucket") {
        for (const name of dummies) objects.set(bucketKeyOf(name), DUMMY_BODY);
        const { endpoint } = await startMock(bucket(objects));
        env["RAFTKV_BACKUP_TO"] = `s3://backups/shop?endpoint=${endpoint}`;
      } else linkDummies(backup, dummies);

      await runMeasured(backup, "audit", async () => {
        const acceptUrl = `http://${cluster.endpoint("n1")}/v1/admin/accept-backup`;
        await until("the backup is accepted", async () => (await fetch(acceptUrl, { method: "POST" })).ok);
        const promisedFromMs = async () => (await cluster.status("n1")).backupPromise?.fromMs ?? null;
        expect(await until("the audit has ended", promisedFromMs, LONG)).to.be.below(snapshot.timeMs);
      });

      env["RAFTKV_BACKUP_KEEP_MS"] = "1s";
      const sample = Array.from({ length: 100 }, (_, at) => dummyAt(2 + (at * MONTH) / 100));
      const isThere = (name: string): boolean => objects.has(bucketKeyOf(name)) || existsSync(pathOf(name));
      expect(sample.every(isThere)).to.equal(true);
      await runMeasured(backup, "pruning", () =>
        until("the old objects are gone", () => !sample.some(isThere), LONG),
      );
    });
});
