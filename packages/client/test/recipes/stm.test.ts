import type { Client, Stm } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import type { GetRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import type { FakeCluster } from "../support/fake-cluster.js";
import { refusal } from "../support/fake-node.js";
import { failure, withFakeNodes } from "../support/help.js";

describe("client.stm", () => {
  let cluster: FakeCluster;
  let client: Client;

  beforeEach(async () => {
    cluster = await fakeCluster();
    client = await cluster.connect();
    cluster.state.put("a", "1");
    cluster.state.put("b", "2");
  });
  withFakeNodes();

  const textOf = async (tx: Stm, key: string): Promise<string | undefined> => (await tx.get(key))?.text();

  it("applies all writes at one revision, and returns the body's result", async () => {
    const sum = await client.stm(async (tx) => {
      const total = Number(await textOf(tx, "a")) + Number(await textOf(tx, "b"));
      tx.put("sum", String(total));
      tx.delete("a");
      return total;
    });
    expect(sum).to.equal(3);
    expect(cluster.state.revision).to.equal(3);
    expect([...cluster.state.keys.keys()]).to.have.members(["b", "sum"]);
  });

  it("names the limit for more writes than a function takes arguments @long", async () => {
    const writing = client.stm((tx) => {
      for (let key = 0; key < 150_000; key++) tx.delete(String(key));
    });
    expect((await failure(writing, "TOO_LARGE")).message).to.contain("150000 operations");
  });

  it("reads its own last write of each key, whether the key is a string or bytes", async () => {
    const { id: lease } = await client.lease({ ttlSeconds: 60 });
    await client.stm(async (tx) => {
      tx.put("a", "5");
      tx.put("a", "6", { lease });
      const found = await tx.get(Buffer.from("a"));
      expect(found).to.include({ modRevision: 0, version: 0, lease });
      expect([found?.key, found?.text()]).to.deep.equal([Buffer.from("a"), "6"]);
      tx.delete("b");
      expect(await tx.get("b")).to.equal(null);
      tx.put("b", "7");
      expect(await textOf(tx, "b")).to.equal("7");
      expect(cluster.state.revision, "nothing is written yet").to.equal(2);
    });
    expect((await client.get("a"))?.text()).to.equal("6");
    expect((await client.get("a"))?.lease).to.equal(lease);
    expect((await client.get("b"))?.text()).to.equal("7");
  });

  it("copies keys and values, so that the caller may reuse their buffers", async () => {
    await client.stm(async (tx) => {
      const [key, value] = [Buffer.from("a"), Buffer.from("5")];
      await tx.get(key);
      tx.put(key, value);
      const found = await tx.get(key);
      for (const bytes of [key, value, found?.value]) bytes?.fill(0);
    });
    expect((await client.get("a"))?.text()).to.equal("5");
    expect(await client.get(Buffer.alloc(1))).to.equal(null);
  });

  it("runs the body again if a key that it read is changed or created before the commit", async () => {
    const seen: unknown[] = [];
    const others = [(): void => cluster.state.put("a", "10"), (): void => cluster.state.put("new", "20")];
    await client.stm(async (tx) => {
      seen.push([await textOf(tx, "a"), await textOf(tx, "new")]);
      tx.put("b", "mine");
      others.shift()?.();
    });
    expect(seen).to.deep.equal([
      ["1", undefined],
      ["10", undefined],
      ["10", "20"],
    ]);
    // A key that the transaction writes without reading may change without causing a retry.
    expect(cluster.state.revision).to.equal(5);
  });

  it("reads everything at the revision of its first read, each key once, and writes nothing when it only reads", async () => {
    await client.stm(async (tx) => {
      await tx.get("a");
      cluster.state.put("b", "3");
      await Promise.all([tx.get("b"), tx.get("c")]);
      await tx.get("b");
    });
    const { requests } = cluster.leader;
    expect(requests.map(({ op }) => op)).to.deep.equal([Op.txn, Op.get, Op.get]);
    expect(requests.slice(1).map((request) => (request as GetRequest).revision)).to.deep.equal([2, 2]);
  });

  it("continues at a later revision if its read revision is compacted", async () => {
    const serve = cluster.state.script();
    cluster.leader.script = (request, node, origin) => {
      if (request.op !== Op.get) return serve(request, node, origin);
      cluster.leader.script = serve;
      return refusal(request, "COMPACTED", { floor: 9, retryable: false });
    };
    let runs = 0;
    const both = await client.stm(async (tx) => {
      runs += 1;
      return [await textOf(tx, "a"), await textOf(tx, "b")];
    });
    expect([both, runs]).to.deep.equal([["1", "2"], 1]);
  });

  it("writes nothing after a failed read, even if the body catches the error", async () => {
    const serve = cluster.state.script();
    cluster.leader.script = (request, node, origin) =>
      request.op === Op.get
        ? refusal(request, "TOO_LARGE", { retryable: false })
        : serve(request, node, origin);
    const decided = client.stm(async (tx) => {
      await tx.get("a");
      const found = await tx.get("b").catch(() => null);
      if (found === null) tx.put("b", "new");
    });
    await failure(decided, "TOO_LARGE");
    expect(cluster.state.revision).to.equal(2);
  });

  it("loses no update among concurrent increments", async () => {
    const raise = (): Promise<void> =>
      client.stm(async (tx) => tx.put("count", String(Number((await textOf(tx, "count")) ?? 0) + 1)));
    await Promise.all(Array.from({ length: 10 }, raise));
    expect((await client.get("count"))?.text()).to.equal("10");
  });

  it("fails with TIMEOUT, having written nothing, if every run conflicts", async () => {
    let runs = 0;
    const beaten = client.stm(
      async (tx) => {
        runs += 1;
        await tx.get("a");
        tx.put("b", "mine");
        cluster.state.put("a", String(runs));
      },
      { timeoutMs: 300 },
    );
    expect(await failure(beaten, "TIMEOUT")).to.include({ outcomeKnown: true, retryable: true });
    expect(runs).to.be.greaterThan(1);
    expect((await client.get("b"))?.text()).to.equal("2");
  });

  it("rejects with the error that the body throws, and writes nothing", async () => {
    const error = new Error("not enough");
    const failed = client.stm((tx) => {
      tx.put("a", "0");
      throw error;
    });
    expect(await failed.catch((caught: unknown) => caught)).to.equal(error);
    expect(cluster.state.revision).to.equal(2);
  });

  it("refuses a read after the body has ended, as a missing await causes it", async () => {
    let late: Stm | null = null;
    await client.stm((tx) => {
      late = tx;
    });
    const over = (late as Stm | null)?.get("a") ?? Promise.resolve();
    expect((await failure(over, "INVALID_ARGUMENT")).message).to.include("has ended");
  });

  it("ends with the signal's reason, also between two runs", async () => {
    const stop = new AbortController();
    const reason = new Error("no more");
    const aborted = client.stm(
      async (tx) => {
        await tx.get("a");
        tx.put("b", "mine");
        cluster.state.put("a", "other");
      },
      { signal: stop.signal },
    );
    await until("it was beaten", () => cluster.state.revision > 3);
    stop.abort(reason);
    const error = (await aborted.catch((caught: unknown) => caught)) as Error;
    // A commit that is under way may have been carried out, as far as the client knows.
    expect(error === reason || error.cause === reason).to.equal(true);
  });
});
