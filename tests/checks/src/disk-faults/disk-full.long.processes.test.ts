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
const NOTHING = Buffer.alloc(0);
const WRITERS = 16;
/** The client retries NO_SPACE until its timeout, so every rejected put takes this long. */
const FIRST_TRY_MS = 1_000;

/** The acknowledged puts, and the error codes of the others. */
interface Outcomes {
  readonly kept: Map<string, Buffer>;
  readonly refusals: string[];
}

/** Puts with a short timeout. If no leader was reached in that time, retries with the default timeout. */
async function putImpatiently(client: Client, key: string, value: Buffer): Promise<void> {
  try {
    await client.put(key, value, { timeoutMs: FIRST_TRY_MS });
  } catch (error) {
    if (!["UNAVAILABLE", "TIMEOUT"].includes((error as { code: string }).code)) throw error;
    await client.put(key, value);
  }
}

/** Puts keys that must fit. `fill` cannot guarantee any, since it depends on when the nodes check their disks. */
async function putInRoom(client: Client, { kept }: Outcomes, prefix: string, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1) {
    const [key, value] = [`filled/${prefix}/${i}`, randomBytes(VALUE_BYTES)];
    await client.put(key, value);
    kept.set(key, value);
  }
}

/** Puts keys until every writer has been rejected with NO_SPACE. */
async function fill(client: Client, outcomes: Outcomes, prefix: string): Promise<void> {
  const write = async (writer: number): Promise<void> => {
    for (let i = 0; ; i += 1) {
      const key = `filled/${prefix}/${writer}/${i}`;
      const value = randomBytes(VALUE_BYTES);
      try {
        await putImpatiently(client, key, value);
        outcomes.kept.set(key, value);
      } catch (error) {
        const { code } = error as { code: string };
        outcomes.refusals.push(code);
        if (code === "NO_SPACE") return;
      }
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(writer)));
}

/** Expects a range to return every acknowledged value, and a single get the last one. */
async function expectKept(client: Client, { kept }: Outcomes): Promise<void> {
  const { entries } = await client.getRange({ prefix: "filled/" });
  const found = new Map(entries.map(({ key, value }) => [key, value]));
  for (const [key, value] of kept) expect(value.equals(found.get(key) ?? NOTHING), key).to.equal(true);
  const [lastKey = "", lastValue] = [...kept].at(-1) ?? [];
  const single = await client.get(lastKey);
  expect(lastValue?.equals(single?.value ?? NOTHING), "a single get").to.equal(true);
}

function pidsOf(cluster: NodeProcesses): Promise<unknown[]> {
  return Promise.all(cluster.names.map(async (name) => (await cluster.status(name)).pid));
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

  it("refuse writes with NO_SPACE when it is full, lose nothing, and write again once there is room", async function () {
    // The size is in MiB. A string result says why nothing can be mounted here.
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
    const outcomes: Outcomes = { kept: new Map(), refusals: [] };
    await putInRoom(client, outcomes, "before", 100);

    writeFileSync(ballast, randomBytes(10 * MIB));
    await fill(client, outcomes, "first");
    expect(outcomes.refusals.filter((code) => code === "NO_SPACE")).to.have.length(WRITERS);
    expect(
      outcomes.refusals.filter((code) => code !== "NO_SPACE" && code !== "OUTCOME_UNKNOWN"),
      "every other refusal is of a write that was in flight",
    ).to.deep.equal([]);
    await expectKept(client, outcomes);
    const pids = await pidsOf(cluster);

    // Shrinking the ballast frees 6 MiB.
    truncateSync(ballast, 4 * MIB);
    await putInRoom(client, outcomes, "again", 50);
    await fill(client, outcomes, "second");
    await expectKept(client, outcomes);
    expect(await pidsOf(cluster), "no node was restarted").to.deep.equal(pids);

    await cluster.killAll();
    await cluster.start();
    await expectKept(client, outcomes);
    const replicas = await cluster.converged(cluster.names);
    expect(new Set(replicas.map(({ hash, hashRevision }) => `${hashRevision} ${hash}`))).to.have.length(1);
    await client.close();
  });
});
