import { compare, connect, del, get, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import type { FakeCluster } from "./support/fake-cluster.js";
import { cleanUp, failure } from "./support/help.js";

/** Passes a value as JavaScript would, without types. */
const js = (value: unknown): never => value as never;

const USERS = { prefix: "user/" };

describe("the check of option names", () => {
  let cluster: FakeCluster;
  let client: Client;

  beforeEach(async () => {
    cluster = await fakeCluster();
    client = await cluster.connect();
    for (const key of ["user/1", "user/2", "z"]) cluster.state.put(key, "v");
  });
  afterEach(cleanUp);

  const refusal = async (call: () => unknown): Promise<string> =>
    (await failure((async () => call())(), "INVALID_ARGUMENT")).message;

  it("refuses a condition wherever it would be dropped, and a function that returns a generator", async () => {
    function* steps(): Generator<void> {}
    const { revision } = await client.put("z", "kept");
    for (const call of [
      () => client.put("z", "v", js({ id: "z", ifAbsent: true })),
      () => client.delete("z", js({ key: "z", ifVersion: 9 })),
      () => client.delete(js({ prefix: "z", version: 7 })),
      () =>
        client
          .txn(js(compare("z").version.equals(0)))
          .then(put("z", "v"))
          .commit(),
      () => client.namespace("n/", js({ ttlSeconds: 1 })),
      () => client.stm(() => steps()),
      () => client.withLock("lock", () => steps()),
    ])
      await refusal(call);
    expect((await client.get("z"))?.modRevision).to.equal(revision);
  });

  it("refuses an unknown option in every call, and writes nothing", async () => {
    const lock = await client.lock("held");
    const lease = await client.lease({ ttlSeconds: 60 });
    const election = client.election("e");
    const odd = js({ colour: "red" });
    const calls: Record<string, readonly (() => unknown)[]> = {
      connect: [() => connect(js({ endpoints: [cluster.leader.address], colour: "red" }))],
      put: [
        () => client.put("k", "v", odd),
        () => put("k", "v", odd),
        () => client.namespace("n").put("k", "v", odd),
      ],
      get: [() => client.get("k", odd), () => get("k", odd)],
      delete: [() => client.delete("z", odd)],
      del: [() => del("z", odd)],
      range: [() => client.range(USERS, odd).next()],
      rangePages: [() => client.rangePages(USERS, odd).next()],
      getRange: [() => client.getRange(USERS, odd)],
      count: [() => client.count(USERS, odd)],
      commit: [() => client.txn().then(del("z")).commit(odd)],
      stm: [() => client.stm(() => {}, odd)],
      "tx.put": [() => client.stm((tx) => tx.put("k", "v", odd))],
      "tx.get": [() => client.stm((tx) => Reflect.apply(tx.get.bind(tx), tx, ["k", odd]) as unknown)],
      "tx.delete": [() => client.stm((tx) => Reflect.apply(tx.delete.bind(tx), tx, ["z", odd]) as unknown)],
      appender: [() => client.appender(odd)],
      append: [() => client.appender().append([del("z")], () => {}, odd)],
      flush: [() => client.appender().flush(odd)],
      close: [() => client.appender().close(odd)],
      revoke: [() => lease.revoke(odd)],
      "leaderLeases.show": [() => client.leaderLeases.show(odd)],
      "leaderLeases.on": [() => client.leaderLeases.on(odd)],
      "leaderLeases.off": [() => client.leaderLeases.off(odd)],
      watch: [() => client.watch("k", odd)],
      lease: [() => client.lease(js({ ttlSeconds: 5, colour: "red" }))],
      attachLease: [() => client.attachLease(1, odd)],
      revokeLease: [() => client.revokeLease(1, odd)],
      leaseStatus: [() => client.leaseStatus(1, odd)],
      leases: [() => client.leases(odd)],
      lock: [() => client.lock("l", odd)],
      withLock: [() => client.withLock("l", () => {}, odd)],
      release: [() => lock.release(odd)],
      election: [() => client.election("e", odd)],
      campaign: [() => election.campaign("me", odd)],
      proclaim: [() => election.proclaim("me", odd)],
      resign: [() => election.resign(odd)],
      leader: [() => election.leader(odd)],
      observe: [() => election.observe(odd).next()],
      compact: [() => client.compact(1, odd)],
      catalog: [() => client.catalog(odd)],
      changeCatalog: [() => client.changeCatalog(1, [], odd)],
      "members.list": [() => client.members.list(odd)],
      "members.add": [() => client.members.add("n4", js({ peer: "127.0.0.1:1", colour: "red" }))],
      "members.promote": [() => client.members.promote("n4", odd)],
      "members.update": [() => client.members.update("n4", js({ peer: "127.0.0.1:1", colour: "red" }))],
      "members.replace": [() => client.members.replace("n4", odd)],
      "members.remove": [() => client.members.remove("n4", odd)],
      "members.transferLeadership": [() => client.members.transferLeadership(odd)],
    };
    const written = cluster.state.done.length;
    for (const [name, ways] of Object.entries(calls)) {
      for (const call of ways)
        expect(await refusal(call)).to.include(`${name}() has no option "colour": it has `);
    }
    expect(cluster.state.done).to.have.length(written);
    expect(lock.remainingMs, "the lock is still held").to.be.above(0);
  });

  it("refuses a misspelt option, and suggests the right name", async () => {
    const lease = await client.lease({ ttlSeconds: 60 });
    const endpoints = [cluster.leader.address];
    const cases: readonly (readonly [() => unknown, string])[] = [
      [() => client.put("k", "v", js({ ttl: 5 })), "ttlSeconds"],
      [() => client.put("k", "v", js({ leaseId: 5 })), "lease"],
      [() => client.put("k", "v", js(lease)), "lease"],
      [() => client.put("k", "v", js({ key: "k", ttl: 5 })), "ttlSeconds"],
      [() => client.lease(js({ ttl: 5 })), "ttlSeconds"],
      [() => client.lock("l", js({ ttlMs: 5 })), "ttlSeconds"],
      [() => client.get("k", js({ timeout: 5 })), "timeoutMs"],
      [() => client.get("k", js({ timeout_ms: 5 })), "timeoutMs"],
      [() => client.get("k", js({ revison: 5 })), "revision"],
      [() => client.getRange(USERS, js({ limti: 5 })), "limit"],
      [() => client.watch("k", js({ startRevision: 5 })), "fromRevision"],
      [() => client.delete("k", js({ prevKv: true })), "previous"],
      [() => connect(js({ endpoint: endpoints })), "endpoints"],
      [() => connect(js({ endpoints, clusterID: "x" })), "clusterId"],
      [() => client.delete(js({ start: "user/", ned: "user0" })), "end"],
      [() => compare(js({ start: "user/", to: "user0" })), "end"],
      [() => client.count(js({ prefx: "user/" })), "prefix"],
    ];
    for (const [call, name] of cases) expect(await refusal(call)).to.include(`did you mean "${name}"?`);
    expect(cluster.state.keys.size).to.equal(3);
  });

  it("refuses an option in the wrong place if it would have changed the outcome", async () => {
    const limited = { ...USERS, limit: 1 };
    const cases: readonly (readonly [() => unknown, string])[] = [
      [() => client.delete(USERS, js({ limit: 1 })), 'no option "limit"'],
      [() => del(js({ ...USERS, limit: 1 })), 'no field "limit"'],
      [() => client.get("user/", js({ prefix: true })), "{ prefix } in the place of the key"],
      [() => client.put("k", "v", js(60)), "are a number"],
      [() => client.put("k", "v", js(null)), "are null"],
      [() => client.delete(js(limited), js(limited)), 'no field "limit"'],
      [() => client.delete("user/", js({ key: "user/", prefix: true })), 'no option "key"'],
      [() => client.put("k", "v", js({ previous: "true" })), '"previous" of put() is of type string'],
      [() => client.put("k", "v", { lease: 7, ttlSeconds: 60 }), "ttlSeconds cannot be combined with lease"],
      [() => client.mirror(USERS, js({ consistency: "eventual" })), 'consistency is "eventual"'],
      [() => client.streams(js({ prefix: "", limit: 1 })).next(), "options go in the second"],
      [
        () => client.changeCatalog(1, js([{ routeId: 1, start: "", end: null, groupId: 1, weight: 2 }])),
        '"weight"',
      ],
      [() => connect(js({ endpoints: ["127.0.0.1:1"], tls: { servername: "n1" } })), 'mean "serverName"'],
      [() => client.withLock("l", function* () {}), "is a generator"],
      [() => client.stm(async function* () {}), "is a generator"],
      [() => client.election("e").run("me", function* () {}), "is a generator"],
      [() => client.delete("z", js({ revision: 1 })), 'no option "revision"'],
      [() => client.count(USERS, js({ minModRevision: 2 })), 'no option "minModRevision"'],
      [() => client.getRange(js({ ...USERS, order: "descending" })), "belongs in the options of getRange()"],
      [() => client.watch("user/", js({ prefix: "user/" })), "{ prefix } in the place of the key"],
      [() => client.delete({ prefix: "" }, js(USERS)), "{ prefix } in the place of the key"],
      [() => client.delete({ start: "user/" }, js({ start: "user/", end: "user0" })), 'no option "end"'],
      [() => client.election("e").campaign("me", js({ ttlSeconds: 2 })), "election() takes it"],
      [() => client.get("k", js(new AbortController().signal)), "get() has no option"],
    ];
    for (const [call, words] of cases) expect(await refusal(call)).to.include(words);
    expect(cluster.leader.requests).to.deep.equal([]);
  });

  it("refuses a key in place of a range, and suggests a prefix", async () => {
    for (const call of [
      () => client.range(js("user/")).next(),
      () => client.rangePages(js("user/")).next(),
      () => client.getRange(js("user/")),
      () => client.count(js("user/")),
    ]) {
      expect(await refusal(call)).to.include('did you mean { prefix: "user/" }?');
    }
    expect(await refusal(() => client.count(js(Buffer.from("user/"))))).to.include(
      "takes a range, not a key",
    );
  });

  it("lets related calls share one options object", async () => {
    const common = { timeoutMs: 30_000, signal: new AbortController().signal };
    await client.watch("k", common).started;
    await client
      .txn()
      .then(put("k", "v", js(common)))
      .commit(common);
    await client.appender(js(common)).close(common);

    const page = { ...common, consistency: "serializable", limit: 1, keysOnly: true } as const;
    expect((await client.getRange(USERS, page)).entries).to.have.length(1);
    expect(await client.count(USERS, page)).to.equal(2);

    const held = { ...common, ttlSeconds: 60, marginPercent: 20 };
    const writing = { lease: await client.lease(held), previous: true };
    await client.put("k", "w", writing);
    expect((await client.delete("k", writing)).previous?.[0]?.text()).to.equal("w");
    await writing.lease.revoke(held);
    await (await client.lock("l", held)).release(held);
    const election = client.election("e", held);
    await election.campaign("one", held);
    await election.proclaim("two", held);
    expect((await election.leader(held))?.text()).to.equal("two");
    await election.resign(held);
    expect(cluster.state.leases.size).to.equal(0);
  });

  it("accepts a flag of another call only if it is false", async () => {
    expect((await client.getRange(USERS, js({ countOnly: false }))).entries).to.have.length(2);
    await client.put("k", "v", js({ keysOnly: false, force: false }));
    await failure(client.getRange(USERS, js({ countOnly: true })), "INVALID_ARGUMENT");
    await failure(client.put("k", "v", js({ sync: false })), "INVALID_ARGUMENT");
  });

  it("accepts empty options, the index that map() passes, and a program's own objects as options", async () => {
    await client.put("k", "v", js({ ttl: undefined, colour: null }));
    await client.put("k", "v", js(false));
    const row = { key: "row", value: "v", previous: true, writer: "me" };
    expect(await client.put(row.key, row.value, row)).to.have.property("previous", null);
    const plan = { op: "get", keys: USERS, limit: 1 };
    expect(get(plan.keys, plan).op).to.include({ limit: 1 });
    const query = { ...USERS, limit: 1 };
    expect((await client.getRange(query, query)).entries).to.have.length(1);
    expect(await client.count(query)).to.equal(2);
    expect((await client.getRange({ prefix: query.prefix }, query)).entries).to.have.length(1);
    const span = { start: Buffer.from("user/"), end: Buffer.from("user0"), limit: 1 };
    expect(await client.count({ start: span.start, end: span.end }, js(span))).to.equal(2);
    const feed = { ...USERS, fromRevision: 1 };
    await client.watch({ prefix: feed.prefix }, feed).started;
    const [route] = (await client.catalog()).routes;
    expect(await client.count(js(route))).to.equal(5);
    await client
      .txn()
      .then(...["k", "row"].map(js(del)).map(js))
      .commit();
    expect(cluster.state.keys.size).to.equal(3);
  });

  it("accepts a record as the options of a JSON value", async () => {
    const user = { id: "ann", city: "Oslo", ttlSeconds: undefined };
    const users = client.json({ prefix: "users/" });
    await users.put(user.id, user, user);
    await client
      .txn()
      .then(users.operation(user.id, user, user))
      .commit();
    await client.stm((tx) => users.in(tx).put(user.id, user, user));
    expect((await client.get("users/ann"))?.version).to.equal(3);
  });
});
