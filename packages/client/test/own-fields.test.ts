import { compare, connect, del, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import type { FakeCluster } from "./support/fake-cluster.js";
import { failure, withFakeNodes } from "./support/help.js";
import { warningsOf } from "./support/warnings.js";

/** Passes a value as JavaScript would, without types. */
const js = (value: unknown): never => value as never;

// A process warns once of each name, so every test has names of its own.
describe("unknown fields that a program has in its options objects", () => {
  let cluster: FakeCluster;
  let client: Client;

  beforeEach(async () => {
    cluster = await fakeCluster();
    client = await cluster.connect();
    for (const key of ["user/1", "user/2", "z"]) cluster.state.put(key, "v");
  });
  withFakeNodes();

  it("are accepted by every kind of call, with one warning for all of them", async () => {
    const context = js({ signal: new AbortController().signal, traceId: "t-1", tenant: { id: 7 } });
    const warnings = await warningsOf(async () => {
      await client.put("k", "v", context);
      expect((await client.get("k", context))?.text()).to.equal("v");
      expect(await client.count({ prefix: "user/" }, context)).to.equal(2);
      await client
        .txn()
        .then(put("t", "v", context), del("k", context))
        .commit(context);
      await client.stm((tx) => tx.put("s", "v", context), context);
      await client.withLock("job", () => {}, context);
      await client.watch("k", context).started;
      await client.appender(context).close(context);
      await client.election("e", context).campaign("me", context);
      await client.delete("t", context);
    });
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.include('put() ignores "traceId", "tenant": it has ');
  });

  it("are accepted if they only resemble an option, but refused if they clearly misspell it", async () => {
    const endpoints = [cluster.leader.address];
    const config = { endpoints, hosts: ["web1"], endpoint: "s3", users: ["ann"], session: { secret: "s" } };
    const warnings = await warningsOf(async () => {
      await (await connect(js(config))).close();
      await client.get("k", js({ deadline: new Date(), division: "north", timeout: 1, timeoutMs: 30_000 }));
      await client.getRange({ prefix: "user/" }, js({ orders: 3, border: 1, prefix: "shop/" }));
      expect(await client.count(js({ start: "user/2", env: "test" }))).to.equal(2);
      expect((await client.delete("z", js({ limit: 10 }))).deleted).to.equal(1);
    });
    for (const name of ["hosts", "session", "deadline", "border", "env"])
      expect(warnings.join()).to.include(`"${name}"`);
    await failure(connect(js({ endpoints, session: false })), "INVALID_ARGUMENT");
    await failure(client.get("k", js({ timeout: 1 })), "INVALID_ARGUMENT");
  });

  it("cause a warning in a record, a range or a route too, as does a flag that is not a boolean", async () => {
    const row = { key: "row", author: "me" };
    const { routes, version } = await client.catalog();
    const cases: readonly (readonly [() => unknown, string])[] = [
      [() => client.put(row.key, "v", js(row)), '"author"'],
      [() => compare(js({ prefix: "a", label: "x" })), 'a range ignores "label"'],
      [
        () => client.changeCatalog(version, js([{ ...routes[0], weight: 2 }, null])),
        'a route ignores "weight"',
      ],
      [() => client.put("k", "v", js({ previous: "true" })), '"previous" of put() is of type string'],
      [() => client.election("e").campaign("me", js({ marginPercent: 20 })), "election() takes it"],
      [
        () => connect(js({ endpoints: ["127.0.0.1:1"], tls: { servername: "n1", cert: 1 } })),
        'tls ignores "servername": did you mean "serverName"?',
      ],
    ];
    for (const [call, words] of cases) {
      const warnings = await warningsOf(() => Promise.allSettled([call()]));
      expect(warnings.join()).to.include(words);
    }
  });

  it("put() warns that its key will expire if it is given the same options object as a lock", async () => {
    const shared = { ttlSeconds: 60 };
    const expiring = (fields: Parameters<typeof put>[2]): boolean => "extra" in put("k", "v", fields).op;
    const quiet = await warningsOf(async () => {
      await client.withLock("job", () => {}, shared);
      expect(expiring({ ...shared, ttlSeconds: undefined })).to.equal(false);
      expect(expiring({ ttlSeconds: 60 })).to.equal(true);
    });
    expect(quiet).to.deep.equal([]);
    const warnings = await warningsOf(() => expect(expiring(shared)).to.equal(true));
    expect(warnings.join()).to.include("so its key expires");
  });

  it("put() with both a lease and ttlSeconds uses the lease, and warns that ttlSeconds is ignored", async () => {
    const shared = { ttlSeconds: 60 };
    const lease = await client.lease(shared);
    const warnings = await warningsOf(() => client.put("k", "v", { ...shared, lease }));
    expect((await client.get("k"))?.lease).to.equal(lease.id);
    expect(warnings.join()).to.include("ttlSeconds is ignored");
  });
});
