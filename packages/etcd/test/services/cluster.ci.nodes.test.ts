import { createHash } from "node:crypto";
import { expect } from "chai";
import { Auth, Cluster, GrpcClient, Health, KV, Lease, Maintenance, etcdApi } from "@raftkv/etcd";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { SnapshotFileParser, freePorts } from "@raftkv/node";
import { Served, bytes, failureOf } from "../support/served.js";

describe("etcd's API on a cluster", () => {
  const served = new Served(3);

  it("accepts a put at every member and shows it there at once, with a lease that n1 granted", async () => {
    const ID = 2n ** 62n + 5n;
    await served.client.call(Lease.LeaseGrant, { ID, TTL: 600 });
    const key = bytes("everywhere");
    let before = null;
    for (const name of served.cluster.names) {
      const client = served.at(name);
      const put = await client.call(KV.Put, { key, value: bytes(name), lease: ID, prev_kv: true });
      expect(put.prev_kv?.lease ?? null).to.equal(before);
      const [kv] = (await client.call(KV.Range, { key, serializable: true })).kvs;
      expect([String(kv?.value), kv?.mod_revision]).to.deep.equal([name, put.header?.revision]);
      before = ID;
    }
  });

  it("lists each member under the member_id of its response headers", async () => {
    const { members } = await served.client.call(Cluster.MemberList, { linearizable: true });
    for (const name of served.cluster.names) {
      const { header, version } = await served.at(name).call(Maintenance.Status, {});
      const listed = members.find(({ ID }) => ID === header?.member_id);
      expect([listed?.name, version]).to.deep.equal([name, "3.6.5"]);
      await until(`${name} lists its own address`, async () => {
        const own = (await served.at(name).call(Cluster.MemberList, {})).members.find(
          (one) => one.name === name,
        );
        return own?.clientURLs[0] === `http://${served.cluster.endpoint(name)}`;
      });
    }
  });

  it("adds a member by its URL alone, and removes it by the id that it got", async () => {
    const { client } = served;
    const peerURLs = [`http://127.0.0.1:${(await freePorts(1))[0]}`];
    const unstarted = async () =>
      (await client.call(Cluster.MemberList, { linearizable: true })).members.filter(
        ({ name }) => name === "",
      );
    await client.call(Cluster.MemberAdd, { peerURLs, isLearner: true });
    const [{ ID, ...added } = { ID: 0 }] = await unstarted();
    expect(added).to.deep.equal({ name: "", peerURLs, clientURLs: [], isLearner: true });
    const failures = [
      await failureOf(client.call(Cluster.MemberAdd, { peerURLs })),
      await failureOf(client.call(Cluster.MemberAdd, { peerURLs: ["somewhere"] })),
      await failureOf(client.call(Cluster.MemberPromote, { ID })),
      await failureOf(client.call(Cluster.MemberRemove, { ID: 5 })),
    ];
    expect(failures).to.deep.equal([
      "9: etcdserver: Peer URLs already exists",
      "3: etcdserver: given member URLs are invalid",
      "9: etcdserver: can only promote a learner member which is in sync with leader",
      "5: etcdserver: member not found",
    ]);
    await client.call(Cluster.MemberRemove, { ID });
    expect(await unstarted()).to.deep.equal([]);
  });

  it("has the same hash at every member", async () => {
    const revision = await served.put("hashed");
    const hashes = new Set<number>();
    for (const name of served.cluster.names) {
      await served.at(name).call(KV.Range, { key: bytes("hashed") });
      hashes.add((await served.at(name).call(Maintenance.HashKV, { revision })).hash);
    }
    await served.put("hashed", "changed");
    const later = await served.client.call(Maintenance.HashKV, {});
    expect([hashes.size, hashes.has(later.hash)]).to.deep.equal([1, false]);
  });

  it("sends a snapshot that has the trailer that etcdctl checks, and that our parser reads", async () => {
    const stream = served.client.open(Maintenance.Snapshot);
    stream.send({});
    stream.end();
    const blobs = [];
    for await (const { blob } of stream) blobs.push(blob);
    const file = Buffer.concat(blobs);
    // etcdctl expects a multiple of 512 bytes, followed by their SHA-256.
    expect(file.length % 512).to.equal(32);
    expect(file.subarray(-32)).to.deep.equal(createHash("sha256").update(file.subarray(0, -32)).digest());
    const parser = new SnapshotFileParser("the snapshot");
    parser.push(file);
    parser.end();
    expect(parser.records).to.be.above(0);
  });

  it("answers the health check, and answers Auth calls as etcd does while authentication is off", async () => {
    const { client } = served;
    expect((await client.call(Health.Check, {})).status).to.equal(1);
    expect((await client.call(Auth.AuthStatus, {})).enabled).to.equal(false);
    const login = client.call(Auth.Authenticate, { name: "root", password: "secret" });
    expect(await failureOf(login)).to.equal("9: etcdserver: authentication is not enabled");
  });
});

describe("a node with etcd's API off", () => {
  it("answers no gRPC call, and none of etcd's HTTP endpoints", async () => {
    const cluster = await startCluster({
      nodes: 1,
      settings: { etcdApi: "off" },
      parts: { protocols: [etcdApi] },
    });
    const url = `http://${cluster.endpoints[0]}`;
    const client = closeWithTest(new GrpcClient(url));
    expect(await failureOf(client.call(Health.Check, {}))).to.match(/^14: /);
    expect((await fetch(`${url}/version`)).status).to.equal(404);
  });
});
