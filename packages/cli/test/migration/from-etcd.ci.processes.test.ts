import { expect } from "chai";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { Auth, GrpcClient, KV, Lease, Watch, etcdApi } from "@raftkv/etcd";
import { freePorts } from "@raftkv/node";
import { EtcdProcesses, etcdMissing } from "@raftkv/kit/harness/etcd-processes";
import { closeWithTest, skipFor, until } from "@raftkv/kit";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { RAFTKV } from "../support/process.js";
import { PATIENTLY, raftkv } from "../support/captured.js";
import { ALL, Side } from "./side.js";

const LARGE_ID = 7_587_869_000_000_000_001n;
const TTL = 600;

describe("import --from-etcd", () => {
  // In all tests but the last, a raftkv node that serves etcd's API stands in for etcd.
  const [source, target] = [new Side(), new Side()];
  let sourceCluster: LocalNodes;

  before(async () => {
    sourceCluster = await startCluster({ nodes: 1, parts: { protocols: [etcdApi] } });
    source.endpoint = sourceCluster.endpoint("n1");
    const targetCluster = await startCluster({ nodes: 1, parts: { protocols: [etcdApi] } });
    target.endpoint = targetCluster.endpoint("n1");
  });
  beforeEach(() => Promise.all([source.clear(), target.clear()]));

  const importFrom = (from: string, ...more: string[]): string[] => [
    ...`import --endpoints ${target.endpoint} ${PATIENTLY} --from-etcd ${from}`.split(" "),
    ...more,
  ];

  const untilSidesAreEqual = (what: string): Promise<true> =>
    until(what, async () => String(await source.contents()) === String(await target.contents()));

  /** A watch from revision 1 is first confirmed, and then cancelled with the compacted revision. */
  async function targetCompactedRevision(): Promise<number> {
    const client = new GrpcClient(`http://${target.endpoint}`);
    const stream = client.open(Watch.Watch);
    stream.send({ create_request: { ...ALL, start_revision: 1 } });
    await stream.next();
    const response = await stream.next().finally(() => client.close());
    return response?.compact_revision ?? 0;
  }

  /** Starts an import with --follow. `ended` resolves with its exit code and signal. */
  async function follow(...more: string[]) {
    const child = spawn(process.execPath, [...RAFTKV, ...importFrom(source.endpoint, "--follow", ...more)]);
    closeWithTest({ close: () => child.kill("SIGKILL") });
    const run = { child, said: "", ended: once(child, "close") };
    for (const output of [child.stdout, child.stderr])
      output.on("data", (data) => (run.said += String(data)));
    await until("it follows", async () => run.said.includes("following") || child.exitCode);
    expect(child.exitCode, run.said).to.equal(null);
    return run;
  }

  // It comes first, since the cluster's revision never goes down again.
  it("--follow survives a reconnect and a compaction, catches up at Ctrl-C, and exceeds etcd's revision", async () => {
    await source.put("stays");
    await source.put("goes");
    await source.call(Lease.LeaseGrant, { ID: 5, TTL });
    await source.put("revoked", "", 5);
    const run = await follow("--bump-revision", "2");
    await source.call(Lease.LeaseGrant, { ID: LARGE_ID, TTL });
    await source.call(Lease.LeaseGrant, { ID: 6, TTL });
    await source.put("leased", "", LARGE_ID);
    await source.call(Lease.LeaseRevoke, { ID: 5 });
    await untilSidesAreEqual("changes arrive");
    expect(run.said).not.to.include("copying again");

    // The restart breaks the frozen import's watch, so it misses the changes that are compacted next.
    run.child.kill("SIGSTOP");
    await sourceCluster.restart("n1");
    await source.call(KV.DeleteRange, { key: Buffer.from("goes") });
    await source.put("new", "1");
    await source.call(KV.Compact, { revision: await source.put("new", "2") });
    run.child.kill("SIGCONT");
    await untilSidesAreEqual("what was compacted arrives");
    expect(run.said).to.include("etcd has compacted revisions that were not copied yet; copying again");

    // Ctrl-C arrives while the import is ten writes behind.
    run.child.kill("SIGSTOP");
    let last = 0;
    for (let count = 0; count < 10; count += 1) last = await source.put("last", String(count));
    run.child.kill("SIGINT");
    run.child.kill("SIGCONT");
    expect(await run.ended, run.said).to.deep.equal([0, null]);
    // The keys are stays, leased, new and last. The leases are 6 and LARGE_ID.
    expect(run.said).to.include(`imported 4 keys and 2 leases of etcd's revision ${last};`);
    expect(await target.contents()).to.deep.equal(await source.contents());
    expect(await targetCompactedRevision()).to.be.above(last + 1);
  });

  it("stops following when somebody else writes to the cluster", async () => {
    const run = await follow();
    await target.put("switched");
    expect(await run.ended, run.said).to.deep.equal([5, null]);
    expect(run.said).to.include("(OTHER_WRITER)");
    expect((await target.call(KV.Range, { key: Buffer.from("switched") })).count).to.equal(1);
  });

  it("copies several pages, and leases with their ids and times, and keeps the order of a lock's queue", async () => {
    const success = Array.from({ length: 120 }, (_, at) => ({
      request_put: { key: Buffer.of(at, 255), value: Buffer.from(String(at)) },
    }));
    await source.call(KV.Txn, { success });
    let revision = 0;
    const waiters = [
      { name: "c", ID: LARGE_ID },
      { name: "a", ID: -3 },
      { name: "b", ID: 9 },
    ];
    for (const { ID, name } of waiters) {
      await source.call(Lease.LeaseGrant, { ID, TTL });
      revision = await source.put(`lock/${name}`, "", ID);
    }
    const [deadPort] = await freePorts(1);
    const { code, err, out } = await raftkv(importFrom(`127.0.0.1:${deadPort},${source.endpoint}`, "--json"));
    expect(code, err).to.equal(0);
    expect(JSON.parse(out.toString())).to.include({ keys: 120 + 3, leases: 3, etcdRevision: revision });
    expect(await target.contents()).to.deep.equal(await source.contents());
    expect(await target.call(Lease.LeaseTimeToLive, { ID: LARGE_ID })).to.include({ grantedTTL: TTL });
    const { kvs } = await target.call(KV.Range, {
      key: Buffer.from("lock/"),
      range_end: Buffer.from("lock0"),
    });
    const [a = 0, b = 0, c = 0] = kvs.map(({ create_revision }) => create_revision);
    expect({ a, b }, "the queue is c, a, b").to.deep.equal({ a: c + 1, b: c + 2 });
    expect(await targetCompactedRevision()).to.be.above(revision + 1_000_000_000);
  });

  it("leaves a cluster with keys alone, unless it is to replace them", async () => {
    for (const key of ["b", "d", "e"]) await source.put(key, "new");
    for (const key of ["a", "b", "c", "f"]) await target.put(key, "old");
    await target.put("e", "new");
    const before = await target.call(KV.Range, ALL);
    const refused = await raftkv(importFrom(source.endpoint));
    expect(refused.err).to.include("(NOT_EMPTY)");
    expect(refused.code).to.equal(2);
    expect(await target.call(KV.Range, ALL)).to.deep.equal(before);
    const { code, err } = await raftkv(importFrom(source.endpoint, "--replace"));
    expect(code, err).to.equal(0);
    expect(await target.contents()).to.deep.equal(await source.contents());
  });

  it("names what is wrong with its command line", async () => {
    const cases = [
      [importFrom(target.endpoint, "--replace"), "names the cluster itself"],
      [importFrom("nowhere"), '--from-etcd is "nowhere"'],
      [importFrom(source.endpoint, "all.jsonl"), "takes no FILE"],
      [importFrom(source.endpoint, "--from-user", "root"), "RAFTKV_FROM_PASSWORD"],
      [importFrom(source.endpoint, "--from-user", "root:secret"), "takes only a name"],
      [importFrom(source.endpoint, "--from-cacert", "none.pem"), '--from-cacert is "none.pem"'],
      [["import", "--follow"], "--follow requires --from-etcd"],
    ] as const;
    for (const [args, text] of cases) {
      const { code, err } = await raftkv(args);
      expect(err).to.include(text);
      expect(code, err).to.equal(2);
    }
  });

  it("copies from a real etcd that requires a login", async function () {
    skipFor(this, etcdMissing("etcd"));
    const server = await EtcdProcesses.start("etcd", 1, { "bcrypt-cost": "4" });
    try {
      const etcd = new Side(server.endpoints[0]);
      await etcd.put("plain", "1");
      await etcd.put("leased", "2", (await etcd.call(Lease.LeaseGrant, { TTL })).ID);
      const contents = await etcd.contents();
      await etcd.call(Auth.UserAdd, { name: "root", password: "a:b" });
      await etcd.call(Auth.RoleAdd, { name: "root" });
      await etcd.call(Auth.UserGrantRole, { user: "root", role: "root" });
      await etcd.call(Auth.AuthEnable, {});
      const refused = await raftkv(importFrom(etcd.endpoint));
      expect(refused.err).to.match(/--from-user must name .*\(ETCD_REFUSED\)/);
      const { code, err } = await raftkv(
        importFrom(`http://${etcd.endpoint}`, "--from-user", "root", "--yes"),
        {
          env: { RAFTKV_FROM_PASSWORD: "a:b" },
        },
      );
      expect(code, err).to.equal(0);
      expect(await target.contents()).to.deep.equal(contents);
    } finally {
      await server.stop();
    }
  });
});
