// These tests imitate the ways in which third-party test runners alter the process that hosts a test cluster.
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mock } from "node:test";
import { runInNewContext } from "node:vm";
import { expect } from "chai";
import { PATIENCE_MS } from "@raftkv/kit";
import { TestNodes, exitCodeOf, startTestCluster } from "@raftkv/node";
import type { TestCluster } from "@raftkv/node";
import { Op, REPLY_ERROR, getRequest, putRequest } from "@raftkv/protocol";
import type { Reply, WireRequest } from "@raftkv/protocol";
import { LogWriter, encodeFrame, groupId, logIndex, nodeFileSystem, term } from "raft-ts";
import type { FileSystem } from "raft-ts";
import { RawClient } from "../support/raw-client.js";

const TRIES_MAX = 2_000;
const realSetTimeout = setTimeout;
const delay = (ms: number): Promise<void> => new Promise((resolve) => realSetTimeout(resolve, ms).unref());
const undo: (() => unknown)[] = [];

/** Replaces a global, and returns a function that restores it. */
function replaceGlobal(name: string, value: unknown): () => void {
  const before = Object.getOwnPropertyDescriptor(globalThis, name) as PropertyDescriptor;
  Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
  return () => void Object.defineProperty(globalThis, name, before);
}

async function undoAll(): Promise<void> {
  for (const step of undo.splice(0).reverse()) await step();
}

async function started(nodes: number): Promise<TestCluster> {
  const cluster = await startTestCluster({ nodes, settings: { heartbeatMs: 20, electionTimeoutMs: 200 } });
  undo.unshift(() => cluster.close());
  return cluster;
}

/** Sends a request to the leader until it succeeds, using only real timers. */
async function ask(cluster: TestCluster, request: WireRequest): Promise<Reply> {
  for (let tries = 0; tries < TRIES_MAX; tries += 1) {
    const client = await RawClient.greeted(cluster.endpoint(await cluster.leader()));
    const reply = await client.one(request).finally(() => client.close());
    if (reply.op !== REPLY_ERROR) return reply;
    await delay(10);
  }
  throw new Error("no leader answered");
}

/** Checks that a write survives a kill of the leader, and then a clean restart of the next leader. */
async function outlivesItsLeader(cluster: TestCluster, value: string): Promise<void> {
  await ask(cluster, putRequest(1, 0, Buffer.from("k"), Buffer.from(value)));
  const killed = await cluster.leader();
  await cluster.kill(killed);
  if (cluster.names.length > 1) expect(await cluster.leader()).not.to.equal(killed);
  await cluster.restart(killed);
  await cluster.restart(await cluster.leader());
  const read = await ask(cluster, getRequest(2, 0, Buffer.from("k"), true));
  expect(read.op === Op.get && read.value?.toString()).to.equal(value);
}

describe("a test cluster whose globals are those of another context, as under Jest", () => {
  beforeEach(async () => {
    for (const name of ["Error", "Uint8Array"]) undo.push(replaceGlobal(name, runInNewContext(name)));
    const missing = await readFile(join(tmpdir(), "raftkv-no-such", "file")).catch((error: unknown) => error);
    expect([missing instanceof Error, Buffer.alloc(1) instanceof Uint8Array]).to.deep.equal([false, false]);
  });
  afterEach(undoAll);

  it("starts, serves and recovers", async () => {
    await outlivesItsLeader(await started(3), "v");
  });

  it("rejects a failed log read, although its error is not an instance of the global Error", async () => {
    const dir = mkdtempSync(join(tmpdir(), "raftkv-foreign-"));
    undo.push(() => rmSync(dir, { recursive: true }));
    let fails = false;
    const fileSystem: FileSystem = {
      ...nodeFileSystem,
      async open(path, access) {
        const file = await nodeFileSystem.open(path, access);
        const read = file.read.bind(file);
        file.read = async (target, position) => {
          if (fails) await readFile(join(dir, "missing"));
          return read(target, position);
        };
        return file;
      },
    };
    const log = await LogWriter.open({ dir, fileSystem, enableMemtable: false, segmentBytes: 64 * 1024 });
    undo.push(() => log.close());
    const [group, index] = [groupId(1), logIndex(1)];
    const entries = [encodeFrame({ group, term: term(1), index, kind: "command" }, Buffer.from("v"))];
    log.append({ group, hardState: { currentTerm: term(1), votedFor: null }, base: null, entries });
    fails = true;
    const reading = log.read(group, { from: index, to: logIndex(2) }, { maxBytes: 1024 });
    expect(await reading.then(() => "resolved", String)).to.contain("ENOENT");
  });

  for (const [what, pattern] of [
    ["a table", /\.table$/],
    ["LevelDB's manifest", /MANIFEST/],
  ] as const) {
    it(`exits with 76, for damage, after the loss of ${what}`, async () => {
      const nodes = await TestNodes.create(1);
      undo.unshift(() => nodes.close());
      await nodes.startAll();
      await nodes.leader();
      const client = await RawClient.greeted(nodes.endpoint("n1"));
      await client.one(putRequest(1, 0, Buffer.from("k"), Buffer.from("v")));
      client.close();
      await nodes.stop("n1");
      const files = readdirSync(nodes.dir, { recursive: true, encoding: "utf8" });
      for (const file of files) if (pattern.test(file)) rmSync(join(nodes.dir, file));
      const { ended } = await nodes.start("n1");
      expect(await ended.catch(exitCodeOf)).to.equal(76);
    });
  }
});

describe("a test cluster in a test that fakes the timers", () => {
  /** While `run` runs, no timer that is set ever fires, and the clock stands still. mocha needs the real ones afterwards. */
  async function withFakeTimers<T>(run: () => Promise<T>): Promise<T> {
    mock.timers.enable();
    const restores = [
      replaceGlobal("performance", { now: () => 0 }),
      replaceGlobal("queueMicrotask", () => undefined),
    ];
    const limit = delay(PATIENCE_MS).then(() => expect.fail("it hangs"));
    try {
      return await Promise.race([run(), limit]);
    } finally {
      for (const restore of restores) restore();
      mock.timers.reset();
    }
  }
  afterEach(undoAll);

  it("starts under fake timers, and keeps working when the real ones are back", async () => {
    const cluster = await withFakeTimers(() => started(3));
    await withFakeTimers(() => outlivesItsLeader(cluster, "faked"));
    await outlivesItsLeader(cluster, "real");
  });

  it("works and closes if the timers are faked after its start", async () => {
    const cluster = await started(1);
    await withFakeTimers(async () => {
      await outlivesItsLeader(cluster, "faked");
      await cluster.close();
    });
  });

  it("gives up its wait for a leader in real time", async () => {
    const nodes = await TestNodes.create(1);
    undo.push(() => nodes.close());
    const error = await withFakeTimers(() =>
      nodes.leader({ timeoutMs: 20 }).catch((reason: unknown) => reason),
    );
    expect(error).to.include({ code: "NO_LEADER", message: "no leader within 20 ms (n1: down)" });
  });
});
