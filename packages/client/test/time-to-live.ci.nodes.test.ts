import { put, touch } from "@raftkv/client";
import type { Stm } from "@raftkv/client";
import { until, codeOf } from "@raftkv/kit";
import { expect } from "chai";
import { realCluster } from "./support/real-cluster.js";

const HOUR = 3_600;

describe("The time to live of one key", () => {
  const real = realCluster({ nodes: 1 });
  /** Rounding to hours keeps the test's own speed out of the result. */
  const hoursOf = async (key: string): Promise<number | "missing" | "never"> => {
    const found = await real.client.timeToLive(key);
    if (found === null) return "missing";
    return found.remainingMs === null ? "never" : Math.round(found.remainingMs / 1000 / HOUR);
  };
  const stateOf = async (key: string) => ({
    value: (await real.client.get(key))?.text(),
    hours: await hoursOf(key),
  });

  it("is reported for a TTL, a lease, a plain key and a missing key, also in a namespace", async () => {
    const { client } = real;
    const lease = await client.lease({ ttlSeconds: 3 * HOUR });
    await client
      .txn()
      .then(put("a/ttl", "", { ttlSeconds: 2 * HOUR }), put("a/lease", "", { lease }), put("a/plain", ""))
      .commit();
    expect(await hoursOf("a/ttl")).to.equal(2);
    expect(await hoursOf("a/lease")).to.equal(3);
    expect(await hoursOf("a/plain")).to.equal("never");
    expect(await hoursOf("a/none")).to.equal("missing");
    expect(await client.namespace("a/").timeToLive("plain")).to.deep.equal({ remainingMs: null });
    await lease.revoke();
  });

  it("is replaced by a touch, which keeps the value and creates nothing", async () => {
    const { client } = real;
    await client.put("b", "kept", { ttlSeconds: HOUR });
    expect(await client.touch("b", { ttlSeconds: 5 * HOUR })).to.equal(true);
    expect(await stateOf("b")).to.deep.equal({ value: "kept", hours: 5 });
    await client
      .txn()
      .then(touch("b", { ttlSeconds: 0.01 }))
      .commit();
    await until("the key expires", async () => (await client.get("b")) === null);
    expect(await client.touch("b", { ttlSeconds: HOUR })).to.equal(false);
    expect(await codeOf(client.touch("b", undefined as never))).to.equal("INVALID_ARGUMENT");
    expect(await hoursOf("b")).to.equal("missing");
  });

  it("is kept by a put with keepTtl, and only by that", async () => {
    const { client } = real;
    expect(await codeOf(client.put("c", "1", { keepTtl: true }))).to.equal("KEY_NOT_FOUND");
    await client.put("c", "1", { ttlSeconds: HOUR });
    await client.put("c", "2", { keepTtl: true });
    await client.stm((tx) => tx.put("c", "3", { keepTtl: true }));
    expect(await codeOf(client.put("c", "4", { keepTtl: true, ttlSeconds: 1 }))).to.equal("INVALID_ARGUMENT");
    expect(await stateOf("c")).to.deep.equal({ value: "3", hours: 1 });
    await client.stm((tx) => tx.put("c", "5"));
    expect(await stateOf("c")).to.deep.equal({ value: "5", hours: "never" });
  });

  it("is kept by an increment with onlyIfExists, which creates nothing", async () => {
    const { client } = real;
    expect(await client.increment("d", { by: -1, onlyIfExists: true })).to.equal(null);
    expect(await hoursOf("d")).to.equal("missing");
    await client.increment("d", { by: 5, ttlSeconds: HOUR });
    expect((await client.increment("d", { by: -1, onlyIfExists: true }))?.value).to.equal(4);
    expect(await stateOf("d")).to.deep.equal({ value: "4", hours: 1 });
  });

  const writes: Record<string, (tx: Stm, key: string) => void> = {
    increment: (tx, key) => tx.increment(key, { by: 2, ttlSeconds: 2 * HOUR }),
    put: (tx, key) => tx.put(key, "100", { ttlSeconds: 3 * HOUR }),
    keep: (tx, key) => tx.put(key, "200", { keepTtl: true }),
    delete: (tx, key) => tx.delete(key),
  };
  for (const [first, writeFirst] of Object.entries(writes))
    it(`is the same whether ${first} and a second write share an stm transaction or not`, async () => {
      const { client } = real;
      for (const [second, writeSecond] of Object.entries(writes)) {
        const [apart, together] = [`${first}/${second}/apart`, `${first}/${second}/together`];
        for (const key of [apart, together]) await client.put(key, "10", { ttlSeconds: HOUR });

        await client.stm((tx) => writeFirst(tx, apart));
        const codeApart = await codeOf(client.stm((tx) => writeSecond(tx, apart)));

        const readInside = client.stm(async (tx) => {
          writeFirst(tx, together);
          writeSecond(tx, together);
          return (await tx.get(together))?.text();
        });
        expect(await codeOf(readInside), second).to.equal(codeApart);
        if (codeApart !== "none") continue;

        const expected = await stateOf(apart);
        expect(await stateOf(together), second).to.deep.equal(expected);
        expect(await readInside, second).to.equal(expected.value);
      }
    });
});

describe("await using", () => {
  const real = realCluster({ nodes: 1 });

  it("releases, revokes, resigns and closes", async () => {
    const { client } = real;
    const other = await real.connect();
    const watch = client.watch("k");
    const lock = await other.lock("held/lock");
    const lease = await other.lease({ ttlSeconds: HOUR });
    const election = other.election("held/election");
    const appender = other.appender();
    const writer = other.stream("written").writer();
    await other.put("held/leased", "", { lease });
    await election.campaign("me");
    await appender.append([put("appended", "1")], () => {});
    await writer.append([{ body: "1" }], () => {});
    expect(await client.count({ prefix: "held/" })).to.equal(3);
    // Node.js 20 lacks the syntax, so this loop does what the end of a block does.
    const held: AsyncDisposable[] = [other, watch, lock, lease, election, appender, writer];
    for (const resource of held.toReversed()) await resource[Symbol.asyncDispose]();
    expect(await client.count({ prefix: "held/" })).to.equal(0);
    expect((await client.get("appended"))?.text()).to.equal("1");
    expect((await client.stream("written").tail()).next).to.equal(1);
    expect(watch.endReason).to.equal("closed");
    expect(await codeOf(other.get("k"))).to.equal("CLOSED");
  });
});
