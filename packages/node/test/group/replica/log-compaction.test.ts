import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { connect } from "@raftkv/client";
import type { NodeStatus } from "@raftkv/node";
import { metric } from "../../support/metric.js";
import { TestNodes, until } from "../../support/nodes.js";

const VALUE = Buffer.alloc(512, "v");

describe("the log is cut after a checkpoint (W5, S4)", function () {
  this.timeout(60_000);
  let nodes: TestNodes;

  beforeEach(async () => {
    nodes = await TestNodes.create(3, {
      walSegmentBytes: "64KiB",
      walMemtableBytes: "16KiB",
      checkpointEntries: "300",
      // What is applied during a slow checkpoint waits for the next one by time, which is ten seconds by default.
      checkpointIntervalMs: "500",
      logKeepEntries: "50",
    });
    await nodes.startAll();
  });
  afterEach(() => nodes.close());

  /** Numbers of the segments that a node has, ascending. */
  function segments(name: string): number[] {
    const names = readdirSync(join(nodes.option(name).dataDir, "wal"));
    return names
      .flatMap((file) => (/^\d+\.wal$/.test(file) ? [Number.parseInt(file, 10)] : []))
      .sort((a, b) => a - b);
  }

  /**
   * Puts keys [from, to), a few at a time, so that they become several batches of the log. The client makes each exactly one
   * revision, also where leadership moves meanwhile, as it does on a busy machine.
   */
  async function put(from: number, to: number): Promise<void> {
    const client = await connect({
      endpoints: [...nodes.running.keys()].map((name) => nodes.endpoint(name)),
    });
    try {
      for (let at = from; at < to; at += 20) {
        const count = Math.min(20, to - at);
        await Promise.all(Array.from({ length: count }, (_, i) => client.put(`k${at + i}`, VALUE)));
      }
    } finally {
      await client.close();
    }
  }

  function equal(revision: number): Promise<NodeStatus[]> {
    return until(
      `all nodes are at revision ${revision} with equal contents`,
      async () => {
        const all = await nodes.statuses();
        const same = new Set(all.map((status) => status.hash)).size === 1;
        return all.length === 3 && same && all.every((status) => status.revision === revision) ? all : null;
      },
      30_000,
    );
  }

  it("on every node, and what is left still opens to the same contents", async () => {
    await put(0, 3000);
    for (const { name } of nodes.options) {
      await until(`${name} has dropped most of its segments`, () =>
        (segments(name)[0] ?? 0) >= 15 && segments(name).length <= 25 ? true : null,
      );
    }
    await equal(3001);
    for (const { name } of nodes.options) await nodes.stop(name);
    await nodes.startAll();
    await put(3000, 3010);
    await equal(3011);
  });

  it("also while a member is away, which then catches up through a snapshot, whoever leads", async () => {
    await put(0, 1000);
    const leader = (await nodes.leader()).name;
    const away = nodes.options.find((options) => options.name !== leader)?.name ?? "";
    const rest = nodes.options.map((options) => options.name).filter((name) => name !== away);
    await nodes.stop(away);
    const last = segments(away).at(-1) ?? 0;
    await put(1000, 4000);
    for (const name of rest) {
      await until(`${name} has dropped what ${away} lacks`, () =>
        (segments(name)[0] ?? 0) > last + 5 && segments(name).length <= 25 ? true : null,
      );
    }
    await nodes.start(away);
    await equal(4001);
    expect(await metric(nodes.endpoint(away), "raftkv_snapshots_received_total")).to.equal(1);
    await put(4000, 5000);
    await equal(5001);
    await nodes.stop(away);
    await nodes.start(away);
    await equal(5001);
  });

  it("so a store that lost its checkpoint is refused as damaged, not rebuilt from a log that begins later", async () => {
    await put(0, 2000);
    const name = nodes.options[0]?.name ?? "";
    await until(`${name} has cut its log`, () => ((segments(name)[0] ?? 0) > 5 ? true : null));
    await nodes.stop(name);
    rmSync(join(nodes.option(name).dataDir, "groups", "1", "checkpoint"));
    const node = await nodes.start(name);
    const error = await node.ended.then(
      () => null,
      (reason: unknown) => reason,
    );
    expect(error).to.include({ code: "STORE_CORRUPT" });
    expect((error as Error).message).to.match(
      /checkpoint.*: expected a checkpoint, since the log begins behind index \d+, found none/,
    );
  });
});
