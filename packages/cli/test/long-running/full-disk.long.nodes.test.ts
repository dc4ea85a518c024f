import { del } from "@raftkv/client";
import { GrpcClient, KV, Lease, etcdApi } from "@raftkv/etcd";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { Command } from "./running.js";

const MIB = 1024 * 1024;

describe("a full disk (W12)", () => {
  it("requests that free space succeed in both protocols, and those that add data fail with NO_SPACE", async () => {
    // The free blocks of a fake disk of 100 MiB.
    let bavail = 100;
    const statfs = () => Promise.resolve({ bavail, blocks: 100, bsize: MIB });
    const settings = { walSegmentBytes: "64KiB", spaceCheckMs: 10 };
    const cluster = await startCluster({ nodes: 1, settings, parts: { statfs, lendTo: etcdApi } });
    const client = await cluster.connect();
    const etcd = new GrpcClient(`http://${cluster.endpoint("n1")}`);
    closeWithTest(etcd);
    const env = { RAFTKV_ENDPOINTS: cluster.endpoint("n1") };
    const limits = ["--keep-bytes 1", "--keep-records 1", "--keep 1ms"];
    for (const name of ["s0", "s1", "s2", "trimmed", "deleted"])
      for (const body of ["a", "b", "c"]) await client.stream(name).append([{ body }]);
    for (const key of ["a", "b", "c", "d"]) await client.put(key, "x");
    const [ours, theirs] = [
      await client.lease({ ttlSeconds: 600 }),
      await etcd.call(Lease.LeaseGrant, { TTL: 600 }),
    ];
    ours.stop();

    // The reserve is half of so small a disk. Writes need all of it, and deletions only three quarters.
    bavail = 49;
    await until("the disk is full", async () => (await cluster.status("n1")).diskFull);
    for (const line of [
      ...limits.map((limit, at) => `stream create s${at} ${limit}`),
      "stream trim trimmed 2",
      "stream create trimmed --delete-empty 1h",
      "stream delete deleted",
      "kv del a",
      `lease revoke ${ours.id}`,
      "admin compact 3",
      "admin compact now",
      "admin compact now",
      "admin checkpoint",
    ]) {
      const command = new Command(`${line} --timeout 20s`, env);
      expect(await command.ended(), `${line}: ${command.said}`).to.equal(0);
    }
    for (const name of ["s0", "s1", "s2"])
      await until(
        `the leader trims ${name}`,
        async () => ((await client.stream(name).info())?.first ?? 0) >= 2,
      );
    expect((await client.txn().then(del("b")).commit()).succeeded).to.equal(true);
    expect((await etcd.call(KV.DeleteRange, { key: Buffer.from("c") })).deleted).to.equal(1);
    await etcd.call(KV.Txn, { success: [{ request_delete_range: { key: Buffer.from("d") } }] });
    const { header } = await etcd.call(Lease.LeaseRevoke, { ID: theirs.ID });
    await etcd.call(KV.Compact, { revision: header?.revision ?? 0 });
    expect(await client.count({ start: "a", end: "d\0" })).to.equal(0);

    // `stream append` does not wait for space once its input has ended, so a calling script sees the error.
    const [create, append] = [
      new Command("stream create new --keep 1h", env),
      new Command("stream append s0", env),
    ];
    append.input.end("line\n");
    for (const command of [create, append]) {
      expect(await command.ended()).to.equal(3);
      expect(command.said).to.include("(NO_SPACE)");
    }
  });
});
