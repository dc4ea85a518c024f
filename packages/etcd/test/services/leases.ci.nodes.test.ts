import { expect } from "chai";
import { Election, KV, Lease, Lock } from "@raftkv/etcd";
import type { Id } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import { Served, bytes, failureOf, keysOf, prefix } from "../support/served.js";

describe("etcd's Lease, Lock and Election services", () => {
  const served = new Served(1);
  const grant = async (ID: Id = 0): Promise<Id> =>
    (await served.client.call(Lease.LeaseGrant, { ID, TTL: 600 })).ID;
  const count = async (name: string): Promise<number> =>
    (await served.client.call(KV.Range, prefix(name))).count;

  it("keep every id that a client chooses", async () => {
    const { client } = served;
    for (const ID of [12_345_678, 2 ** 51, 2 ** 52 + 1, 2n ** 63n - 1n, -1, -(2n ** 63n)]) {
      expect(await grant(ID)).to.equal(ID);
      expect(await failureOf(grant(ID))).to.equal("9: etcdserver: lease already exists");
      await served.put("held", "", { lease: ID });
      for (const keys of [{ key: bytes("held") }, prefix("held")])
        expect((await client.call(KV.Range, keys)).kvs[0]?.lease).to.equal(ID);
      expect((await client.call(Lease.LeaseLeases, {})).leases).to.deep.equal([{ ID }]);
      const { grantedTTL, keys } = await client.call(Lease.LeaseTimeToLive, { ID, keys: true });
      expect([grantedTTL, keys.map(String)]).to.deep.equal([600, ["held"]]);
      await client.call(Lease.LeaseRevoke, { ID });
      expect([await count("held"), (await client.call(Lease.LeaseTimeToLive, { ID })).TTL]).to.deep.equal([
        0, -1,
      ]);
    }
  });

  it("share a lock with raftkv's own client, whatever the id of the holder's lease (C22)", async () => {
    const native = await served.cluster.connect();
    for (const ID of [0, 7_654_321, 2 ** 51 + 5, 2n ** 63n - 2n, -2]) {
      const { key } = await served.client.call(Lock.Lock, { name: bytes("shared"), lease: await grant(ID) });
      expect(await native.lock("shared", { wait: false }), `beside ${String(key)}`).to.equal(null);
      const waiter = native.lock("shared");
      await until("the waiter has joined", async () => (await count("shared/")) === 2);
      expect((await native.election("shared").leader())?.key).to.equal(String(key));
      await served.client.call(Lock.Unlock, { key });
      await (await waiter).release();
    }
    // These keys only look like entries of the lock.
    await served.put("shared/42", "");
    await served.put("shared/cafe", "", { lease: await grant() });
    expect(await native.lock("shared", { wait: false })).not.to.equal(null);
  });

  it("raise a short time to live, and refuse one of centuries", async () => {
    expect((await served.client.call(Lease.LeaseGrant, { TTL: -3 })).TTL).to.equal(2);
    const tooLong = served.client.call(Lease.LeaseGrant, { TTL: 9e9 + 1 });
    expect(await failureOf(tooLong)).to.equal("11: etcdserver: too large lease TTL");
  });

  it("answer keep-alives in order, with TTL 0 for an unknown lease, and batch them in the log", async () => {
    const [ID, node] = [await grant(), served.cluster.node("n1")];
    const lastIndex = async (): Promise<number> => (await node.status({ hash: false })).lastIndex;
    const before = await lastIndex();
    const asked = Array.from({ length: 600 }, (_, at) => (at % 3 === 0 ? ID : 1_000_000 + at));
    const stream = served.client.open(Lease.LeaseKeepAlive);
    for (const one of asked) stream.send({ ID: one });
    stream.end();
    const answers = [];
    for await (const answer of stream) answers.push([answer.ID, answer.TTL]);
    expect(answers).to.deep.equal(asked.map((one) => [one, one === ID ? 600 : 0]));
    expect((await lastIndex()) - before).to.be.below(300);
  });

  it("renew a lease before they revoke it, if the requests arrive in that order", async () => {
    const ID = await grant();
    const stream = served.client.open(Lease.LeaseKeepAlive);
    stream.send({ ID });
    await stream.next();
    stream.send({ ID });
    await served.client.call(Lease.LeaseRevoke, { ID });
    expect((await stream.next())?.TTL).to.equal(600);
    stream.cancel();
  });

  it("pass a lock to the next waiter, skipping those that cancelled or lost their lease (E3)", async () => {
    const { client } = served;
    const name = bytes("lock");
    const [first, leaving, losing, last] = [
      await grant(),
      await grant(),
      await grant(),
      await grant(2n ** 62n),
    ];
    const held = await client.call(Lock.Lock, { name, lease: first });
    const leave = new AbortController();
    const left = failureOf(client.call(Lock.Lock, { name, lease: leaving }, { signal: leave.signal }));
    await until("2 have a place", async () => (await count("lock/")) === 2);
    const lost = failureOf(client.call(Lock.Lock, { name, lease: losing }));
    await until("3 have a place", async () => (await count("lock/")) === 3);
    const waiting = client.call(Lock.Lock, { name, lease: last });
    await until("4 have a place", async () => (await count("lock/")) === 4);
    await client.call(Lease.LeaseRevoke, { ID: losing });
    leave.abort();
    await left;
    await until("2 have a place", async () => (await count("lock/")) === 2);
    const unlocked = await client.call(Lock.Unlock, { key: held.key });
    const { header, key } = await waiting;
    expect(header?.revision).to.be.at.least(unlocked.header?.revision ?? Infinity);
    expect([String(key), await lost]).to.deep.equal([
      "lock/4000000000000000",
      "2: mutex: session is expired",
    ]);
  });

  it("show an observer each leader and each of its values", async () => {
    const { client } = served;
    const name = bytes("office");
    expect(await failureOf(client.call(Election.Leader, { name }))).to.equal("2: election: no leader");
    const observer = client.open(Election.Observe);
    observer.send({ name });
    observer.end();
    const seen = async (): Promise<string> => String((await observer.next())?.kv?.value);
    const { leader } = await client.call(Election.Campaign, {
      name,
      lease: await grant(),
      value: bytes("one"),
    });
    expect(await seen()).to.equal("one");
    const second = client.call(Election.Campaign, { name, lease: await grant(), value: bytes("two") });
    await client.call(Election.Proclaim, { leader, value: bytes("one again") });
    expect(await seen()).to.equal("one again");
    await client.call(Election.Resign, { leader });
    expect(await seen()).to.equal("two");
    const { kv } = await client.call(Election.Leader, { name });
    expect(keysOf(kv === null ? [] : [kv])).to.deep.equal([String((await second).leader?.key)]);
    const late = client.call(Election.Proclaim, { leader, value: bytes("late") });
    expect(await failureOf(late)).to.equal("2: election: not leader");
  });
});
