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
const LONG = { limitMs: 300_000, everyMs: 200 };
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

/**
 * Returns a stopped node whose backup, in a directory, has this many puts. Changes to `env` apply at its next start.
 * `inBucket` reads the backup's files into objects for the mock S3 server.
 */
async function backupOf(puts: number) {
  const [top, key] = [temporaryDirectory(), randomBytes(32)];
  closeWithTest({ close: () => rmSync(top, { recursive: true, force: true }) });
  const [location, keyFile] = [join(top, "shop"), join(top, "key")];
  mkdirSync(location);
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
    while (done < puts) await client.put(`key-${done % 1000}`, String((done += 1)));
  };
  await Promise.all(Array.from({ length: 200 }, write));
  await client.close();
  const { clusterId, hash } = await cluster.status("n1", true);
  await cluster.stop("n1");
  const folder = new Destination(location, keyFile, {}).folder(clusterId ?? "");
  const pathOf = (name: string): string => join(location, folder.clusterId, name);
  const inBucket = (...kinds: string[]): Map<string, string> =>
    new Map(
      kinds.flatMap((kind) =>
        readdirSync(pathOf(kind)).map(
          (name) =>
            [`shop/${clusterId}/${kind}/${name}`, readFileSync(pathOf(`${kind}/${name}`), "latin1")] as const,
        ),
      ),
    );
  return { cluster, env, folder, hash, inBucket, key, pathOf, top };
}

describe("a backup of many objects", function () {
  this.timeout(900_000);

  it(`is restored and verified from ${DAY} objects while one request in twenty fails or is cut (B17)`, async () => {
    const { env, folder, hash, inBucket, key, top } = await backupOf(DAY);
    const objects = inBucket("snapshots", "parts");
    // Split the log into one object per entry. Like a real object, each begins with the preceding entry.
    for (const log of await folder.list("log")) {
      const frames = readFrames(await folder.read(log.name));
      for (const [at, { index }] of frames.entries()) {
        const body = Buffer.concat(frames.slice(Math.max(0, at - 1), at + 1).map(({ bytes }) => bytes));
        const facts = {
          index,
          first: index - Math.min(at, 1),
          revision: index === log.index ? log.revision : 0,
        };
        const path = `${folder.clusterId}/${named("log", { ...log, ...facts, bytes: body.length }).name}`;
        objects.set(`shop/${path}`, seal([key], path, [body]).toString("latin1"));
      }
    }
    const faults: Handler[] = [
      refusal(503, "SlowDown"),
      refusal(500, "InternalError"),
      refusal(200, "InternalError"),
      refusal(429, "TooManyRequests"),
      ({ socket }) => socket.destroy(),
      ({ socket }, response) =>
        response.writeHead(200, { "content-length": 99 }).write("raftkvB", () => socket.destroy()),
    ];
    const serve = bucket(objects);
    let count = 0;
    // Every twentieth request gets the next fault, starting with the fourth, which lists the log's second page. For any
    // other request the index is a fraction, which finds no fault.
    const s3 = await startMock((...request) =>
      (faults[(((count += 1) - 4) / 20) % faults.length] ?? serve)(...request),
    );
    const run = async (...args: string[]): Promise<unknown> => {
      const all = [RAFTKV, ...args, "--json"].toSpliced(3, 0, `s3://backups/shop?endpoint=${s3.endpoint}`);
      return JSON.parse((await promisify(execFile)(process.execPath, all, { env })).stdout);
    };
    const member = ["--name", "n1", "--data-dir", join(top, "new"), "--initial-cluster", "n1=127.0.0.1:7501"];
    expect(await run("snapshot", "restore", ...member, "--control")).to.include({ hash });
    expect(await run("backup", "verify")).to.deep.include({ problems: [] });
    expect(count).to.be.above(2 * DAY);
    console.log(`      ${objects.size} objects, ${count} requests, ${Math.ceil((count - 3) / 20)} failed`);
  });

  for (const place of ["a directory", "a bucket"])
    it(`is audited and pruned in short turns, with ${MONTH} objects in ${place} (B16)`, async () => {
      const { cluster, env, folder, inBucket, pathOf, top } = await backupOf(MONTH);
      // Damage to the last log object causes a second snapshot. Nothing reads the log objects before that snapshot, so
      // the test can replace them with many dummies of the right size.
      truncateSync(pathOf((await folder.list("log")).at(-1)?.name ?? ""));
      await cluster.start();
      const second = await until(
        "there is a second snapshot",
        async () => (await folder.list("snapshots"))[1] ?? null,
      );
      await cluster.stop("n1");
      for (const { index, name } of await folder.list("log")) if (index <= second.index) rmSync(pathOf(name));
      const objects = inBucket("snapshots", "parts", "log");
      const body = "x".repeat(SEAL_BYTES);
      const nameOf = (index: number): string =>
        named("log", { ...second, index, first: index - 1, bytes: 0 }).name;
      // In a directory, the dummies are hard links. A file may have only so many, so every 10,000 get a new source.
      let source = "";
      for (let index = 2; index <= second.index; index += 1) {
        if (index % 10_000 === 2) writeFileSync((source = join(top, newId())), body);
        if (place === "a bucket") objects.set(`shop/${folder.clusterId}/${nameOf(index)}`, body);
        else linkSync(source, pathOf(nameOf(index)));
      }
      if (place === "a bucket")
        env["RAFTKV_BACKUP_TO"] = `s3://backups/shop?endpoint=${(await startMock(bucket(objects))).endpoint}`;
      const script = join(top, "turns.cjs");
      writeFileSync(script, WATCH_TURNS);
      if (IS_FULL) env["NODE_OPTIONS"] = `--require ${script}`;
      const measure = async (what: string, work: () => Promise<unknown>): Promise<void> => {
        const { pid } = await cluster.start();
        writeFileSync(`${script}.log`, "");
        await work();
        if (IS_FULL) {
          const ms = Math.max(...readFileSync(`${script}.log`, "utf8").split(" ").map(Number));
          const mib = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) >> 10;
          console.log(`      ${what}: the longest turn took ${ms} ms, and the peak was ${mib} MiB`);
          expect(ms).to.be.below(50);
          expect(mib).to.be.below(256);
        }
        await cluster.stop("n1");
      };

      await measure("audit", async () => {
        await until(
          "the backup is accepted",
          async () =>
            (await fetch(`http://${cluster.endpoint("n1")}/v1/admin/accept-backup`, { method: "POST" })).ok,
        );
        const fromMs = await until(
          "the audit has ended",
          async () => (await cluster.status("n1")).backupPromise?.fromMs ?? null,
          LONG,
        );
        expect(fromMs).to.be.below(second.timeMs);
      });
      env["RAFTKV_BACKUP_KEEP_MS"] = "1s";
      const sample = Array.from({ length: 100 }, (_, at) => nameOf(2 + (at * MONTH) / 100));
      const isThere = (name: string): boolean =>
        objects.has(`shop/${folder.clusterId}/${name}`) || existsSync(pathOf(name));
      expect(sample.every(isThere)).to.equal(true);
      await measure("pruning", () => until("the old objects are gone", () => !sample.some(isThere), LONG));
    });
});
