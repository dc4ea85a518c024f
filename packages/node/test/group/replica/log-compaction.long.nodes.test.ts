import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { untilEqual } from "../../support/equal-replicas.js";
import type { Client } from "@raftkv/client";

/** Fifteen of them fill a segment. */
const VALUE = Buffer.alloc(4096, "v");
const BATCH = 12;

describe("the log is cut after a checkpoint (W5, S4)", () => {
  let nodes: LocalNodes;
  let client: Client;
  let puts = 0;

  before(async () => {
    nodes = await startCluster({
      settings: {
        walSegmentBytes: "64KiB",
        walMemtableBytes: "16KiB",
        checkpointEntries: "100",
        logKeepEntries: "10",
      },
    });
    client = await nodes.connect();
  });
  after(() => nodes.close());

  /** Numbers of the segments that a node has, ascending. */
  function segments(name: string): number[] {
    const names = readdirSync(join(nodes.option(name).dataDir, "wal"));
    return names
      .flatMap((file) => (/^\d+\.wal$/.test(file) ? [Number.parseInt(file, 10)] : []))
      .sort((a, b) => a - b);
  }

  /** Puts a few new keys. The client's session makes each put exactly one revision, even if the leader changes. */
  async function put(): Promise<void> {
    await Promise.all(Array.from({ length: BATCH }, () => client.put(`k${(puts += 1)}`, VALUE)));
  }

  /**
   * Puts until those nodes have dropped the segments below `first`. It must go on putting: a leader keeps what a slow follower
   * lacks at a checkpoint, and without further entries there is no next one. A log that grows instead ends the wait.
   */
  async function putUntilCut(names: readonly string[], first: number): Promise<void> {
    const isCut = (name: string): boolean => (segments(name)[0] ?? 0) >= first && segments(name).length <= 25;
    for (const from = puts; !names.every(isCut); await put())
      expect(puts - from, `puts until ${names.join(", ")} dropped the segments below ${first}`).to.be.below(
        5_000,
      );
  }

  /** The catalog is the first revision, and each put is one more. */
  const equal = (): Promise<void> => untilEqual(nodes, puts + 1);

  it("on every node, and what is left still opens to the same contents", async () => {
    await putUntilCut(nodes.names, 15);
    await equal();
    for (const name of nodes.names) await nodes.stop(name);
    await nodes.start();
    await put();
    await equal();
  });

  it("also while a member is away, which then catches up through a snapshot, whoever leads", async () => {
    await put();
    const leader = (await nodes.leader()).name;
    const away = nodes.names.find((name) => name !== leader) ?? "";
    await nodes.stop(away);
    const last = Math.max(...nodes.names.map((name) => segments(name).at(-1) ?? 0));
    await putUntilCut(
      nodes.names.filter((name) => name !== away),
      last + 6,
    );
    await nodes.launch(away);
    await equal();
    // A snapshot is counted a moment after its contents can be seen.
    const received = async (): Promise<number | null> =>
      (await metricOf(nodes.endpoint(away), "raftkv_snapshots_received_total")) || null;
    expect(await until("the snapshot is counted", received)).to.equal(1);
    await putUntilCut([away], (segments(away).at(-1) ?? 0) + 1);
    await equal();
    await nodes.stop(away);
    await nodes.launch(away);
    await equal();
  });

  it("so a store that lost its checkpoint waits for a snapshot, and is not rebuilt from a log that begins later", async () => {
    const name = "n1";
    await putUntilCut([name], 6);
    for (const each of nodes.names) await nodes.stop(each);
    rmSync(join(nodes.option(name).dataDir, "groups", "1", "checkpoint"));
    const node = await nodes.launch(name);
    expect(await until("it heals", async () => (await node.status({ hash: false })).healing)).to.match(
      /checkpoint.*: expected a checkpoint, since the log begins after index \d+, found none/,
    );
    for (const other of nodes.names.slice(1)) await nodes.launch(other);
    await equal();
  });
});
