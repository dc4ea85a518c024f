import { expect } from "chai";
import { metricOf, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { exitCodeOf } from "@raftkv/node";
import { Op, REPLY_ERROR, getRequest, putRequest } from "@raftkv/protocol";
import { FailingDisk } from "../support/failing-disk.js";
import { ask } from "../support/http.js";
import { RawClient } from "../support/raw-client.js";

const KEY = Buffer.from("k");

/** Starts a cluster on disks that a test can break. Returns it with the leader's name and disk. */
async function startOnFailingDisks(count: number, settings: Record<string, string>) {
  const nodes = await planCluster({ disk: true, nodes: count, settings });
  const disks = new Map(nodes.options.map(({ name }) => [name, new FailingDisk()]));
  for (const [name, { fileSystem }] of disks) nodes.parts.set(name, { fileSystem });
  const { name: leader } = await nodes.start();
  return { disk: disks.get(leader) as FailingDisk, leader, nodes };
}

function breakDisk(disk: FailingDisk): void {
  disk.failure = Object.assign(new Error("EIO: i/o error, fdatasync"), { code: "EIO", syscall: "fdatasync" });
}

/** Resolves with the error that ends the node. */
const endOf = (nodes: LocalNodes, name: string): Promise<unknown> =>
  Promise.resolve(nodes.running.get(name)?.ended).then(
    () => null,
    (error: unknown) => error,
  );

describe("a node whose log fails to sync (W1)", () => {
  it("exits with 74 and refuses requests, and the next leader has the acknowledged writes @ci", async () => {
    const { disk, leader, nodes } = await startOnFailingDisks(3, { walSealAfterMs: "60000" });
    const client = await RawClient.greeted(nodes.endpoint(leader));
    await client.ask([putRequest(1, 0, KEY, Buffer.from("kept"))]);
    // The followers' syncs may have committed that put before the leader's own sync finished (§10.2.1).
    await until(
      "its log is at rest",
      async () => (await metricOf(nodes.endpoint(leader), "raftkv_wal_queued_appends")) === 0,
    );

    // The next write ends the node.
    breakDisk(disk);
    const doomed = (await client.ask([putRequest(2, 0, Buffer.from("doomed"), Buffer.from("v"))])).get(2);
    // The followers may have committed it before this node's own sync returned (§10.2.1).
    expect(doomed?.op === REPLY_ERROR ? doomed.code : "applied").to.be.oneOf(["OUTCOME_UNKNOWN", "applied"]);
    const error = await endOf(nodes, leader);
    expect(exitCodeOf(error)).to.equal(74);
    expect((error as Error).message).to.equal(
      "the log failed and accepts no more writes: EIO: i/o error, fdatasync",
    );

    // The failed node refuses serializable reads, linearizable reads and writes.
    const refused = await client.ask([
      getRequest(3, 0, KEY, false),
      getRequest(4, 0, KEY, true),
      putRequest(5, 0, KEY, Buffer.from("no")),
    ]);
    for (const reply of refused.values())
      expect(reply).to.deep.include({ op: REPLY_ERROR, code: "UNAVAILABLE" });
    expect((await ask(nodes.endpoint(leader), "/health")).status).to.equal(503);

    // The acknowledged write survives.
    const others = nodes.names.filter((name) => name !== leader);
    const read = await until("another leader serves", async () => {
      const reader = await RawClient.greeted(nodes.endpoint(others[0] ?? ""));
      const reply = (await reader.ask([getRequest(1, 500, KEY, true)])).get(1);
      reader.close();
      return reply?.op === Op.get ? reply : null;
    });
    expect(read.value?.toString()).to.equal("kept");
    client.close();
  });

  it("exits even if no request waits for the failed write, as with the seal of an idle log (W3)", async () => {
    const { disk, leader, nodes } = await startOnFailingDisks(1, { walSealAfterMs: "300" });
    const client = await RawClient.greeted(nodes.endpoint(leader));
    const value = Buffer.from("the last that is synced");
    // Break the disk at the first write after the put's sync. Waiting for the put's reply could miss the seal.
    let syncsBeforePut = Infinity;
    disk.onWrite = (buffers) => {
      if (disk.synced > syncsBeforePut) breakDisk(disk);
      else if (Buffer.concat(buffers).includes(value)) syncsBeforePut = disk.synced;
    };
    await client.ask([putRequest(1, 0, KEY, value)]);
    expect(exitCodeOf(await endOf(nodes, leader))).to.equal(74);
    const read = (await client.ask([getRequest(2, 0, KEY, false)])).get(2);
    expect(read).to.deep.include({ op: REPLY_ERROR, code: "UNAVAILABLE" });
    client.close();
  });
});
