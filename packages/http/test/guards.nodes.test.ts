// A `Site` is one `durableStreams` handler. Its `send` and `status` call it without a socket, as http://localhost.
import { EventEmitter, once } from "node:events";
import { request as httpRequest } from "node:http";
import type { IncomingMessage } from "node:http";
import { buffer, text } from "node:stream/consumers";
import { expect } from "chai";
import { durableStreams } from "../dist/index.js";
import type { DurableStreamsOptions, StreamAccess } from "../dist/index.js";
import { APPEND_BYTES_MAX, Site, TEXT, failureOf, listen, oneNode } from "./support.js";

/** Sends the target as it is, where `fetch` would normalize it. */
async function raw(port: number, method: string, path: string, body = ""): Promise<string> {
  const request = httpRequest({ host: "127.0.0.1", port, method, path, headers: TEXT }).end(body);
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return `${response.statusCode} ${await text(response)}`.trim();
}

describe("durableStreams: validation and access control", () => {
  const node = oneNode();

  it("rejects options without authorize, and malformed ones", () => {
    const authorize = () => true;
    const wrong = [
      { basepath: "/s" },
      { basePath: "s" },
      { origins: ["*"] },
      { origins: ["null"] },
      { origins: ["file://"] },
      { origins: ["capacitor://localhost/"] },
      { origins: ["https://app.test:443"] },
      { idleMs: 0 },
    ];
    for (const options of [undefined, {}, ...wrong.map((fields) => ({ authorize, ...fields }))]) {
      const make = () => durableStreams(node.client, options as DurableStreamsOptions);
      expect(make).to.throw().with.property("code", "INVALID_ARGUMENT");
    }
  });

  it("creates no stream at a path that `raftkv import` has reserved", async () => {
    const site = new Site(node.client);
    const held = {
      id: "0".repeat(32),
      contentType: "",
      ttlSeconds: null,
      expiresAt: new Date(0),
      closed: false,
    };
    await node.client.put("http-streams/paths/imported", JSON.stringify(held));
    expect(await failureOf(site.send("PUT", "imported", TEXT))).to.equal("503 UNAVAILABLE");
  });

  it("serves a request only if authorize returns true", async () => {
    const siteWith = (verdict: unknown) =>
      new Site(node.client, { authorize: async () => verdict as boolean });
    for (const verdict of [false, undefined, "yes", new Error("denied")]) {
      const site = siteWith(verdict);
      for (const method of ["GET", "HEAD", "PUT", "POST", "DELETE"])
        expect(await site.status(method, "log")).to.equal(403);
    }
    expect(await siteWith(true).status("HEAD", "log")).to.equal(404);
  });

  it("shows authorize the path that it serves, and rejects ambiguous paths", async () => {
    const seen: StreamAccess[] = [];
    const { streams } = new Site(node.client, {
      basePath: "/s",
      authorize(_, access) {
        seen.push(access);
        return true;
      },
    });
    const port = await listen(streams.node);
    const ambiguous = [
      "a/../b",
      "a/%2e%2E/b",
      "./a",
      "a//b",
      "a/",
      "a%2Fb",
      "a\\b",
      "a%00",
      "a%0d%0a",
      "%ff",
      "%",
      "a#b",
      "é",
    ];
    for (const path of ambiguous) expect(await raw(port, "PUT", `/s/${path}`), path).to.match(/^400/);
    for (const target of ["/s", "/s/", "/sx/a", "//s/a"])
      expect(await raw(port, "PUT", target)).to.match(/^404/);
    expect(await raw(port, "PUT", `/s/${"x".repeat(1025)}`)).to.match(/^414/);

    // These are two spellings of one path, which is decoded exactly once.
    expect(await raw(port, "PUT", "/s/%61/%252e%20b?x=/..", "hi")).to.equal("201");
    expect(await raw(port, "GET", "/s/a/%252e%20b")).to.equal("200 hi");
    expect(seen).to.deep.equal([
      { path: "a/%2e b", writes: true },
      { path: "a/%2e b", writes: false },
    ]);
  });

  it("rejects malformed headers, and stores nothing", async () => {
    const site = new Site(node.client);
    for (const headers of [
      { "content-type": "text/plain, text/html" },
      { "stream-ttl": "99999999999" },
      { "stream-expires-at": "2030-02-30T00:00:00Z" },
      { "stream-expires-at": "2030-01-01" },
    ])
      expect(await failureOf(site.send("PUT", "log", headers))).to.equal("400 INVALID_ARGUMENT");
    expect(await site.status("PUT", "log", { "content-encoding": "gzip" }, "x")).to.equal(415);
    expect(await site.status("HEAD", "log")).to.equal(404);
  });

  it("marks every answer as private, unsniffable and sandboxed", async () => {
    const site = new Site(node.client);
    await site.send(
      "PUT",
      "page",
      { "content-type": "text/html", "stream-closed": "true" },
      "<script></script>",
    );
    for (const path of ["page", "page?offset=now", "page?offset=-1&live=sse", "missing"]) {
      const { headers } = await site.send("GET", path);
      expect(headers.get("cache-control")).to.match(/^private, no-/);
      expect(headers.get("x-content-type-options")).to.equal("nosniff");
      expect(headers.get("content-security-policy")).to.match(/^sandbox;/);
    }
  });

  it("accepts browser requests only from its own origin and the listed ones", async () => {
    const site = new Site(node.client, { origins: ["https://app.test", "capacitor://localhost"] });
    await site.send("PUT", "log", TEXT);
    /** Sends a POST and a preflight. `allowed` is the origin that CORS allows, which must be the same for both. */
    const expectAnswer = async (
      headers: Record<string, string>,
      status: number,
      allowed: string | null = null,
    ) => {
      const response = await site.send("POST", "log", { ...TEXT, ...headers }, "x");
      const preflight = await site.send("OPTIONS", "log", headers);
      const what = JSON.stringify(headers);
      expect(response.status, what).to.equal(status);
      expect(response.headers.get("access-control-allow-origin"), what).to.equal(allowed);
      expect(preflight.headers.get("access-control-allow-origin"), what).to.equal(allowed);
    };
    await expectAnswer({ origin: "http://localhost" }, 204);
    await expectAnswer({ origin: "https://proxied.test", "sec-fetch-site": "same-origin" }, 204);
    await expectAnswer(
      { origin: "https://app.test", "sec-fetch-site": "cross-site" },
      204,
      "https://app.test",
    );
    await expectAnswer({ origin: "capacitor://localhost" }, 204, "capacitor://localhost");

    await expectAnswer({ origin: "https://app.test.other.test" }, 403);
    await expectAnswer({ origin: "http://localhost:81", "sec-fetch-site": "same-site" }, 403);
    await expectAnswer({ origin: "null" }, 403);
    await expectAnswer({ "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" }, 403);
    expect(await site.text("log")).to.equal("xxxx");
  });

  it("names the Host header if a proxy may have replaced it", async () => {
    const headers = { origin: "http://app.test:8080", host: "127.0.0.1:3000" };
    const response = await new Site(node.client).send("PUT", "log", headers);
    expect(await response.text()).to.match(/FOREIGN_ORIGIN.*app\.test:8080.*Host header 127\.0\.0\.1:3000/);
  });

  it("works below a mount path and after a raw body parser, and reports BODY_CONSUMED after others", async () => {
    const { streams } = new Site(node.client, { basePath: "/s" });
    const port = await listen((request, response) => {
      // Express strips the mount path from `url`, and its parsers leave their result in `body`.
      const mounted = Object.assign(request, { originalUrl: request.url, url: request.url?.slice(2) });
      const parse = request.url?.endsWith("?raw") ? buffer : text;
      void parse(request).then((body) => streams.node(Object.assign(mounted, { body }), response));
    });
    expect(await raw(port, "PUT", "/s/log")).to.equal("201");
    expect(await raw(port, "POST", "/s/log?raw", "kept")).to.equal("204");
    expect(await raw(port, "POST", "/s/log", "parsed")).to.match(/^500 .*BODY_CONSUMED.*express\.json/);
    expect(await raw(port, "GET", "/s/log")).to.equal("200 kept");
  });

  it("answers 413 while a body is still being sent, and stores no part of an aborted body", async () => {
    const site = new Site(node.client);
    await site.send("PUT", "log", TEXT);
    const arrivals = new EventEmitter();
    const port = await listen((request, response) => {
      site.streams.node(request, response);
      arrivals.emit("request", request);
    });
    const beginPost = () =>
      httpRequest({ host: "127.0.0.1", port, method: "POST", path: "/log", headers: TEXT }).on(
        "error",
        () => {},
      );

    const large = beginPost();
    large.write(Buffer.alloc(APPEND_BYTES_MAX + 1));
    const [refusal] = (await once(large, "response")) as [IncomingMessage];
    expect(refusal.statusCode).to.equal(413);

    const aborted = beginPost();
    aborted.write("half");
    const [received] = (await once(arrivals, "request")) as [IncomingMessage];
    aborted.destroy();
    await new Promise((resolve) => received.once("close", resolve));

    await site.send("POST", "log", TEXT, "whole");
    expect(await site.text("log")).to.equal("whole");
  });
});
