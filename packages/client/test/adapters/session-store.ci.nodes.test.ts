import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";
import { sessionStore } from "@raftkv/client/adapters";
import type { SessionStore } from "@raftkv/client/adapters";
import { closeWithTest, until } from "@raftkv/kit";
import { expect } from "chai";
import express from "express";
import session from "express-session";
import type { Session, SessionData, Store } from "express-session";
import { realCluster } from "../support/real-cluster.js";
import { warningsOf } from "../support/warnings.js";

declare module "express-session" {
  interface SessionData {
    user?: string;
    cart?: number[];
  }
}

const HOUR_MS = 3_600_000;

describe("sessionStore", () => {
  const real = realCluster({ nodes: 1 });
  let prefix = "";
  let made = 0;
  beforeEach(() => void (prefix = `sessions-${(made += 1)}/`));

  /**
   * Returns the store of one instance of a service, with promises in place of callbacks. All calls use one session id.
   * `load` builds a session object as a request does.
   */
  function newStore(client = real.client) {
    const store = sessionStore(client, { prefix, session, ttlSeconds: 600 });
    const added: SessionStore = store;
    const own: Required<Pick<Store, keyof SessionStore>> = added;
    const load = promisify(store.load.bind(store));
    return {
      load: async () => (await load("secret-id")) as Session & SessionData,
      set: (data: SessionData) => promisify(own.set.bind(own))("secret-id", data),
      touch: (data: SessionData) => promisify(own.touch.bind(own))("secret-id", data),
      destroy: () => promisify(own.destroy.bind(own))("secret-id"),
    };
  }
  function sessionOf(user: string, maxAge: number | undefined = HOUR_MS): SessionData {
    return { user, cookie: Object.assign(new session.Cookie(), { maxAge }) };
  }
  const keys = async () => (await real.client.getRange({ prefix })).entries.map(({ key }) => key);
  const remainingMs = async () => (await real.client.timeToLive((await keys())[0]!))?.remainingMs;

  it("keeps a login beside a field that JSON would change, and warns once in place of failing the request", async () => {
    const store = newStore();
    const save = () => store.set({ ...sessionOf("alice"), cart: [1, NaN] });
    const warnings = await warningsOf(() => save().then(save));
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.contain("NaN");
    expect(await store.load()).to.deep.include({ user: "alice", cart: [1, null] });
  });

  it("serves a login, a new id and a logout through Express", async () => {
    const store = sessionStore(real.client, { prefix, session });
    const app = express().use(session({ store, secret: "s", resave: false, saveUninitialized: false }));
    app.get("/me", (request, response) => void response.send(request.session.user ?? "nobody"));
    app.get("/out", (request, response) => void request.session.destroy(() => response.send("bye")));
    app.get("/in/:user", (request, response) => {
      request.session.regenerate(() => response.send((request.session.user = request.params.user)));
    });
    const server = app.listen(0, "127.0.0.1");
    closeWithTest({ close: async () => server.close().closeAllConnections() });
    await once(server, "listening");
    async function ask(path: string, cookie = "") {
      const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`;
      const response = await fetch(url, { headers: { cookie } });
      return { text: await response.text(), cookie: response.headers.get("set-cookie")?.split(";")[0] };
    }

    const { cookie: first } = await ask("/in/alice");
    expect((await ask("/me", first)).text).to.equal("alice");
    expect(await remainingMs()).to.be.within(23 * HOUR_MS, 24 * HOUR_MS + 60_000);
    const { cookie: second } = await ask("/in/bob", first);
    expect([(await ask("/me", first)).text, (await ask("/me", second)).text]).to.deep.equal([
      "nobody",
      "bob",
    ]);
    await ask("/out", second);
    expect([(await ask("/me", second)).text, await keys()]).to.deep.equal(["nobody", []]);
  });

  it("lets no request that was in flight undo a logout, or change a later session with the same id", async () => {
    const [one, other] = [newStore(), newStore()];
    const saved = sessionOf("alice");
    await one.set(saved);
    const [loaded, prolonged] = [await one.load(), await one.load()];
    prolonged.cookie.maxAge = 9 * HOUR_MS;
    async function finishRequests(): Promise<void> {
      for (const late of [saved, loaded, prolonged]) {
        await one.touch(late);
        await one.set(late);
      }
    }
    await other.destroy();
    await finishRequests();
    await one.touch(sessionOf("alice"));
    expect(await keys()).to.deep.equal([]);
    await other.set(sessionOf("bob"));
    await finishRequests();
    expect((await real.client.getRange({ prefix })).entries.map((kv) => kv.version)).to.deep.equal([1]);
  });

  it("never revives a session that it has reported as expired, and keeps one that was renewed first", async () => {
    const [store, client] = [newStore(), await real.connect()];
    await store.set(sessionOf("alice"));
    await client.touch((await keys())[0]!, { ttlSeconds: 100 });
    const running = await store.load();
    const timeToLive = client.timeToLive.bind(client);
    // The key's time seems to have run out, but the running request renews it before `get` can delete it.
    const stale = await client.get((await keys())[0]!);
    const get = client.get.bind(client);
    client.get = (async () => stale) as typeof get;
    client.timeToLive = async () => {
      await store.touch(running);
      Object.assign(client, { get, timeToLive });
      return { remainingMs: 0 };
    };
    expect((await newStore(client).load()).user).to.equal("alice");

    // This time nothing renews the key, so the session expires, and the running request cannot bring it back.
    client.timeToLive = async () => ({ remainingMs: 0 });
    expect(await newStore(client).load()).to.equal(undefined);
    await store.touch(running);
    await store.set(running);
    expect(await keys()).to.deep.equal([]);
  });

  it("keeps the data and the lifetime of a newer version when an older request touches it", async () => {
    const store = newStore();
    await store.set(sessionOf("alice"));
    const [older, newer] = [await store.load(), await store.load()];
    newer.user = "alice, remembered";
    newer.cookie.maxAge = 9 * HOUR_MS;
    await store.set(newer);
    await store.touch(older);
    expect((await store.load()).user).to.equal("alice, remembered");
    expect(await remainingMs()).to.be.above(8 * HOUR_MS);
  });

  it("renews a session at a touch, and reports the renewed expiry", async () => {
    const store = newStore();
    const data = sessionOf("alice");
    data.cookie.expires = new Date(0);
    data.cookie.originalMaxAge = HOUR_MS;
    await store.set(data);
    for (const _ of [1, 2]) {
      await real.client.touch((await keys())[0]!, { ttlSeconds: 100 });
      expect((await store.load()).cookie.maxAge).to.be.within(1, 100_000);
      await store.touch(data);
      expect((await store.load()).cookie.maxAge).to.be.within(HOUR_MS / 2, HOUR_MS);
    }
  });

  it("writes at a touch only if the session would otherwise end within its lifetime", async () => {
    const store = newStore();
    await store.set(sessionOf("alice", 9 * HOUR_MS));
    const [key] = (await keys()) as [string];
    async function isRenewed(): Promise<boolean> {
      const before = await real.client.get(key);
      const loaded = await store.load();
      expect(loaded.cookie.maxAge).to.be.at.most(9 * HOUR_MS);
      await store.touch(loaded);
      return (await real.client.get(key))?.modRevision !== before?.modRevision;
    }
    expect(await isRenewed()).to.equal(false);
    await real.client.touch(key, { ttlSeconds: 9 * 3_600 });
    expect([await isRenewed(), await isRenewed()]).to.deep.equal([true, false]);
    await real.client.touch(key, { ttlSeconds: 90 * 3_600 });
    expect(await isRenewed(), "a longer lifetime from before").to.equal(true);
  });

  it("stores a changed maxAge that arrives as a touch, without the request's older data", async () => {
    const store = newStore();
    await store.set(sessionOf("alice"));
    const prolonged = await store.load();
    await store.set(Object.assign(await store.load(), { user: "newer" }));
    prolonged.cookie.maxAge = 9 * HOUR_MS;
    await store.touch(prolonged);
    const { cookie, user } = await store.load();
    expect(user).to.equal("newer");
    expect(cookie.originalMaxAge).to.be.above(8 * HOUR_MS);
  });

  it("hides the id, uses ttlSeconds for a cookie without maxAge, and ends a session whose maxAge is over", async () => {
    const store = newStore();
    await store.set({ cookie: new session.Cookie() });
    expect((await keys())[0]).to.match(/^sessions-\d+\/[0-9a-f]{64}$/);
    expect(await remainingMs()).to.be.within(500_000, 606_000);
    expect((await store.load()).cookie.expires).to.equal(null);
    await store.set(sessionOf("alice", 0));
    await until("the session has ended", async () => (await store.load()) === undefined);
  });
});
