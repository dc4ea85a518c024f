import { request } from "node:http";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";

const PATHS = ["/health", "/metrics", "/v1/status", "/v1/snapshot"];

const PROGRAMS: Readonly<Record<string, Record<string, string>>> = {
  curl: { "user-agent": "curl/8.5.0", accept: "*/*" },
  "curl with a language": { "user-agent": "curl/8.5.0", "accept-language": "de" },
  "Go, Prometheus and the kubelet": { "user-agent": "Go-http-client/1.1", "accept-encoding": "gzip" },
  Python: { "user-agent": "python-requests/2.32.3", "accept-encoding": "gzip, deflate" },
  PowerShell: {
    "user-agent": "Mozilla/5.0 (Linux) PowerShell/7.4.6",
    "accept-encoding": "gzip, deflate, br",
  },
  "Node's fetch": {
    "user-agent": "node",
    "accept-encoding": "gzip, deflate",
    "accept-language": "*",
    "sec-fetch-mode": "cors",
  },
  "Deno's fetch": { "user-agent": "Deno/2.1.4", "accept-encoding": "gzip,br", "accept-language": "*" },
};

// To stop DNS rebinding, a node refuses a browser's request whose Host header it does not know. The console's tests
// send the requests of a real browser. These tests mainly cover the clients that must not be mistaken for one.
describe("the node's routes (C16)", () => {
  let nodes: LocalNodes;
  before(async () => {
    nodes = await startCluster({ nodes: 1, settings: { consoleHosts: "Proxy.Test" } });
  });

  const statusOf = (path: string, headers: Record<string, string>): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      request(`http://${nodes.endpoint("n1")}${path}`, { headers, agent: false }, (response) =>
        response.resume().once("end", () => resolve(response.statusCode)),
      )
        .on("error", reject)
        .end();
    });

  for (const [program, headers] of Object.entries(PROGRAMS)) {
    it(`serve ${program} under any Host`, async () => {
      for (const path of PATHS)
        expect(await statusOf(path, { ...headers, host: "any.test:7401" }), path).to.equal(200);
    });
  }

  it("serve a program that sends a browser's headers under a known Host", async () => {
    const headers = {
      "user-agent": "app CFNetwork",
      "accept-encoding": "gzip, deflate",
      "accept-language": "en",
    };
    for (const host of ["proxy.test.:80", "localhost", "[::1]:7401"])
      for (const path of PATHS) expect(await statusOf(path, { ...headers, host }), path).to.equal(200);
  });

  it("refuse a web page that fakes Deno's User-Agent, as Firefox allows", async () => {
    const headers = { ...PROGRAMS["Deno's fetch"], "accept-encoding": "gzip, deflate" };
    for (const host of ["rebound.test", "localhost.rebound.test", "127.0.0.1.rebound.test"])
      for (const path of PATHS) expect(await statusOf(path, { ...headers, host }), path).to.equal(403);
  });

  it("give a snapshot to a person who types its address, but not to another site's link", async () => {
    expect(await statusOf("/v1/snapshot", { "sec-fetch-site": "none" })).to.equal(200);
    expect(await statusOf("/v1/snapshot", { "sec-fetch-site": "same-site" })).to.equal(403);
  });
});
