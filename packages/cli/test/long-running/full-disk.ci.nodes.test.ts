import { del } from "@raftkv/client";
import { GrpcClient, KV, Lease, etcdApi } from "@raftkv/etcd";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { PATIENTLY } from "../support/captured.js";
import { Command } from "./running.js";

const MIB = 1024 * 1024;
const DISK_MIB = 100;

/** Starts one node on a fake disk, with a client for each protocol. */
async function setUp() {
  let freeMib = DISK_MIB;
  const statfs = () => Promise.resolve({ bavail: freeMib, blocks: DISK_MIB, bsize: MIB });
  const settings = { walSegmentBytes: "64KiB", spaceCheckMs: 10 };
  const cluster = await startCluster({ nodes: 1, settings, parts: { statfs, protocols: [etcdApi] } });
  const client = await cluster.connect();
  const etcd = closeWithTest(new GrpcClient(`http://${cluster.endpoint("n1")}`));
  const start = (line: string): Command => new Command(line, { RAFTKV_ENDPOINTS: cluster.endpoint("n1") });
  const mustRun = async (line: string): Promise<void> => {
    const command = start(`${line} ${PATIENTLY}`);
    expect(await command.ended(), `${line}: ${command.said}`).to.equal(0);
  };
  const fillDisk = async (): Promise<void> => {
    // The reserve is half of so small a disk. Writes need all of it, and deletions only three quarters.
    freeMib = DISK_MIB / 2 - 1;
    await until("the disk is full", async () => (await cluster.status("n1")).diskFull);
  };
  return { client, etcd, start, mustRun, fillDisk };
}

describe("a full disk (W12)", () => {
  it("requests that free space succeed in both protocols, and those that add data fail with NO_SPACE", async () => {
    const { client, etcd, fillDisk, mustRun, start } = await setUp();
    for (const name of ["s0", "s1", "s2", "trimmed", "deleted"])
      for (const body of ["a", "b", "c"]) await client.stream(name).append([{ body }]);
    for (const key of ["a", "b", "c", "d"]) await client.put(key, "x");
    const nativeLease = await client.lease({ ttlSeconds: 600 });
    const etcdLease = await etcd.call(Lease.LeaseGrant, { TTL: 600 });
    nativeLease.stop();
    await fillDisk();

    // Commands that free space succeed. On a stream that exists, `stream create` only sets its limits.
    await mustRun("stream create s0 --keep-bytes 1");
    await mustRun("stream create s1 --keep-records 1");
    await mustRun("stream create s2 --keep 1ms");
    await mustRun("stream trim trimmed 2");
    await mustRun("stream create trimmed --delete-empty 1h");
    await mustRun("stream delete deleted");
    await mustRun("kv del a");
    await mustRun(`lease revoke ${nativeLease.id}`);
    await mustRun("admin compact 3");
    await mustRun("admin compact now");
    await mustRun("admin compact now");
    await mustRun("admin checkpoint");
    for (const name of ["s0", "s1", "s2"]) {
      const firstOffset = async (): Promise<number> => (await client.stream(name).info())?.first ?? 0;
      await until(`the leader trims ${name}`, async () => (await firstOffset()) >= 2);
    }

    // So do a native transaction that only deletes, and etcd's ways of deleting.
    expect((await client.txn().then(del("b")).commit()).succeeded).to.equal(true);
    expect((await etcd.call(KV.DeleteRange, { key: Buffer.from("c") })).deleted).to.equal(1);
    await etcd.call(KV.Txn, { success: [{ request_delete_range: { key: Buffer.from("d") } }] });
    const { header } = await etcd.call(Lease.LeaseRevoke, { ID: etcdLease.ID });
    await etcd.call(KV.Compact, { revision: header?.revision ?? 0 });
    expect(await client.count({ start: "a", end: "d\0" })).to.equal(0);

    // Commands that add data fail. `stream append` does not wait for space once its input has ended.
    const create = start("stream create new --keep 1h");
    const append = start("stream append s0");
    append.input.end("line\n");
    for (const command of [create, append]) {
      expect(await command.ended()).to.equal(3);
      expect(command.said).to.include("(NO_SPACE)");
    }
  });
});
