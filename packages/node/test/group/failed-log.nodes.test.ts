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

describe("a node whose log fails to sync (W1)", () => {
  let nodes: LocalNodes;
  const disks = new Map<string, FailingDisk>();

  /** Starts a cluster on disks that the test can break, and returns the leader's name. */
  async function start(count: number, settings: Record<string, string> = {}): Promise<string> {
    nodes = await planCluster({ disk: true, nodes: count, settings });
    for (const { name } of nodes.options) {
      const disk = new FailingDisk();
      disks.set(name, disk);
      nodes.parts.set(name, { fileSystem: disk.fileSystem });
    }
    return (await nodes.start()).name;
  }

  function breakDisk(name: string): void {
    const disk = disks.get(name);
    if (disk === undefined) throw new Error(`${name} has no disk`);
    disk.failure = Object.assign(new Error("EIO: i/o error, fdatasync"), {
      code: "EIO",
      syscall: "fdatasync",
    });
  }

  /** Resolves with the error that ends the node. */
  const endOf = (name: string): Promise<unknown> =>
    Promise.resolve(nodes.running.get(name)?.ended).then(
      () => null,
      (error: unknown) => error,
    );

  it("exits with 74 and refuses requests, and the next leader has the acknowledged writes", async () => {
    const leader = await start(3, { walSealAfterMs: "60000" });
    const client = await RawClient.greeted(nodes.endpoint(leader));
    await client.ask([putRequest(1, 0, KEY, Buffer.from("kept"))]);
    // The followers' syncs may have committed that put before the leader's own sync finished (§10.2.1).
    await until(
      "its log is at rest",
      async () => (await metricOf(nodes.endpoint(leader), "raftkv_wal_queued_appends")) === 0,
    );
    breakDisk(leader);
    const doomed = (await client.ask([putRequest(2, 0, Buffer.from("doomed"), Buffer.from("v"))])).get(2);
    // The followers may have committed it before this node's own sync returned (§10.2.1).
    expect(doomed?.op === REPLY_ERROR ? doomed.code : "applied").to.be.oneOf(["OUTCOME_UNKNOWN", "applied"]);
    const error = await endOf(leader);
    expect(exitCodeOf(error)).to.equal(74);
    expect((error as Error).message).to.equal(
      "the log failed and accepts no more writes: EIO: i/o error, fdatasync",
    );
    const refused = await client.ask([
      getRequest(3, 0, KEY, false),
      getRequest(4, 0, KEY, true),
      putRequest(5, 0, KEY, Buffer.from("no")),
    ]);
    for (const reply of refused.values())
      expect(reply).to.deep.include({ op: REPLY_ERROR, code: "UNAVAILABLE" });
    expect((await ask(nodes.endpoint(leader), "/health")).status).to.equal(503);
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
    const leader = await start(1, { walSealAfterMs: "300" });
    const client = await RawClient.greeted(nodes.endpoint(leader));
    const disk = disks.get(leader) as FailingDisk;
    const value = Buffer.from("the last that is synced");
    // Break the disk at the first write after the put's sync. Waiting for the put's reply could miss the seal.
    let syncedBefore = Infinity;
    disk.onWrite = (buffers) => {
      if (disk.synced > syncedBefore) breakDisk(leader);
      else if (Buffer.concat(buffers).includes(value)) syncedBefore = disk.synced;
    };
    await client.ask([putRequest(1, 0, KEY, value)]);
    expect(exitCodeOf(await endOf(leader))).to.equal(74);
    const read = (await client.ask([getRequest(2, 0, KEY, false)])).get(2);
    expect(read).to.deep.include({ op: REPLY_ERROR, code: "UNAVAILABLE" });
    client.close();
  });
});
