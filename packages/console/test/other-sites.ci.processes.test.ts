// Checks in a real browser that other sites can neither read nor change a node's data. The browser resolves every
// *.test name to loopback. "node.test" is in --console-hosts, and "rebound.test" stands for DNS rebinding.
//
// `fetchIn` and `callIn` run inside a page, and return what that page can see. `callInit` makes a JSON POST. The pages
// try to read the key "secret", and to create the key "planted".
import type { Client } from "@raftkv/client";
import { consoleProtocol } from "@raftkv/console";
import { etcdApi } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import type { Protocol, Service } from "@raftkv/node";
import { expect } from "chai";
import { describeInBrowser, newPage, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Page } from "./support/browser.js";
import { callIn, callInit, fetchIn, newKey } from "./support/calls.js";
import { embed, openSocket, submitForm } from "./support/page-requests.js";
import { startWebServer } from "./support/web-server.js";

const OPEN_ROUTES = ["/health", "/ready", "/voting", "/livez", "/version", "/metrics", "/v1/status"];
const GUARDED_ROUTES = [
  "/v1/snapshot",
  "/v1/status?hash=true",
  "/v1/admin/history",
  "/kv/secret",
  "/kv/?prefix",
];
const ROOT_POSTS = [
  "/v1/admin/accept-backup",
  "/v1/admin/checkpoint",
  "/v1/admin/history?keep=1h",
  "/v1/admin/resume-expiry",
];
const GET_SECRET = { key: "secret", revision: 0, known: 0 };
/** What `fetchIn` returns if the browser withholds the answer. */
const WITHHELD = { status: 0, text: "" };
const GATEWAY_PUT = JSON.stringify({ key: btoa("planted"), value: btoa("value") });

describeInBrowser("protection against other web pages (C16)", () => {
  let cluster: LocalNodes;
  let client: Client;
  let port: number;
  let metricsPort: number;
  let sitePort: number;
  let revision: number;
  /** The status with which the node has answered each request, even if the browser hid the answer from the page. */
  const answered = new Map<string, number>();
  const observer = (): Protocol => ({
    handler: {
      serveOwnHttp({ method, url }, response) {
        response.once("close", () => answered.set(`${method} ${url}`, response.statusCode));
        return false;
      },
    },
  });

  async function statusAtNode(request: string, send: () => Promise<unknown>): Promise<number> {
    answered.delete(request);
    await send();
    return until(`the node has answered ${request}`, () => answered.get(request) ?? null);
  }

  async function pageAt(url: string): Promise<Page> {
    const page = await newPage();
    await page.goto(url);
    return page;
  }

  async function expectNoChange(): Promise<void> {
    expect(await client.get("planted")).to.equal(null);
    expect((await cluster.status("n1")).revision).to.equal(revision);
  }

  before(async () => {
    [metricsPort = 0] = await freePorts(1);
    cluster = await startConsole({
      settings: { consoleHosts: "node.test", listenMetrics: `127.0.0.1:${metricsPort}` },
      parts: { protocols: [observer, etcdApi, consoleProtocol] },
    });
    port = cluster.option("n1").listenClient.port;
    client = await cluster.connect();
    sitePort = await startWebServer((_, response) =>
      response.writeHead(200, { "content-type": "text/html" }).end("<!doctype html><body>Another site"),
    );
  });
  beforeEach(async () => {
    await client.delete("planted");
    ({ revision } = await client.put("secret", "hidden"));
  });

  // The browser sends the Sec-Fetch headers to a loopback address, but not to a name over plain HTTP.
  for (const host of ["127.0.0.1", "node.test"]) {
    it(`control: the console's own page at ${host} can read and write`, async () => {
      const page = await openPage(`http://${host}:${port}/`);
      expect((await fetchIn(page, "console/api/get", callInit(GET_SECRET))).text).to.contain("hidden");
      expect(await callIn(page, "put", newKey("planted"))).to.equal("200");
      expect((await client.get("planted"))?.text()).to.equal("value");
      for (const path of OPEN_ROUTES) expect((await fetchIn(page, path)).status, path).to.equal(200);
      // Without Sec-Fetch-Site, the node cannot tell its own page's request from another site's image.
      const status = host === "127.0.0.1" ? 200 : 403;
      for (const path of GUARDED_ROUTES) expect((await fetchIn(page, path)).status, path).to.equal(status);
      expect(await embed(page, "img", "console/icon.svg")).to.equal("load");
    });
  }

  async function expectAnswersWithheld(page: Page, node: string): Promise<void> {
    for (const path of ["/", "/console/page.js", ...OPEN_ROUTES]) {
      expect(await fetchIn(page, node + path), path).to.deep.equal(WITHHELD);
      expect(await embed(page, "script", node + path), path).to.equal("error");
    }
    expect(await embed(page, "img", `${node}/console/icon.svg`)).to.equal("error");
    expect(await fetchIn(page, `${node}/console/api/get`, callInit(GET_SECRET))).to.deep.equal(WITHHELD);
  }

  async function expectGuardedRoutesRefused(page: Page, node: string): Promise<void> {
    for (const path of GUARDED_ROUTES) {
      const ways = [
        () => fetchIn(page, node + path),
        () => fetchIn(page, node + path, { mode: "no-cors", headers: { "user-agent": "curl/8" } }),
        () => embed(page, "img", node + path),
        () => embed(page, "script", node + path),
      ];
      for (const way of ways) expect(await statusAtNode(`GET ${path}`, way), String(way)).to.equal(403);
    }
  }

  /** Writes with and without a CORS preflight: to /kv, to the console's calls, to admin routes and to the gateway. */
  async function tryToWrite(page: Page, node: string): Promise<void> {
    for (const method of ["PUT", "DELETE"])
      expect(await fetchIn(page, `${node}/kv/secret`, { method })).to.deep.equal(WITHHELD);

    const put = JSON.stringify(newKey("planted"));
    for (const path of ["/console/api/put", ...ROOT_POSTS]) {
      expect(await fetchIn(page, node + path, callInit(put)), path).to.deep.equal(WITHHELD);
      const withoutPreflight = () => fetchIn(page, node + path, { ...callInit(put), mode: "no-cors" });
      expect(await statusAtNode(`POST ${path}`, withoutPreflight), path).to.be.oneOf([400, 403]);
    }
    const form = () => submitForm(page, `${node}/console/api/put`, put);
    expect(await statusAtNode("POST /console/api/put", form)).to.be.oneOf([400, 403]);

    await fetchIn(page, `${node}/v3/kv/put`, { method: "POST", body: GATEWAY_PUT, mode: "no-cors" });
    await submitForm(page, `${node}/v3/kv/put`, GATEWAY_PUT);
  }

  for (const { site, host } of [
    { site: "127.0.0.1", host: "127.0.0.1" },
    { site: "other.test", host: "127.0.0.1" },
    { site: "other.test", host: "node.test" },
    // The name is in --console-hosts, but the port makes it another origin.
    { site: "node.test", host: "node.test" },
  ]) {
    it(`a page on ${site} can neither read nor change a node at ${host}`, async () => {
      const node = `http://${host}:${port}`;
      const page = await pageAt(`http://${site}:${sitePort}/`);
      await expectAnswersWithheld(page, node);
      await expectGuardedRoutesRefused(page, node);
      await tryToWrite(page, node);
      expect(await openSocket(page, node)).to.equal("error");
      const followLink = () => page.evaluate(`void (location.href = "${node}/v1/snapshot")`);
      expect(await statusAtNode("GET /v1/snapshot", followLink)).to.equal(403);
      await expectNoChange();
    });
  }

  it("control: a program can send the gateway the put that pages cannot", async () => {
    const response = await fetch(urlOf(cluster, "v3/kv/put"), { method: "POST", body: GATEWAY_PUT });
    expect(response.status, await response.text()).to.equal(200);
    expect((await client.get("planted"))?.text()).to.equal("value");
  });

  it("a stored value never runs: opening its URL downloads it, and loading it as a script fails", async () => {
    await client.put("page.html", "<!doctype html><script>document.title = 'ran'</script>");
    await client.put("script.js", "document.title = 'ran'");
    const page = await pageAt(urlOf(cluster, "health"));
    expect(await embed(page, "script", "/kv/script.js")).to.equal("error");
    const shown = await page.goto(urlOf(cluster, "kv/page.html")).then(() => "shown", String);
    expect(shown).to.match(/Download is starting|ERR_ABORTED/);
    expect(await page.title()).not.to.equal("ran");
  });

  it("another site cannot show the console or a route in a frame, but can link to them", async () => {
    const page = await pageAt(`http://other.test:${sitePort}/`);
    const urls = [urlOf(cluster), urlOf(cluster, "v1/status")];
    for (const url of [...urls, page.url()]) await embed(page, "iframe", `${url}?framed`);
    const shown = await Promise.all(
      page
        .mainFrame()
        .childFrames()
        .map((frame) => frame.evaluate("location.host")),
    );
    // A blocked frame shows Chromium's error page. The site's own page, in the third frame, is the control.
    expect(shown).to.deep.equal(["chromewebdata", "chromewebdata", `other.test:${sitePort}`]);
    for (const url of urls) {
      await page.goto(`http://other.test:${sitePort}/`);
      const followed = page.waitForResponse(url);
      await page.evaluate(`void (location.href = "${url}")`);
      expect((await followed).status(), url).to.equal(200);
      await page.waitForURL(url);
    }
  });

  it("a page under a rebound name can neither read nor change anything, whatever headers it sets", async () => {
    // Once its name resolves to the node, a page has this origin. The refusal stands in for that page.
    const origin = `http://rebound.test:${port}`;
    const page = await pageAt(`${origin}/health`);
    const disguises = [
      {},
      { "accept-language": "" },
      { "accept-language": "*", "user-agent": "Deno/2", "accept-encoding": "br", "sec-fetch-mode": "cors" },
      { range: "bytes=0-" },
    ];
    for (const headers of disguises) {
      for (const path of ["/", "/console/page.js", ...OPEN_ROUTES, ...GUARDED_ROUTES]) {
        const { status, text } = await fetchIn(page, path, { headers });
        expect(status, `${path} ${JSON.stringify(headers)}`).to.equal(403);
        expect(text).to.contain("UNKNOWN_HOST").and.to.contain("--console-hosts");
      }
    }
    expect(await callIn(page, "get", GET_SECRET)).to.equal("403 UNKNOWN_HOST");
    expect(await callIn(page, "put", newKey("planted"))).to.equal("403 UNKNOWN_HOST");
    for (const path of ["/v3/kv/put", ...ROOT_POSTS])
      expect((await fetchIn(page, path, callInit(GATEWAY_PUT))).status, path).to.equal(403);
    for (const method of ["PUT", "DELETE"])
      expect((await fetchIn(page, "/kv/secret", { method })).status).to.equal(403);
    expect(await openSocket(page, origin)).to.equal("error");
    await expectNoChange();
  });

  it("without --console-hosts, a page under any name reads only the routes that reveal no keys", async () => {
    const services: Service[] = [];
    const captureService = (service: Service): Protocol => {
      services.push(service);
      return {};
    };
    const plain = await startConsole({ parts: { protocols: [captureService, etcdApi, consoleProtocol] } });
    const page = await pageAt(`http://rebound.test:${plain.option("n1").listenClient.port}/health`);
    for (const path of OPEN_ROUTES) expect((await fetchIn(page, path)).status, path).to.equal(200);
    const guess = { headers: { authorization: `Basic ${btoa("root:guess")}` } };
    for (const path of ["/metrics", "/none"])
      expect((await fetchIn(page, path, guess)).text, path).to.contain("UNKNOWN_HOST");
    for (const path of ["/", ...GUARDED_ROUTES])
      expect((await fetchIn(page, path)).status, path).to.equal(403);
    expect(await callIn(page, "get", GET_SECRET)).to.equal("403 UNKNOWN_HOST");
    expect(await callIn(page, "put", newKey("planted"))).to.equal("403 UNKNOWN_HOST");
    for (const path of ["/v3/kv/put", ...ROOT_POSTS])
      expect((await fetchIn(page, path, callInit(GATEWAY_PUT))).status, path).to.equal(403);

    // The cause of a failure may name a key, so a failed node refuses the open routes too.
    services[0]?.fail(new Error('a record of the key "hidden" is damaged'));
    expect(await (await fetch(urlOf(plain, "health"))).text()).to.contain("hidden");
    for (const path of OPEN_ROUTES) expect((await fetchIn(page, path)).text, path).to.contain("UNKNOWN_HOST");
  });

  it("a page under a rebound name cannot push out the browser's headers with a thousand of its own", async () => {
    const page = await pageAt(`http://rebound.test:${port}/health`);
    const headers = Object.fromEntries(Array.from({ length: 1_100 }, (_, at) => [`h${at}`, "1"]));
    expect((await fetchIn(page, "/v1/snapshot", { headers })).status).to.equal(431);
    expect((await fetchIn(page, "/v3/kv/put", callInit(GATEWAY_PUT, headers))).status).to.equal(431);
    await expectNoChange();
  });

  it("the --listen-metrics port refuses a rebound name, and serves a listed one", async () => {
    const page = await newPage();
    for (const [host, status] of Object.entries({ "rebound.test": 403, "node.test": 200 })) {
      await page.goto(`http://${host}:${metricsPort}/health`);
      expect((await fetchIn(page, "/metrics")).status, host).to.equal(status);
    }
  });
});
