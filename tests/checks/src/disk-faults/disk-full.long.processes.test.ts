import { randomBytes } from "node:crypto";
import { truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { mountSmallFileSystem } from "@raftkv/kit/harness/small-file-system";
import type { SmallFileSystem } from "@raftkv/kit/harness/small-file-system";

const MIB = 1024 * 1024;
const VALUE_BYTES = 4096;
const WRITERS = 16;
/** The client retries NO_SPACE until its timeout, so every rejected put takes this long. */
const FIRST_TRY_MS = 1_000;

/** The acknowledged puts, and the error codes of the others. */
interface Filled {
  readonly kept: Map<string, Buffer>;
  readonly refusals: string[];
}

/** Puts with a short timeout. If no leader was reached in that time, retries with the default timeout. */
async function put(client: Client, key: string, value: Buffer): Promise<void> {
  try {
    await client.put(key, value, { timeoutMs: FIRST_TRY_MS });
  } catch (error) {
    if (!["UNAVAILABLE", "TIMEOUT"].includes((error as { code: string }).code)) throw error;
    await client.put(key, value);
  }
}

/** Puts keys that must fit. `fill` cannot guarantee any, since it depends on when the nodes check their disks. */
async function putInRoom(client: Client, { kept }: Filled, prefix: string, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1) {
    const [key, value] = [`filled/${prefix}/${i}`, randomBytes(VALUE_BYTES)];
    await client.put(key, value);
    kept.set(key, value);
  }
}

/** Puts keys until every writer has been rejected with NO_SPACE. */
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
    disk = mounted;
    const ballast = join(disk.path, "ballast");
    const cluster = await startCluster({
      processes: true,
      disk: true,
      nodes: 3,
      dir: join(disk.path, "nodes"),
      env: { RAFTKV_WAL_SEGMENT_BYTES: "64KiB" },
    });
    nodes = cluster;
    const client = await cluster.connect();
    const filled: Filled = { kept: new Map(), refusals: [] };
    await putInRoom(client, filled, "before", 100);
    writeFileSync(ballast, randomBytes(10 * MIB));
    await fill(client, filled, "first");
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
    await putInRoom(client, filled, "again", 50);
    await fill(client, filled, "second");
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
