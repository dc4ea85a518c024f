import { expect } from "chai";
import { metricOf, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import {
  EVERYTHING,
  Op,
  REPLY_ERROR,
  compactRequest,
  deleteRequest,
  getRequest,
  leaseGrantRequest,
  leaseKeepAliveRequest,
  putRequest,
  txnRequest,
} from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { TxnGet } from "@raftkv/protocol";
import { RawClient } from "../support/raw-client.js";
import { SmallDisk } from "../support/small-disk.js";

const MIB = 1024 * 1024;
const put = (id: number, key: string) => putRequest(id, 0, Buffer.from(key), Buffer.from("v"));

// On a disk of 100 MiB, a node needs about 50 MiB free for puts, 38 MiB for deletes, and 19 MiB for any entry at all.
describe("a single node whose disk is full (W12)", () => {
  let nodes: LocalNodes;

  it("refuses writes with NO_SPACE, serves reads, and accepts writes again once space is free", async () => {
    nodes = await planCluster({ nodes: 1, settings: { walSegmentBytes: "64KiB", spaceCheckMs: "10" } });
    const disk = new SmallDisk(100 * MIB);
    nodes.parts.set("n1", { statfs: disk.statfs });
    await nodes.start();
    const client = await RawClient.greeted(nodes.endpoint("n1"));
    expect((await client.ask([put(1, "a")])).get(1)?.op).to.equal(Op.put);
    disk.freeBytes = 49 * MIB;
    const metricIs = (value: number): Promise<true> =>
      until(
        `raftkv_disk_full is ${value}`,
        async () => (await metricOf(nodes.endpoint("n1"), "raftkv_disk_full")) === value,
      );
    await metricIs(1);
    const refused = (await client.ask([put(2, "b")])).get(2);
    expect(refused).to.deep.include({ op: REPLY_ERROR, code: "NO_SPACE", retryable: true });
    expect(refused?.op === REPLY_ERROR && refused.message).to.contain(String(49 * MIB));
    expect(refused?.op === REPLY_ERROR && refused.retryAfterMs).to.be.greaterThan(0);
    for (const linearizable of [true, false]) {
      const read = (await client.ask([getRequest(3, 0, Buffer.from("a"), linearizable)])).get(3);
      expect(read?.op === Op.get && read.value?.toString()).to.equal("v");
    }
    // A transaction that writes nothing is a read as well.
    const get: TxnGet = { kind: "get", ...EVERYTHING, range: singleKey(Buffer.from("a")) };
    const both = txnRequest(3, 0, { compares: [], then: [get, get], else: [] });
    expect((await client.ask([both])).get(3)).to.deep.include({ op: Op.txn, revision: 2, succeeded: true });
    disk.freeBytes = 90 * MIB;
    await metricIs(0);
    expect((await client.ask([put(4, "b")])).get(4)).to.deep.include({ op: Op.put, revision: 3 });
    client.close();
  });

  it("accepts deletes, compactions and lease renewals until its last reserve is used up (F5)", async () => {
    nodes = await planCluster({ nodes: 1, settings: { walSegmentBytes: "64KiB", spaceCheckMs: "10" } });
    const disk = new SmallDisk(100 * MIB);
    nodes.parts.set("n1", { statfs: disk.statfs });
    await nodes.start();
    const client = await RawClient.greeted(nodes.endpoint("n1"));
    const granted = await client.one(leaseGrantRequest(1, 0, 60_000));
    const lease = "lease" in granted ? Number(granted.lease) : 0;
    expect((await client.one(put(2, "a"))).op).to.equal(Op.put);
    disk.freeBytes = 49 * MIB;
    await until(
      "the disk is full",
      async () => (await metricOf(nodes.endpoint("n1"), "raftkv_disk_full")) === 1,
    );
    const full = { op: REPLY_ERROR, code: "NO_SPACE" };
    expect(await client.one(leaseGrantRequest(3, 0, 60_000))).to.deep.include(full);
    expect((await client.one(leaseKeepAliveRequest(4, 0, [lease]))).op).not.to.equal(REPLY_ERROR);
    expect((await client.one(deleteRequest(5, 0, Buffer.from("a")))).op).not.to.equal(REPLY_ERROR);
    expect((await client.one(compactRequest(6, 0, 2))).op).not.to.equal(REPLY_ERROR);
    disk.freeBytes = 10 * MIB;
    await until("nothing is taken any more", async () => {
      const reply = await client.one(leaseKeepAliveRequest(7, 0, [lease]));
      return reply.op === REPLY_ERROR && reply.code === "NO_SPACE";
    });
    client.close();
  });
});
