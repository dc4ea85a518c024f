import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { CALLS } from "../dist/calls/calls.js";
import { describeInBrowser, newPage, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Page } from "./support/browser.js";
import { callIn, callInit, fetchIn, newKey } from "./support/calls.js";
import { startProxy } from "./support/proxy.js";

const pem = (name: string): string =>
  fileURLToPath(new URL(`../../../tests/certificates/${name}.pem`, import.meta.url));
const TLS = { certFile: pem("server"), keyFile: pem("server-key") };
const GET = { key: "key", revision: 0, known: 0 };

function namesOf(...kinds: readonly string[]): string[] {
  return Object.entries(CALLS).flatMap(([name, { kind }]) => (kinds.includes(kind) ? [name] : []));
}

async function enableUsers({ auth }: Client): Promise<void> {
  await auth.addUser("root", "secret");
  await auth.grant("root", "root");
  await auth.enable();
}

/** Logs in as the page does, and returns the header that carries the login. */
async function logIn(page: Page): Promise<Record<string, string>> {
  const { text } = await fetchIn(page, "console/api/login", callInit({ user: "root", password: "secret" }));
  return { "raftkv-ticket": (JSON.parse(text) as { ticket: string }).ticket };
}

describeInBrowser("access to the console", () => {
  it("is denied without a login, for every call and for the routes that need root", async () => {
    const cluster = await startConsole();
    const client = await cluster.connect();
    const { revision } = await client.put("key", "hidden");
    await enableUsers(client);
    const page = await openPage(urlOf(cluster));
    for (const headers of [{}, { "raftkv-ticket": "forged" }]) {
      for (const name of namesOf("read", "write"))
        expect(await callIn(page, name, { ...GET, ...newKey("new") }, headers), name).to.equal(
          "401 UNAUTHENTICATED",
        );
      const session = await fetchIn(page, "console/api/session", callInit({}, headers));
      expect(JSON.parse(session.text)).to.deep.equal({ state: "stranger" });
    }
    expect(namesOf("open")).to.have.members(["session", "login"]);
    expect(await callIn(page, "login", { user: "root", password: "guess" })).to.equal("401 LOGIN_FAILED");
    for (const path of ["v1/snapshot", "v1/status?hash=true", "v1/admin/history"]) {
      // Without credentials, the browser does not ask its user for a password.
      expect((await fetchIn(page, path, { credentials: "omit" })).status, path).to.equal(401);
      const headers = { authorization: `Basic ${btoa("root:secret")}` };
      expect((await fetchIn(page, path, { headers })).status, path).to.equal(200);
    }
    expect((await cluster.status("n1")).revision).to.equal(revision);

    const login = await logIn(page);
    expect((await fetchIn(page, "console/api/get", callInit(GET, login))).text).to.contain("hidden");
    expect(await callIn(page, "put", newKey("new"), login)).to.equal("200");
  });

  it("does not exist with --console off @long", async () => {
    const cluster = await startConsole({ settings: { console: "off" } });
    const page = await newPage();
    expect((await page.goto(urlOf(cluster)))?.status()).to.equal(404);
    expect((await fetchIn(page, "console/page.js")).status).to.equal(404);
    expect((await fetchIn(page, "console/api/put", callInit(newKey("key")))).status).to.equal(405);
    expect((await fetchIn(page, "health")).status).to.equal(200);
  });

  it("allows no write with --console read-only, even to root", async () => {
    const cluster = await startConsole({ settings: { console: "read-only" } });
    await enableUsers(await cluster.connect());
    const page = await openPage(urlOf(cluster));
    const login = await logIn(page);
    for (const name of namesOf("write"))
      expect(await callIn(page, name, newKey("key"), login), name).to.equal("403 READ_ONLY");
    expect(await callIn(page, "get", GET, login)).to.equal("200");
  });

  it("is read-only by default on a network address, until users are on or --console is on @long", async () => {
    const cluster = await startConsole();
    const page = await openPage(urlOf(cluster));
    expect(await callIn(page, "put", newKey("on loopback"))).to.equal("200");
    const listenClient = { ...cluster.option("n1").listenClient, host: "0.0.0.0" };
    for (const [mode, answer] of [
      ["on", "200"],
      [null, "403 READ_ONLY"],
    ] as const) {
      cluster.change("n1", { listenClient, insecure: true, console: mode });
      await cluster.restart();
      expect(await callIn(page, "put", newKey(`${mode}`))).to.equal(answer);
    }
    await enableUsers(await cluster.connect());
    expect(await callIn(page, "put", newKey("with users"), await logIn(page))).to.equal("200");
  });

  it("works below a proxy's path, whether the proxy keeps or replaces Host, but only under a known name @long", async () => {
    const cluster = await startConsole({ settings: { consoleHosts: "proxy.test" } });
    const client = await cluster.connect();
    for (const keepsHost of [true, false]) {
      const port = await startProxy(cluster.endpoint("n1"), keepsHost);
      const key = `host-kept-${keepsHost}`;
      await client.put(`shown-${key}`, "value");
      const page = await openPage(`http://proxy.test:${port}/tools/kv/#/keys`);
      await page.getByText(`shown-${key}`).first().waitFor();
      expect(await callIn(page, "put", newKey(key))).to.equal("200");
      expect((await client.get(key))?.text()).to.equal("value");

      const rebound = await newPage();
      await rebound.goto(`http://rebound.test:${port}/tools/kv/health`);
      expect(await callIn(rebound, "get", GET)).to.equal(
        keepsHost ? "403 UNKNOWN_HOST" : "403 FOREIGN_ORIGIN",
      );
    }
  });

  it("answers a bad call with a code, over HTTP/1.1 and HTTP/2 @long", async () => {
    for (const isSecure of [false, true]) {
      const cluster = await startConsole({ settings: { maxValueBytes: 100_000, ...(isSecure ? TLS : {}) } });
      const url = `${isSecure ? "https" : "http"}://${cluster.endpoint("n1")}/`;
      const page = await openPage(url, { ignoreHTTPSErrors: true });
      const cases: readonly [string, object | string, string][] = [
        ["put", "{", "400 INVALID_ARGUMENT"],
        ["put", "null", "400 INVALID_ARGUMENT"],
        ["put", { ...newKey("key"), ttlMs: -1 }, "400 INVALID_ARGUMENT"],
        ["put", newKey(""), "400 INVALID_ARGUMENT"],
        ["put", newKey("key", "x".repeat(100_001)), "413 TOO_LARGE"],
        ["put", " ".repeat(2_000_000), "413 TOO_LARGE"],
        ["get", { ...GET, revision: 1_000 }, "400 FUTURE_REVISION"],
        ["constructor", {}, "404 NOT_FOUND"],
        ["unknown", " ".repeat(2_000_000), "404 NOT_FOUND"],
        ["put", newKey("key"), "200"],
      ];
      for (const [name, given, answer] of cases)
        expect(await callIn(page, name, given), `${url} ${JSON.stringify(given).slice(0, 60)}`).to.equal(
          answer,
        );
      expect(await callIn(page, "get", GET, { "content-type": "text/plain" })).to.equal(
        "400 INVALID_ARGUMENT",
      );
    }
  });

  it("accepts a login and a large value over HTTP/2, and refuses a host name used for DNS rebinding @long", async () => {
    const cluster = await startConsole({ settings: { ...TLS, consoleHosts: "localhost" } });
    const { port } = cluster.option("n1").listenClient;
    const client = await cluster.connect({ tls: { ca: readFileSync(pem("ca")) } });
    const grpcPut = `fetch("/etcdserverpb.KV/Put", {
      method: "POST",
      headers: { "content-type": "application/grpc" },
      body: new Uint8Array([0, 0, 0, 0, 3, 10, 1, 107]),
    }).then(({ status }) => status)`;
    const rebound = await newPage({ ignoreHTTPSErrors: true });
    await rebound.goto(`https://rebound.test:${port}/health`);
    for (const path of ["/", "/metrics", "/v1/snapshot"])
      expect((await fetchIn(rebound, path)).text, path).to.contain("UNKNOWN_HOST");
    expect((await fetchIn(rebound, "/v3/kv/put", callInit({ key: btoa("k") }))).status).to.equal(403);
    expect(await rebound.evaluate(grpcPut)).to.equal(403);
    expect(await client.get("k")).to.equal(null);

    await enableUsers(client);
    const page = await openPage(`https://localhost:${port}/`, { ignoreHTTPSErrors: true });
    expect(await page.evaluate("performance.getEntriesByType('navigation')[0].nextHopProtocol")).to.equal(
      "h2",
    );
    await page.getByLabel("User").fill("root");
    await page.getByLabel("Password").fill("secret");
    await page.getByRole("button", { name: "Log in" }).click();
    await page.getByRole("button", { name: "Log out" }).waitFor();
    const value = "0123456789".repeat(50_000);
    expect(await callIn(page, "put", newKey("key", value))).to.equal("401 UNAUTHENTICATED");
    const login = await logIn(page);
    expect(await callIn(page, "put", newKey("key", value), login)).to.equal("200");
    expect((await fetchIn(page, "console/api/get", callInit(GET, login))).text.includes(value)).to.equal(
      true,
    );
  });

  it("takes a client certificate as the login, and refuses a browser without one @long", async () => {
    const cluster = await startConsole({
      settings: { ...TLS, clientCertAuth: true, trustedCaFile: pem("ca") },
    });
    const [ca, cert, key] = ["ca", "client", "client-key"].map((name) =>
      readFileSync(pem(name)),
    ) as Buffer[] as [Buffer, Buffer, Buffer];
    const client = await cluster.connect({ tls: { ca, cert, key } });
    await client.auth.addUser("raftkv test client", "unused");
    await client.auth.grant("raftkv test client", "root");
    await enableUsers(client);
    const origin = `https://${cluster.endpoint("n1")}`;
    const page = await openPage(origin, {
      ignoreHTTPSErrors: true,
      clientCertificates: [{ origin, cert, key }],
    });
    expect(await callIn(page, "put", newKey("key"))).to.equal("200");
    const expired = callInit(newKey("other"), { "raftkv-ticket": "expired" });
    expect((await fetchIn(page, "console/api/put", expired)).text, "A5").to.contain("UNAUTHENTICATED");
    const stranger = await newPage({ ignoreHTTPSErrors: true });
    expect((await stranger.goto(origin))?.status()).to.equal(403);
  });
});
