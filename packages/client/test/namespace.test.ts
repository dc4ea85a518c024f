import { compare, del, get, put, txn } from "@raftkv/client";
import type { Client, Range } from "@raftkv/client";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { fakeCluster } from "./support/fake-cluster.js";
import type { FakeCluster } from "./support/fake-cluster.js";
import { FakeNode } from "./support/fake-node.js";
import { FakeState } from "./support/fake-state.js";
import { connected, failure, withFakeNodes } from "./support/help.js";

/** Keys that sort before and after the namespace "app/". "app0" is the very first key after it. */
const OUTSIDE = ["a", "app", "app0", "b"];

describe("client.namespace", () => {
  let cluster: FakeCluster;
  let client: Client;
  let own: Client;

  beforeEach(async () => {
    cluster = await fakeCluster();
    client = await cluster.connect();
    own = client.namespace("app/");
    for (const key of OUTSIDE) cluster.state.put(key, "outside");
  });
  withFakeNodes();

  const stored = (): string[] =>
    [...cluster.state.keys.keys()].filter((key) => !OUTSIDE.includes(key)).sort();

  it("stores keys under the prefix, and returns them without it", async () => {
    await own.put("k", "1");
    await client.put("k", "outside");
    expect(stored()).to.deep.equal(["app/k", "k"]);
    expect(await own.get("k")).to.include({ key: "k", version: 1 });
    expect((await own.put("k", "2", { previous: true })).previous).to.include({ key: "k", version: 1 });
    const { deleted, previous } = await own.delete("k", { previous: true });
    expect([deleted, previous?.map(({ key }) => key)]).to.deep.equal([1, ["k"]]);
    expect(stored()).to.deep.equal(["k"]);
  });

  it("confines ranges to the namespace, page by page and in either order", async () => {
    const keys = ["", "k/0", "k/1", "k/2", "k/3", "ключ"];
    for (const key of keys) await own.put(key, key);
    const ranges: readonly Range<string>[] = [{ prefix: "" }, { start: "" }, { start: "", end: null }];
    for (const range of ranges) {
      const up = await own.getRange(range);
      expect(up.entries.map(({ key }) => key)).to.deep.equal(keys);
      expect(up.entries.map((entry) => entry.text())).to.deep.equal(keys);
      const down = await own.getRange(range, { order: "descending", pageSize: 2 });
      expect(down.entries.map(({ key }) => key)).to.deep.equal(keys.toReversed());
      expect(await own.count(range)).to.equal(6);
    }
    expect(await own.count({ start: "k/1", end: "k/3" })).to.equal(2);
    expect(await own.count({ prefix: "k/" })).to.equal(4);
    const { previous } = await own.delete({ start: "" }, { previous: true });
    expect(previous?.map(({ key }) => key)).to.deep.equal(keys);
    expect(cluster.state.keys.size).to.equal(OUTSIDE.length);
  });

  it("reads ranges if the prefix ends with 0xff, or consists only of 0xff", async () => {
    for (const prefix of [Uint8Array.of(0x61, 0xff), Uint8Array.of(0xff, 0xff)]) {
      const high = client.namespace(prefix);
      await high.put(Uint8Array.of(0xff), "v");
      const { entries } = await high.getRange({ start: new Uint8Array() });
      expect(entries.map(({ key }) => key)).to.deep.equal([Uint8Array.of(0xff)]);
      expect(await high.count({ prefix: Uint8Array.of(0xff) })).to.equal(1);
    }
  });

  it("confines the compares, reads and writes of transactions to the namespace", async () => {
    const writes = [
      put("x", "1", { previous: true }),
      get({ start: "" }),
      txn().then(get("x"), del({ prefix: "y" })),
    ];
    const attempt = own
      .txn()
      // These compares match no key in the namespace, although the cluster has keys after it.
      .if(compare({ start: "" }).version.equals(0), compare("b").version.equals(0))
      .then(...writes)
      .else(del("x", { previous: true }), get({ prefix: "" }));
    const first = await attempt.commit();
    expect(first.succeeded).to.equal(true);
    const [, all, inner] = first.results;
    expect(all?.kind === "get" && all.entries.map(({ key }) => key)).to.deep.equal(["x"]);
    const [x] = inner?.kind === "txn" ? inner.results : [];
    expect(x?.kind === "get" && x.kv?.key).to.equal("x");
    expect(stored()).to.deep.equal(["app/x"]);
    const second = await attempt.commit();
    const [gone, none] = second.results;
    expect(gone?.kind === "delete" && gone.previous.map(({ key }) => key)).to.deep.equal(["x"]);
    expect(none?.kind === "get" && none.entries).to.deep.equal([]);
    await own.stm(async (tx) => tx.put("y", (await tx.get("b"))?.text() ?? "nothing"));
    const appender = own.appender();
    await appender.append([put("z", "1")]);
    await appender.close();
    expect(stored()).to.deep.equal(["app/y", "app/z"]);
    expect((await own.get("y"))?.text()).to.equal("nothing");
  });

  it("confines watches to the namespace", async () => {
    const watch = own.watch({ start: "" }, { previous: true });
    await watch.started;
    await client.put("b", "outside");
    await own.put("k", "1");
    await own.put("k", "2");
    await own.delete("k");
    const seen: unknown[] = [];
    for await (const { kind, key, kv, previous } of watch) {
      seen.push([kind, key, kv?.key, kv?.text(), previous?.key]);
      if (kind === "delete") break;
    }
    expect(seen).to.deep.equal([
      ["put", "k", "k", "1", undefined],
      ["put", "k", "k", "2", "k"],
      ["delete", "k", undefined, undefined, "k"],
    ]);
    const bytes = Buffer.from("k");
    for await (const events of own.watch(bytes, { fromRevision: 1 }).transactions()) {
      expect(events.map(({ key }) => key)).to.deep.equal([new Uint8Array(bytes)]);
      break;
    }
    await until("both are closed", () => cluster.state.watchers.length === 0);
  });

  it("has elections of its own", async () => {
    const candidate = own.election("boss");
    const { key } = await candidate.campaign("me");
    expect(stored()).to.deep.equal([`app/${key}`]);
    for await (const leader of own.election("boss").observe()) {
      expect([leader.key, leader.text()]).to.deep.equal([key, "me"]);
      break;
    }
    expect(await client.election("boss").leader()).to.equal(null);
    await candidate.resign();
    expect(stored()).to.deep.equal([]);
  });

  it("has locks of its own, but shares leases, of whose keys it lists only its own", async () => {
    const lock = await own.lock("job");
    expect(stored()).to.deep.equal([`app/${lock.key}`]);
    const other = await client.lock("job");
    await failure(own.lock("job", { timeoutMs: 50 }), "TIMEOUT");
    await Promise.all([lock.release(), other.release()]);
    const lease = await own.lease({ ttlSeconds: 60 });
    await own.put("k", "v", { lease });
    await client.put("k", "v", { lease });
    const names = async (shownBy: Client): Promise<string[]> =>
      (await shownBy.leaseStatus(lease.id)).keys.map((key) => Buffer.from(key).toString());
    expect(await names(own)).to.deep.equal(["k"]);
    expect(await names(client)).to.have.members(["app/k", "k"]);
  });

  it("can be nested, and closes the whole client when it is closed", async () => {
    await own.namespace("in/").put("k", "v");
    expect(stored()).to.deep.equal(["app/in/k"]);
    const lease = await own.lease({ ttlSeconds: 60 });
    await own.close();
    expect(lease.signal.reason).to.include({ code: "CLOSED" });
    await failure(client.get("k"), "CLOSED");
  });

  it("counts the prefix towards the cluster's size limits (C7)", async () => {
    const node = await FakeNode.start({ limits: { keyBytes: 600, valueBytes: 1_000, frameBytes: 4_000 } });
    new FakeState().lead(node);
    const long = (await connected({ endpoints: [node.address] })).namespace("p".repeat(500));
    expect((await failure(long.get("k".repeat(101)), "TOO_LARGE")).limit).to.equal(100);
    const gets = Array.from({ length: 8 }, () => get("k"));
    const many = long.txn().then(...gets);
    expect((await failure(many.commit(), "TOO_LARGE")).limit).to.equal(4_000);
    expect(node.requests).to.deep.equal([]);
    expect(await long.get("k".repeat(100))).to.equal(null);
  });
});
