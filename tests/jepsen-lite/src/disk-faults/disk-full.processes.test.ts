import { randomBytes } from "node:crypto";
import { truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LIGHT_NODES } from "../harness/light-nodes.js";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { mountSmallFileSystem } from "../harness/small-file-system.js";
import type { SmallFileSystem } from "../harness/small-file-system.js";

const MIB = 1024 * 1024;
const VALUE_BYTES = 4096;
const WRITERS = 16;
/** Long enough for an election on a busy machine: a put that finds no leader in its time is UNAVAILABLE, whatever the disk holds. */
const PUT_MS = 10_000;
/** A client sends a put that finds no room again until its time is over, so each refusal takes all of that time. */
const FIRST_TRY_MS = 1_000;

/** What was acknowledged, and what became of the rest. */
interface Filled {
  readonly kept: Map<string, Buffer>;
  readonly refusals: string[];
}

/** A put that reached no leader in its short time gets a patient second try, and that one counts. */
async function put(client: Client, key: string, value: Buffer): Promise<void> {
  try {
    await client.put(key, value, { timeoutMs: FIRST_TRY_MS });
  } catch (error) {
    if (!["UNAVAILABLE", "TIMEOUT"].includes((error as { code: string }).code)) throw error;
    await client.put(key, value, { timeoutMs: PUT_MS });
  }
}

/** Puts until every writer was refused. */
async function fill(client: Client, filled: Filled, prefix: string): Promise<void> {
  const write = async (writer: number): Promise<void> => {
    for (let i = 0; ; i += 1) {
      const key = `filled/${prefix}/${writer}/${i}`;
      const value = randomBytes(VALUE_BYTES);
      try {
        await put(client, key, value);
        filled.kept.set(key, value);
      } catch (error) {
        filled.refusals.push((error as { code: string }).code);
        if ((error as { code: string }).code === "NO_SPACE") return;
      }
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(writer)));
}

describe("three node processes on a file system of a few MiB (W12)", () => {
  let disk: SmallFileSystem | null = null;
  let nodes: NodeProcesses | null = null;

  afterEach(async () => {
    await nodes?.close();
    disk?.remove();
    disk = null;
    nodes = null;
  });

  it("filling it refuses writes with NO_SPACE, loses nothing, reads go on, and room brings writes back without a restart", async function () {
    const mounted = mountSmallFileSystem(40);
    if (typeof mounted === "string") {
      process.stderr.write(`skipped: ${mounted}\n`);
      this.skip();
    }
    this.timeout(180_000);
    disk = mounted;
    const ballast = join(disk.path, "ballast");
    writeFileSync(ballast, randomBytes(10 * MIB));
    const cluster = await startCluster({
      ...AS_DEPLOYED,
      nodes: 3,
      dir: join(disk.path, "nodes"),
      env: { ...LIGHT_NODES, RAFTKV_WAL_SEGMENT_BYTES: "64KiB" },
    });
    nodes = cluster;
    // Two elect a leader while the third still makes its store, for which there must be room.
    await cluster.converged();
    const client = await connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
    const filled: Filled = { kept: new Map(), refusals: [] };
    await fill(client, filled, "first");
    expect(filled.kept.size).to.be.greaterThan(100);
    expect(filled.refusals.filter((code) => code === "NO_SPACE")).to.have.length(WRITERS);
    expect(
      filled.refusals.filter((code) => code !== "NO_SPACE" && code !== "OUTCOME_UNKNOWN"),
      "every other refusal is of a write that was in flight",
    ).to.deep.equal([]);

    const expectKept = async (): Promise<void> => {
      const { entries } = await client.getRange({ prefix: "filled/" });
      const found = new Map(entries.map(({ key, value }) => [key, value]));
      for (const [key, value] of filled.kept)
        expect(value.equals(found.get(key) ?? Buffer.alloc(0)), `${key} is there, with its bytes`).to.equal(
          true,
        );
      const [key = "", value] = [...filled.kept].at(-1) ?? [];
      expect(value?.equals((await client.get(key))?.value ?? Buffer.alloc(0)), "a single get").to.equal(true);
    };
    await expectKept();
    const pids = await Promise.all(cluster.names.map(async (name) => (await cluster.status(name)).pid));

    truncateSync(ballast, 4 * MIB);
    await until("a write is taken again", async () => client.put("again", "v", { timeoutMs: 500 }), {
      everyMs: 100,
    });
    const before = filled.kept.size;
    await fill(client, filled, "second");
    expect(filled.kept.size, "there was room for more").to.be.greaterThan(before + 50);
    await expectKept();
    const still = await Promise.all(cluster.names.map(async (name) => (await cluster.status(name)).pid));
    expect(still, "nobody had to be started again").to.deep.equal(pids);

    await cluster.killAll();
    await cluster.start();
    await expectKept();
    const replicas = await cluster.converged(cluster.names);
    expect(new Set(replicas.map(({ hash, revision }) => `${revision} ${hash}`))).to.have.length(1);
    await client.close();
  });
});
