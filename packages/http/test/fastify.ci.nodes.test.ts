import cookie from "@fastify/cookie";
import rateLimit from "@fastify/rate-limit";
import session from "@fastify/session";
import { fastifyRateLimitStore, sessionStore } from "@raftkv/client/adapters";
import { closeWithTest, until } from "@raftkv/kit";
import { expect } from "chai";
import { fastify } from "fastify";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { durableStreams } from "../dist/index.js";
import { Events, JSON_TYPE, oneNode } from "./support.js";

declare module "fastify" {
  interface Session {
    user?: string;
    cart?: string;
  }
}

const secret = "a secret of at least 32 characters";
/** The rate limit's window. It is so long that no test crosses its end. */
const timeWindow = 200 * 365 * 86_400_000;
/** The library's cookies are for HTTPS by default. */
const HTTPS = { "x-forwarded-proto": "https" };

describe("a Fastify service", () => {
  const node = oneNode();

  function newApp(): FastifyInstance {
    const app = fastify({ trustProxy: true });
    closeWithTest({ close: async () => app.close() });
    return app;
  }

  /** Starts one copy of a service whose sessions are in raftkv. /slow saves its session after `meanwhile` has run. */
  async function withSessions(meanwhile = async (): Promise<unknown> => null): Promise<FastifyInstance> {
    const app = newApp();
    const store = sessionStore(node.client, { prefix: "sessions/", session });
    await app.register(cookie);
    await app.register(session, { store, secret, saveUninitialized: false, cookie: { maxAge: 1_800_000 } });
    app.get("/login", async (request) => (request.session.user = "ann"));
    app.get("/add", async (request) => (request.session.cart = "teapot"));
    app.get("/show", async ({ session: { cart, user } }) => `${user} ${cart}`);
    app.get("/logout", (request) => request.session.destroy().then(() => "bye"));
    app.get("/regenerate", (request) => request.session.regenerate(["user"]).then(() => "new"));
    app.get("/slow", (request) => meanwhile().then(() => (request.session.cart = "stale")));
    return app;
  }

  async function visit(
    app: FastifyInstance,
    url: string,
    sent = "",
  ): Promise<{ body: string; cookie: string }> {
    const { body, headers } = await app.inject({ url, headers: { ...HTTPS, cookie: sent } });
    return { body, cookie: String(headers["set-cookie"]).split(";")[0] ?? "" };
  }

  async function withLimit(options: object = {}): Promise<FastifyInstance> {
    const app = newApp();
    const store = fastifyRateLimitStore(node.client, { prefix: "limits/" });
    await app.register(rateLimit, { store, max: 3, timeWindow, ...options });
    app.get("/any", async () => "passed");
    for (const url of ["/one", "/other"])
      app.get(url, { config: { rateLimit: { max: 1 } } }, async () => "passed");
    return app;
  }

  /** Requests the URLs from the copies in rotation, and returns the statuses. */
  async function statuses(copies: FastifyInstance[], urls: string[]): Promise<number[]> {
    const seen: number[] = [];
    for (const [at, url] of urls.entries())
      seen.push((await copies[at % copies.length]!.inject(url)).statusCode);
    return seen;
  }

  it("shares a session between copies, even under parallel requests, with the cookie's lifetime", async () => {
    const [one, other] = [await withSessions(), await withSessions()];
    const ann = (await visit(one, "/login")).cookie;
    const added = await Promise.all([one, other, one, other].map((app) => visit(app, "/add", ann)));
    expect(added).to.deep.equal(added.map(() => ({ body: "teapot", cookie: ann })));
    expect((await visit(one, "/show", ann)).body).to.equal("ann teapot");
    const { entries } = await node.client.getRange({ prefix: "sessions/" });
    expect(entries).to.have.length(1);
    expect((await node.client.timeToLive(entries[0]!.key))?.remainingMs).to.be.within(1, 1_800_000);
  });

  for (const [ending, after] of [
    ["/logout", "undefined undefined"],
    ["/regenerate", "ann undefined"],
  ] as const) {
    it(`lets no running request undo ${ending} on another copy`, async () => {
      const one = await withSessions();
      const ann = (await visit(one, "/login")).cookie;
      let next = "";
      const other = await withSessions(async () => (next = (await visit(one, ending, ann)).cookie));
      expect((await visit(other, "/slow", ann)).body).to.equal("stale");
      expect((await visit(one, "/show", ann)).body).to.equal("undefined undefined");
      expect((await visit(one, "/show", next)).body).to.equal(after);
    });
  }

  it("updates a session in the form that 0.3.0 stored, whose first field is the cookie", async () => {
    const app = await withSessions();
    const ann = (await visit(app, "/login")).cookie;
    const [kv] = (await node.client.getRange({ prefix: "sessions/" })).entries;
    const stored = kv!.json() as { cookie: unknown };
    await node.client.put(kv!.key, JSON.stringify(Object.assign({ cookie: stored.cookie }, stored)), {
      keepTtl: true,
    });
    await visit(app, "/add", ann);
    expect((await visit(app, "/show", ann)).body).to.equal("ann teapot");
  });

  it("shares rate limits between copies, counts per route if asked, and writes nothing for a flood", async () => {
    const copies = [await withLimit(), await withLimit()];
    expect(await statuses(copies, Array(5).fill("/any"))).to.deep.equal([200, 200, 200, 429, 429]);
    expect(await statuses(copies, ["/one", "/one", "/other"])).to.deep.equal([200, 429, 200]);
    const counts = async () =>
      (await node.client.getRange({ prefix: "limits/" })).entries.map((kv) => kv.text());
    const before = await counts();
    expect(await statuses(copies, ["/any", "/any"])).to.deep.equal([429, 429]);
    expect(await counts()).to.deep.equal(before);
  });

  it("counts refusals on all copies towards a ban, supports refunds, and rejects continueExceeding", async () => {
    const copies = [await withLimit({ max: 1, ban: 3 }), await withLimit({ max: 1, ban: 3 })];
    expect(await statuses(copies, Array(5).fill("/any"))).to.deep.equal([200, 429, 429, 429, 403]);
    const app = await withLimit({ global: false });
    const check = app.createRateLimit({ max: 5 });
    app.get("/manual", async (request) => {
      const left: unknown[] = [];
      for (const options of [{ increment: false }, {}, {}, { refund: true }, { increment: false }])
        left.push(((await check(request, options)) as { remaining: number }).remaining);
      return left;
    });
    expect((await app.inject("/manual")).json()).to.deep.equal([5, 4, 3, 4, 4]);
    const refusal = await withLimit({ continueExceeding: true }).catch((error: unknown) => error);
    expect(refusal).to.have.property("code", "INVALID_ARGUMENT");
  });

  it("refuses a rate-limit store that is registered twice, which would count each request twice", async () => {
    const [app, store] = [newApp(), fastifyRateLimitStore(node.client, { prefix: "limits/" })];
    await app.register(rateLimit, { store });
    const again = async (): Promise<unknown> => app.register(rateLimit, { store });
    expect(await again().catch(String)).to.contain("registered twice");
  });

  it("refuses to register streams under a full prefix that differs from their basePath", async () => {
    const start = async (basePath: string, prefix: string): Promise<string> => {
      const streams = closeWithTest(durableStreams(node.client, { basePath, authorize: () => true }));
      const app = newApp();
      void app.register(async (api) => void api.register(streams.fastify, { prefix }), { prefix: "/api" });
      return app.ready().then(() => "started", String);
    };
    expect(await start("/api/streams", "/streams/")).to.equal("started");
    for (const basePath of ["/", "/streams", "/api/streams/v1"])
      expect(await start(basePath, "/streams")).to.contain("prefix /api/streams/, but their basePath");
  });

  it("serves streams behind its other plugins, keeps its body parsers, and ends live reads on close", async () => {
    const app = await withSessions();
    const store = fastifyRateLimitStore(node.client, { prefix: "limits/" });
    await app.register(rateLimit, { store, max: 100, timeWindow });
    const streams = durableStreams(node.client.namespace("chat/"), {
      basePath: "/streams",
      authorize: (request: FastifyRequest, { path }) => path.split("/")[0] === request.session.user,
    });
    await app.register(streams.fastify, { prefix: "/streams" });
    app.post("/parsed", async ({ body }) => typeof body);
    const base = await app.listen({ host: "127.0.0.1", port: 0 });
    const headers = { ...JSON_TYPE, cookie: (await visit(app, "/login")).cookie };
    const send = (method: string, path: string, body: string | null = null) =>
      fetch(base + path, { method, headers, body });

    expect((await send("PUT", "/streams/bob/log")).status).to.equal(403);
    const created = await send("PUT", "/streams/ann/log");
    expect([created.status, created.headers.get("x-ratelimit-remaining")]).to.deep.equal([201, "98"]);
    const reader = new Events(await send("GET", "/streams/ann/log?live=sse&offset=-1"));
    expect((await send("POST", "/streams/ann/log", "[12345678901234567890]")).status).to.equal(204);
    await until("the message arrives", () => reader.text === "[12345678901234567890]");
    expect(await (await send("POST", "/parsed", "{}")).text()).to.equal("object");
    await app.close();
    await until("the reader ends", () => reader.hasEnded);
  });
});
