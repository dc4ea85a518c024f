import { Txn, compare, del, get, put, txn } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { DEFAULT_LIMITS, Op } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import { FakeNode, refusal } from "./support/fake-node.js";
import { FakeState } from "./support/fake-state.js";
import { cleanUp, connected, failure, surfacing, withEnoughTime } from "./support/help.js";
import { hidePauses } from "./support/steady-clock.js";

describe("ranges", () => {
  afterEach(cleanUp);

  it("return each key as it was put, whether or not the page has non-ASCII keys", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const plain = Array.from({ length: 30 }, (_, i) => `plain/${10 + i}`);
    const others = ["ключ", "🔑", "é"];
    for (const key of [...plain, ...others]) await client.put(key, key);
    for (const [range, keys] of [
      [{ prefix: "plain/" }, plain],
      [{ prefix: "" }, [...plain, "é", "ключ", "🔑"]],
    ] as const) {
      const { entries } = await client.getRange(range);
      expect(entries.map(({ key }) => key)).to.deep.equal(keys);
      expect(entries.map((entry) => entry.text())).to.deep.equal(keys);
    }
  });

  it("continue with the next page after a key of the maximum length", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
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
    const pages = leader.requests.filter(({ op }) => op === Op.range);
    expect(pages.map((page) => "revision" in page && page.revision)).to.deep.equal(
      [0, 9, 9, 9].slice(0, pages.length),
    );
    const down = await client.getRange({ start: "user/", end: "user/8" }, { order: "descending" });
    expect(down.entries.map(({ key }) => key)).to.deep.equal(all.toReversed());
  });

  it("are read to their end even if the caller overwrites the buffers of the bounds meanwhile", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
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
    const { connect } = await fakeCluster();
    const client = await connect();
    for (let i = 0; i < 5; i += 1) await client.put(`k${i}`, "v");
    const pages: unknown[] = [];
    for await (const { entries, more, revision } of client.rangePages({ prefix: "k" }, { pageSize: 2 }))
      pages.push([revision, entries.map(({ key }) => key), more]);
    expect(pages).to.deep.equal([
      [5, ["k0", "k1"], true],
      [5, ["k2", "k3"], true],
      [5, ["k4"], false],
    ]);
  });

  it("end at once when they are aborted during the backoff after FUTURE_REVISION", async () => {
    const { leader, state, connect } = await fakeCluster();
    const client = await connect();
    for (const key of ["k0", "k1"]) await client.put(key, "v");
    const serve = state.script();
    let tries = 0;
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

  it("support limit, keysOnly, count() and bounds given as bytes", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    for (let i = 0; i < 8; i += 1) await client.put(`k${i}`, "v");
    const few = await client.getRange({ prefix: "k" }, { limit: 5, keysOnly: true, pageSize: 2 });
    expect(few.entries.map(({ key, value }) => [key, value.length])).to.deep.equal(
      ["k0", "k1", "k2", "k3", "k4"].map((key) => [key, 0]),
    );
    expect(few.more).to.equal(true);
    const limits = leader.requests
      .filter(({ op }) => op === Op.range)
      .map((one) => "limit" in one && one.limit);
    expect(limits).to.deep.equal([2, 2, 1]);
    expect(await client.count({ prefix: "k" })).to.equal(8);
    const { entries } = await client.getRange({ start: Buffer.from("k6") });
    expect(entries.map(({ key }) => key)).to.deep.equal(
      ["k6", "k7"].map((key) => new TextEncoder().encode(key)),
    );
    await failure(client.getRange({ start: "b", end: "a" }), "INVALID_ARGUMENT");
  });

  it("are paged correctly over keys that are not UTF-8", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    for (let i = 0; i < 7; i += 1) await client.put(Buffer.from([0x61, 0xff, i]), "v");
    const { entries } = await client.getRange({ prefix: "a" });
    expect(entries.length).to.equal(7);
  });

  it("are deleted at one revision, and return the previous values if asked", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    for (const key of ["a", "b", "c"]) await client.put(key, key);
    const { revision, deleted, previous } = await client.delete({ start: "a", end: "c" }, { previous: true });
    expect([revision, deleted]).to.deep.equal([4, 2]);
    expect(previous?.map((kv) => kv.text())).to.deep.equal(["a", "b"]);
    const replaced = await client.put("c", "new", { previous: true });
    expect(replaced.previous?.text()).to.equal("c");
    expect((await client.put("d", "new", { previous: true })).previous).to.equal(null);
  });
});

describe("keys in results", () => {
  afterEach(cleanUp);

  it("are strings or bytes like the key that was passed, also in their static type", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    for (const key of ["a", "b"]) await client.put(key, "1");
    const replaced = await client.put("a", "2", { previous: true });
    const text: string | undefined = replaced.previous?.key;
    const { previous = [] } = await client.delete({ prefix: Buffer.from("b") }, { previous: true });
    const bytes: readonly Uint8Array[] = previous.map(({ key }) => key);
    const { results } = await client.txn<string>().then(get("a")).commit();
    const [found] = results;
    const inTxn: string | undefined = found?.kind === "get" ? found.kv?.key : undefined;
    expect([text, bytes, inTxn]).to.deep.equal(["a", [new TextEncoder().encode("b")], "a"]);
    // @ts-expect-error a transaction on strings takes no bytes, since its results would have them
    const mixed = client.txn<string>().then(get(Buffer.from("a")));
    expect(mixed).to.be.instanceOf(Txn);
  });
});

describe("transactions", () => {
  afterEach(cleanUp);

  it("run one branch, and return the result of each operation", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const attempt = client.txn().if(compare("k").version.equals(0)).then(put("k", "1")).else(get("k"));
    expect(await attempt.commit()).to.deep.equal({
      revision: 1,
      succeeded: true,
      results: [{ kind: "put", previous: null }],
    });
    const second = await attempt.commit();
    expect([second.revision, second.succeeded]).to.deep.equal([1, false]);
    const [found] = second.results;
    expect(found?.kind === "get" && found.kv?.text()).to.equal("1");
    const third = await client
      .txn()
      .if(compare("k").value.equals("1"), compare("k").modRevision.lessThan(2))
      .then(put("k", "2", { previous: true }), del({ prefix: "nothing" }))
      .then(txn().then(get({ prefix: "" })))
      .commit();
    const [replaced, deleted, nested] = third.results;
    expect(replaced?.kind === "put" && replaced.previous?.text()).to.equal("1");
    expect(deleted).to.include({ kind: "delete", deleted: 0 });
    const inner = nested?.kind === "txn" ? nested.results[0] : null;
    expect(inner?.kind === "get" && inner.entries.map(({ key }) => key)).to.deep.equal(["k"]);
  });

  it("fail with INVALID_ARGUMENT, instead of hanging, if they are awaited without commit()", async () => {
    const { connect } = await fakeCluster();
    const client = await connect();
    const wrong = Promise.resolve(client.txn().then(put("k", "v")));
    const error = await failure(wrong, "INVALID_ARGUMENT");
    expect(error.message).to.include("commit()");
    await failure(txn().commit(), "INVALID_ARGUMENT");
  });

  it("are refused with TOO_LARGE before anything is sent if they exceed a limit (C7)", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    const many = Array.from({ length: 1025 }, (_, i) => put(`k${i}`, "v"));
    expect(
      (
        await failure(
          client
            .txn()
            .then(...many)
            .commit(),
          "TOO_LARGE",
        )
      ).limit,
    ).to.equal(1024);
    const large = Array.from({ length: 6 }, (_, i) => put(`k${i}`, "v".repeat(1_000_000)));
    await failure(
      client
        .txn()
        .then(...large)
        .commit(),
      "TOO_LARGE",
    );
    await failure(
      client
        .txn()
        .then(put("k".repeat(70_000), "v"))
        .commit(),
      "TOO_LARGE",
    );
    expect(leader.requests).to.deep.equal([]);
  });
});

describe("nested transactions", () => {
  afterEach(cleanUp);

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
    const { connect } = await fakeCluster();
    const client = await connect();
    const three = txn().then(txn().then(txn().then(put("k", "v"))));
    expect(await client.txn().then(three).commit()).to.include({ revision: 1 });
    await failure(client.txn().then(txn().then(three)).commit(), "INVALID_ARGUMENT");
  });
});

describe("leases and locks", () => {
  beforeEach(hidePauses);
  afterEach(cleanUp);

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
    const kept = (): number[] =>
      leader.requests.flatMap((request) => (request.op === Op.leaseKeepAlive ? [request.leases.length] : []));
    await until("all were kept alive", () => kept().reduce((sum, count) => sum + count, 0) >= 20);
    expect(kept().length).to.be.below(10);
  });

  it("more leases than the cluster takes in one request are kept alive in several", async () => {
    const node = await FakeNode.start({ limits: { operationsInTxn: 8 } });
    new FakeState().lead(node);
    const client = await connected({ endpoints: [node.address] });
    await Promise.all(Array.from({ length: 20 }, () => client.lease({ ttlSeconds: 3 })));
    const kept = (): number[] =>
      node.requests.flatMap((request) => (request.op === Op.leaseKeepAlive ? [request.leases.length] : []));
    await until("all were kept alive", () => kept().reduce((sum, count) => sum + count, 0) >= 20);
    expect(Math.max(...kept())).to.be.at.most(8);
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
    const { connect } = await fakeCluster();
    const client = await connect();
    const lost: string[] = [];
    const lease = await client.lease({ ttlSeconds: 10, onLost: ({ code }) => lost.push(code) });
    await client.close();
    expect(lease.signal.reason).to.include({ code: "CLOSED" });
    expect(lost).to.deep.equal([]);
  });

  it("a lock passes to the next waiter, with a greater fencing token", async () => {
    const { connect } = await fakeCluster();
    const clients = [await connect(), await connect(), await connect()];
    const first = await clients[0]!.lock("job", { ttlSeconds: 1 });
    const order: string[] = [];
    const second = clients[1]!.lock("job").then((lock) => {
      order.push("second");
      return lock;
    });
    await until("it waits", async () => (await clients[0]!.count({ prefix: "job/" })) === 2);
    const other = await clients[2]!.lock("job/other");
    await failure(clients[2]!.lock("job", { timeoutMs: 50 }), "TIMEOUT");
    expect(order).to.deep.equal([]);
    await first.release();
    const lock = await second;
    expect(lock.token).to.be.greaterThan(first.token);
    expect(lock.signal.aborted).to.equal(false);
    await lock.release();
    await other.release();
    expect(await clients[0]!.count({ prefix: "" })).to.equal(0);
  });

  it("a lock() that times out rejects without waiting for a frozen cluster to remove its key", async () => {
    const { leader, state, connect } = await fakeCluster();
    // The client's timeout is longer than a test may take, so waiting for the cluster would fail the test.
    const client = await connect({ timeoutMs: 3_600_000 });
    await client.lock("seat");
    const giveUp = async (timeoutMs: number): Promise<boolean> => {
      let isOver = false;
      const waiting = failure(client.lock("seat", { timeoutMs }), "TIMEOUT").finally(() => (isOver = true));
      await until("it waits for its turn", () => isOver || state.watchers.length > 0);
      const isInTime = !isOver;
      if (isInTime) leader.freeze();
      await waiting;
      return isInTime;
    };
    expect(await withEnoughTime(500, giveUp, (isInTime) => isInTime)).to.equal(true);
  });

  it("a lock aborts its signal when its lease is lost", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const lock = await client.lock("job", { ttlSeconds: 0.1 });
    const [lease] = state.leases.keys();
    state.endLease(lease!);
    await until("it is known", () => lock.signal.aborted);
  });

  it("compact() and catalog() return the node's reply", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    for (let i = 0; i < 5; i += 1) await client.put("k", String(i));
    expect(await client.compact(3)).to.deep.equal({ floor: 3 });
    expect(state.floor).to.equal(3);
    const { version, routes } = await client.catalog();
    expect([version, routes.length]).to.deep.equal([1, 1]);
  });
});
