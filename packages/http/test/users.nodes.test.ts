import { promisify } from "node:util";
import { expect } from "chai";
import type { Client } from "@raftkv/client";
import { cronCoordinator, keyvStore, rateLimitStore, sessionStore } from "@raftkv/client/adapters";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { CLOSE, Site, TEXT, failureOf, offsetOf, producer } from "./support.js";

describe("a service whose user has readwrite on only the documented prefixes", () => {
  let cluster: Awaited<ReturnType<typeof startCluster>>;
  let root: Client;
  /** The service's client, which is logged in as the user "web". */
  let client: Client;

  before(async () => {
    cluster = await startCluster({ nodes: 1, settings: { passwordCost: 2 } });
    root = await cluster.connect({ user: "root", password: "secret" });
    for (const user of ["root", "web"]) await root.auth.addUser(user, "secret");
    await root.auth.addRole("web");
    for (const prefix of ["chat/http-streams/", "cron/", "limits/", "sessions/", "cache/"])
      await root.auth.allow("web", "readwrite", { prefix });
    for (const user of ["root", "web"]) await root.auth.grant(user, user);
    await root.auth.enable();
    client = await cluster.connect({ user: "web", password: "secret" });
  });

  it("cannot read other keys", async () => {
    expect(await client.get("chat/other").catch(({ code }) => code)).to.equal("PERMISSION_DENIED");
  });

  it("can use streams over HTTP", async () => {
    // The stream without a path gives the sweeper work, and the shortened TTL forces a renewal.
    await root.stream("chat/http-streams/records/unnamed").create();
    const site = new Site(client.namespace("chat/"));
    expect(await site.status("PUT", "log", { ...TEXT, "stream-ttl": "3600" }, "a")).to.equal(201);
    await root.touch("chat/http-streams/paths/log", { ttlSeconds: 600 });
    const reader = await site.follow("log");
    expect(await site.status("POST", "log", producer(0, 0), "b")).to.equal(200);
    expect(await site.status("HEAD", "log")).to.equal(200);
    expect(await site.status("POST", "log", CLOSE)).to.equal(204);
    await until("the reader ends", () => reader.hasEnded);
    expect([reader.text, await site.text("log")]).to.deep.equal(["ab", "ab"]);
    expect(await site.status("DELETE", "log")).to.equal(204);
    await until("only the sweeper's key is left", async () => (await root.count({ prefix: "chat/" })) === 1);
  });

  it("refuses a live read at a quota of watches, however long its client waits in an outage", async () => {
    await root.quotas.set({ user: "web" }, { watches: 0 });
    closeWithTest({ close: async () => void (await root.quotas.remove({ user: "web" })) });
    const patient = await cluster.connect({ user: "web", password: "secret", timeoutMs: 600_000 });
    const site = new Site(patient.namespace("chat/"));
    const offset = offsetOf(await site.send("PUT", "quiet", TEXT));
    const reply = site.send("GET", `quiet?live=long-poll&offset=${offset}`);
    expect(await failureOf(reply)).to.equal("403 QUOTA_EXCEEDED");
  });

  it("can use cronCoordinator", async () => {
    expect(await cronCoordinator(client, { prefix: "cron/" }).shouldRun("job:1", 0)).to.equal(true);
  });

  it("can use rateLimitStore", async () => {
    const limits = rateLimitStore(client, { prefix: "limits/" });
    // A window that is longer than the time since 1970 cannot end during the test.
    limits.init({ windowMs: Date.now() * 2, limit: 5 });
    for (const _ of [1, 2]) await limits.increment("caller");
    await limits.decrement("caller");
    expect((await limits.get("caller"))?.totalHits).to.equal(1);
    await limits.resetKey("caller");
  });

  it("can use sessionStore", async () => {
    const sessions = sessionStore(client, { prefix: "sessions/", session: { Store: Object } });
    const session = { cookie: { originalMaxAge: 3_600_000 } };
    await promisify(sessions.set.bind(sessions))("id", session);
    await promisify(sessions.touch.bind(sessions))("id", session);
    session.cookie.originalMaxAge *= 2;
    await promisify(sessions.touch.bind(sessions))("id", session);
    expect(await promisify(sessions.get.bind(sessions))("id")).to.deep.equal(session);
    await promisify(sessions.destroy.bind(sessions))("id");
  });

  it("can use keyvStore", async () => {
    const cache = keyvStore(client, { prefix: "cache/" });
    await cache.set("key", "value", 3_600_000);
    expect([await cache.has("key"), await cache.get("key")]).to.deep.equal([true, "value"]);
    expect((await cache.iterator().next()).value).to.deep.equal(["key", "value"]);
    await cache.clear();
    expect(await cache.has("key")).to.equal(false);
  });
});
