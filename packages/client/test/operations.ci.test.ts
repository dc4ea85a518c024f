import { Txn, compare, del, get, put, txn } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { DEFAULT_LIMITS, Op } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import { FakeNode, refusal } from "./support/fake-node.js";
import { FakeState } from "./support/fake-state.js";
import { connected, failure, surfacing, withFakeNodes } from "./support/help.js";

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

async function newClient(): Promise<Client> {
  const { connect } = await fakeCluster();
  return connect();
}

function keysOf<K>({ entries }: { readonly entries: readonly { readonly key: K }[] }): K[] {
  return entries.map(({ key }) => key);
}

describe("a client's ranges", () => {
  withFakeNodes();

  it("return each key as it was put, whether or not the page has non-ASCII keys", async () => {
    const client = await newClient();
    const plain = Array.from({ length: 30 }, (_, i) => `plain/${10 + i}`);
    for (const key of [...plain, "ключ", "🔑", "é"]) await client.put(key, key);
    for (const { prefix, keys } of [
      { prefix: "plain/", keys: plain },
      { prefix: "", keys: [...plain, "é", "ключ", "🔑"] },
    ]) {
      const found = await client.getRange({ prefix });
      expect(keysOf(found)).to.deep.equal(keys);
      expect(found.entries.map((entry) => entry.text())).to.deep.equal(keys);
    }
  });

  it("continue with the next page after a key of the maximum length", async () => {
    const client = await newClient();
    const longest = "a".repeat(DEFAULT_LIMITS.keyBytes);
    for (const key of [longest, "b"]) await client.put(key, "v");
    const { entries } = await client.getRange({ prefix: "" }, { pageSize: 1 });
    expect(entries.map(({ key }) => key.length)).to.deep.equal([longest.length, 1]);
    await failure(client.get(`${longest}a`), "TOO_LARGE");
  });

  it("are read page by page at one revision, in either order", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    for (let i = 0; i < 8; i += 1) await client.put(`user/${i}`, String(i));
    await client.put("users", "not one of them");
    const keys: string[] = [];
    for await (const kv of client.range({ prefix: "user/" })) {
      keys.push(kv.key);
      if (keys.length === 1) await client.put("user/9", "later");
    }
    const all = ["user/0", "user/1", "user/2", "user/3", "user/4", "user/5", "user/6", "user/7"];
    expect(keys.slice(0, 8)).to.deep.equal(all);
    // The first page asks for the latest revision, as 0. That is 9 after nine puts, and the later pages ask for it.
    const revisions = leader.requests.flatMap((request) =>
      request.op === Op.range ? [request.revision] : [],
    );
    expect(revisions).to.deep.equal([0, 9, 9, 9].slice(0, revisions.length));
    const down = await client.getRange({ start: "user/", end: "user/8" }, { order: "descending" });
    expect(keysOf(down)).to.deep.equal(all.toReversed());
  });

  it("are read to their end even if the caller overwrites the buffers of the bounds meanwhile", async () => {
    const client = await newClient();
    for (let i = 0; i < 5; i += 1) await client.put(`k${i}`, "v");
    for (const order of ["ascending", "descending"] as const) {
      const range = { start: Buffer.from("k"), end: Buffer.from("l") };
      let found = 0;
      for await (const _kv of client.range(range, { order })) {
        found += 1;
        for (const bytes of Object.values(range)) bytes.fill(found);
      }
      expect(found, order).to.equal(5);
    }
  });

  it("are yielded by rangePages() with each page's revision and more flag", async () => {
    const client = await newClient();
    for (let i = 0; i < 5; i += 1) await client.put(`k${i}`, "v");
    const pages: unknown[] = [];
    for await (const page of client.rangePages({ prefix: "k" }, { pageSize: 2 }))
      pages.push({ keys: keysOf(page), revision: page.revision, more: page.more });
    expect(pages).to.deep.equal([
      { keys: ["k0", "k1"], revision: 5, more: true },
      { keys: ["k2", "k3"], revision: 5, more: true },
      { keys: ["k4"], revision: 5, more: false },
    ]);
  });

  it("end at once when they are aborted during the backoff after FUTURE_REVISION", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    for (const key of ["k0", "k1"]) await client.put(key, "v");
    const serve = state.script();
    let tries = 0;
    // Only the second page names a revision, so the first is served and the second is refused.
    leader.script = (request, node, origin) => {
      if (request.op !== Op.range || request.revision === 0) return serve(request, node, origin);
      tries += 1;
      return refusal(request, "FUTURE_REVISION", { retryable: false });
    };
    const stop = new AbortController();
    const options = { pageSize: 1, signal: stop.signal };
    let ended: unknown = null;
    const read = client.getRange({ prefix: "k" }, options).catch((error: unknown) => {
      ended = error;
    });
    // After seven tries the backoff is at least 100 ms. The get's reply follows the last refusal, so the backoff has
    // begun.
    await until("it pauses for long", () => tries > 6);
    await client.get("k0");
    const reason = new Error("enough");
    stop.abort(reason);
    await new Promise((resolve) => setImmediate(resolve));
    expect(ended).to.equal(reason);
    await read;
  });

  it("ask for no more keys than their limit, and for no values with keysOnly", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    for (let i = 0; i < 8; i += 1) await client.put(`k${i}`, "v");
    const few = await client.getRange({ prefix: "k" }, { limit: 5, keysOnly: true, pageSize: 2 });
    expect(keysOf(few)).to.deep.equal(["k0", "k1", "k2", "k3", "k4"]);
    for (const { value } of few.entries) expect(value).to.have.length(0);
    expect(few.more).to.equal(true);
    const limits = leader.requests.flatMap((request) => (request.op === Op.range ? [request.limit] : []));
    expect(limits).to.deep.equal([2, 2, 1]);
  });

  it("can be counted, and take bounds as bytes, but not in the wrong order", async () => {
    const client = await newClient();
    for (let i = 0; i < 8; i += 1) await client.put(`k${i}`, "v");
    expect(await client.count({ prefix: "k" })).to.equal(8);
    const fromK6 = await client.getRange({ start: Buffer.from("k6") });
    expect(keysOf(fromK6)).to.deep.equal([bytesOf("k6"), bytesOf("k7")]);
    await failure(client.getRange({ start: "b", end: "a" }), "INVALID_ARGUMENT");
  });

  it("are paged correctly over keys that are not UTF-8", async () => {
    const client = await newClient();
    for (let i = 0; i < 7; i += 1) await client.put(Buffer.from([0x61, 0xff, i]), "v");
    const { entries } = await client.getRange({ prefix: "a" });
    expect(entries.length).to.equal(7);
  });

  it("are deleted at one revision, and return the previous values if asked", async () => {
    const client = await newClient();
    for (const key of ["a", "b", "c"]) await client.put(key, key);
    const { revision, deleted, previous } = await client.delete({ start: "a", end: "c" }, { previous: true });
    expect({ revision, deleted }).to.deep.equal({ revision: 4, deleted: 2 });
    expect(previous?.map((kv) => kv.text())).to.deep.equal(["a", "b"]);
    const replaced = await client.put("c", "new", { previous: true });
    expect(replaced.previous?.text()).to.equal("c");
    expect((await client.put("d", "new", { previous: true })).previous).to.equal(null);
  });
});

describe("keys in results", () => {
  withFakeNodes();

  it("are strings or bytes like the key that was passed, also in their static type", async () => {
    const client = await newClient();
    for (const key of ["a", "b"]) await client.put(key, "1");
    const replaced = await client.put("a", "2", { previous: true });
    const text: string | undefined = replaced.previous?.key;
    expect(text).to.equal("a");

    const { previous = [] } = await client.delete({ prefix: Buffer.from("b") }, { previous: true });
    const bytes: readonly Uint8Array[] = previous.map(({ key }) => key);
    expect(bytes).to.deep.equal([bytesOf("b")]);

    const { results } = await client.txn<string>().then(get("a")).commit();
    const [found] = results;
    const inTxn: string | undefined = found?.kind === "get" ? found.kv?.key : undefined;
    expect(inTxn).to.equal("a");
    // @ts-expect-error a transaction on strings takes no bytes, since its results would have them
    const mixed = client.txn<string>().then(get(Buffer.from("a")));
    expect(mixed).to.be.instanceOf(Txn);
  });
});

describe("transactions", () => {
  withFakeNodes();

  it("run one branch, and return the result of each operation", async () => {
    const client = await newClient();
    const attempt = client.txn().if(compare("k").version.equals(0)).then(put("k", "1")).else(get("k"));
    expect(await attempt.commit()).to.deep.equal({
      revision: 1,
      succeeded: true,
      results: [{ kind: "put", previous: null }],
    });

    const second = await attempt.commit();
    expect(second).to.include({ revision: 1, succeeded: false });
    const [found] = second.results;
    expect(found?.kind === "get" && found.kv?.text()).to.equal("1");
  });

  it("return the results of puts, deletes and nested transactions in their order", async () => {
    const client = await newClient();
    await client.put("k", "1");
    const { results } = await client
      .txn()
      .if(compare("k").value.equals("1"), compare("k").modRevision.lessThan(2))
      .then(put("k", "2", { previous: true }), del({ prefix: "nothing" }))
      .then(txn().then(get({ prefix: "" })))
      .commit();
    const [replaced, deleted, nested] = results;
    expect(replaced?.kind === "put" && replaced.previous?.text()).to.equal("1");
    expect(deleted).to.include({ kind: "delete", deleted: 0 });
    const inner = nested?.kind === "txn" ? nested.results[0] : null;
    expect(inner?.kind === "get" && keysOf(inner)).to.deep.equal(["k"]);
  });

  it("fail with INVALID_ARGUMENT, instead of hanging, if they are awaited without commit()", async () => {
    const client = await newClient();
    const wrong = Promise.resolve(client.txn().then(put("k", "v")));
    const error = await failure(wrong, "INVALID_ARGUMENT");
    expect(error.message).to.include("commit()");
    await failure(txn().commit(), "INVALID_ARGUMENT");
  });

  it("are refused with TOO_LARGE before anything is sent if they exceed a limit (C7)", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    const refusalOf = (operations: ReturnType<typeof put>[]) =>
      failure(
        client
          .txn()
          .then(...operations)
          .commit(),
        "TOO_LARGE",
      );
    const tooMany = Array.from({ length: 1025 }, (_, i) => put(`k${i}`, "v"));
    expect(await refusalOf(tooMany)).to.include({ limit: 1024 });
    const sixMegabytes = Array.from({ length: 6 }, (_, i) => put(`k${i}`, "v".repeat(1_000_000)));
    await refusalOf(sixMegabytes);
    const longKey = "k".repeat(70_000);
    await refusalOf([put(longKey, "v")]);
    expect(leader.requests).to.deep.equal([]);
  });
});

describe("nested transactions", () => {
  withFakeNodes();

  it("are refused by the client if they are too deep, without harm to other requests", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    let deep = txn().then(put("deep", "v"));
    for (let depth = 2; depth < 8; depth += 1) deep = txn().else(deep);
    const [refused, other] = await Promise.allSettled([
      client.txn().else(deep).commit(),
      client.put("other", "v"),
    ]);
    expect(other).to.deep.equal({ status: "fulfilled", value: { revision: 1 } });
    expect(refused).to.have.nested.property("reason.code", "INVALID_ARGUMENT");
    expect(leader.dialled).to.equal(1);
  });

  it("may be four levels deep, but not five", async () => {
    const client = await newClient();
    const three = txn().then(txn().then(txn().then(put("k", "v"))));
    expect(await client.txn().then(three).commit()).to.include({ revision: 1 });
    await failure(client.txn().then(txn().then(three)).commit(), "INVALID_ARGUMENT");
  });
});

/** Waits until keep-alives have named 20 leases in all, and returns how many each request named. */
async function sizesOfKeepAlives(node: FakeNode): Promise<number[]> {
  const sizes = (): number[] =>
    node.requests.flatMap((request) => (request.op === Op.leaseKeepAlive ? [request.leases.length] : []));
  await until("all were kept alive", () => sizes().reduce((sum, size) => sum + size, 0) >= 20);
  return sizes();
}

describe("leases and locks", () => {
  withFakeNodes();

  it("a lease is kept alive until it is revoked, which deletes its keys", async () => {
    const { state, leader, connect } = await fakeCluster();
    const client = await connect();
    const lease = await client.lease({ ttlSeconds: 1 });
    await client.put("k", "v", { lease });
    expect((await client.get("k"))?.lease).to.equal(lease.id);
    await until(
      "it was kept alive",
      () => leader.requests.filter(({ op }) => op === Op.leaseKeepAlive).length > 2,
    );
    expect(lease.signal.aborted).to.equal(false);
    expect(await client.leaseStatus(lease.id)).to.deep.include({ lease: lease.id, ttlMs: 1_000 });
    expect(await client.leases()).to.deep.equal([{ lease: lease.id, ttlMs: 1_000, remainingMs: 1_000 }]);

    const attached = await client.attachLease(lease.id);
    expect(attached).to.include({ id: lease.id, ttlMs: 1_000 });
    attached.stop();
    const unknown = await failure(client.attachLease(999_999), "LEASE_NOT_FOUND");
    expect(unknown.lease).to.equal(999_999);

    await lease.revoke();
    expect(await client.get("k")).to.equal(null);
    expect(state.leases.size).to.equal(0);
    expect(lease.signal.aborted).to.equal(false);
    await failure(client.put("k", "v", { lease }), "LEASE_NOT_FOUND");
    await failure(client.leaseStatus(lease.id), "LEASE_NOT_FOUND");
  });

  it("a lease is not lost if retries delay its grant for longer than its TTL", async () => {
    const { state, leader, connect } = await fakeCluster();
    const client = await connect();
    const serve = state.script();
    leader.script = (request, node, origin) => {
      if (request.op !== Op.leaseGrant) return serve(request, node, origin);
      leader.script = serve;
      return refusal(request, "OVERLOADED", { retryAfterMs: 500 });
    };
    const lease = await client.lease({ ttlSeconds: 0.5 });
    expect(lease.remainingMs).to.be.greaterThan(0);
    expect(state.leases.size).to.equal(1);
  });

  it("a lease that the cluster does not know any more is lost", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const lost: unknown[] = [];
    const lease = await client.lease({ ttlSeconds: 0.1, onLost: (reason) => lost.push(reason) });
    state.endLease(lease.id);
    await until("it is known", () => lease.signal.aborted);
    expect(lease.signal.reason).to.include({ code: "LEASE_NOT_FOUND", lease: lease.id });
    expect(lost).to.deep.equal([lease.signal.reason]);
  });

  it("a lease is lost if its keep-alives get no reply", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    const lease = await client.lease({ ttlSeconds: 0.2 });
    const { ttlMs } = lease;
    leader.script = () => null;
    const remaining = lease.remainingMs;
    expect(remaining).to.be.at.most(ttlMs);
    await until("it is lost", () => lease.signal.aborted);
    expect(lease.signal.reason).to.include({ code: "LEASE_NOT_FOUND" });
    expect(lease.remainingMs).to.equal(0);
  });

  it("many leases are kept alive in one request", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    await Promise.all(Array.from({ length: 20 }, () => client.lease({ ttlSeconds: 0.3 })));
    expect((await sizesOfKeepAlives(leader)).length).to.be.below(10);
  });

  it("more leases than the cluster takes in one request are kept alive in several", async () => {
    const node = await FakeNode.start({ limits: { operationsInTxn: 8 } });
    new FakeState().lead(node);
    const client = await connected({ endpoints: [node.address] });
    await Promise.all(Array.from({ length: 20 }, () => client.lease({ ttlSeconds: 3 })));
    expect(Math.max(...(await sizesOfKeepAlives(node)))).to.be.at.most(8);
  });

  it("an onLost listener that throws does not keep another lease's listener from being called", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const lost: string[] = [];
    const surfaced = surfacing();
    await client.lease({
      ttlSeconds: 0.1,
      onLost: () => {
        throw new Error("of the application");
      },
    });
    await client.lease({ ttlSeconds: 0.1, onLost: ({ code }) => lost.push(code) });
    for (const lease of state.leases.keys()) state.endLease(lease);
    expect(await surfaced).to.include({ message: "of the application" });
    await until("the other one is told", () => lost.length > 0);
    expect(lost).to.deep.equal(["LEASE_NOT_FOUND"]);
  });

  it("closing the client loses no lease: its signal is aborted, and onLost is not called", async () => {
    const client = await newClient();
    const lost: string[] = [];
    const lease = await client.lease({ ttlSeconds: 10, onLost: ({ code }) => lost.push(code) });
    await client.close();
    expect(lease.signal.reason).to.include({ code: "CLOSED" });
    expect(lost).to.deep.equal([]);
  });

  it("a lock passes to the next waiter, with a greater fencing token", async () => {
    const { connect } = await fakeCluster();
    const [holder, waiter, bystander] = [await connect(), await connect(), await connect()];
    const first = await holder.lock("job", { ttlSeconds: 1 });
    let hasPassed = false;
    const waiting = waiter.lock("job").finally(() => (hasPassed = true));
    await until("it waits", async () => (await holder.count({ prefix: "job/" })) === 2);
    // A lock whose name merely begins with "job/" is a different lock.
    const other = await bystander.lock("job/other");
    await failure(bystander.lock("job", { timeoutMs: 50 }), "TIMEOUT");
    expect(hasPassed).to.equal(false);

    await first.release();
    const second = await waiting;
    expect(second.token).to.be.greaterThan(first.token);
    expect(second.signal.aborted).to.equal(false);
    await second.release();
    await other.release();
    expect(await holder.count({ prefix: "" })).to.equal(0);
  });

  it("a lock() that times out rejects without waiting for a frozen cluster to remove its key", async () => {
    const { leader, state, connect } = await fakeCluster();
    // The client's timeout is longer than a test may take, so waiting for the cluster would fail the test.
    const client = await connect({ timeoutMs: 3_600_000 });
    await client.lock("seat");
    const waiting = failure(client.lock("seat", { timeoutMs: 500 }), "TIMEOUT");
    await until("it waits for its turn", () => state.watchers.length > 0);
    leader.freeze();
    await waiting;
  });

  it("a lock aborts its signal when its lease is lost", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const lock = await client.lock("job", { ttlSeconds: 0.1 });
    const [lease] = state.leases.keys();
    state.endLease(lease!);
    await until("it is known", () => lock.signal.aborted);
  });
});

describe("compact() and catalog()", () => {
  withFakeNodes();

  it("return the node's reply", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    for (let i = 0; i < 5; i += 1) await client.put("k", String(i));
    expect(await client.compact(3)).to.deep.equal({ floor: 3 });
    expect(state.floor).to.equal(3);
    const { version, routes } = await client.catalog();
    expect(version).to.equal(1);
    expect(routes).to.have.length(1);
  });
});
