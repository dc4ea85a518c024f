import { createServer } from "node:http";
import { closeWithTest } from "@raftkv/kit";
import { expect } from "chai";
import { MetricsListener } from "../../dist/http/metrics-listener.js";
import { listen } from "../../dist/net/listen.js";
import { ask } from "../support/http.js";
import { standIn } from "../support/stand-in.js";

// `MetricsListener` serves the metrics and the probes at an address that checks no login.

async function freeAddress() {
  const server = createServer();
  const address = await listen(server, { host: "127.0.0.1", port: 0 });
  await new Promise((resolve) => server.close(resolve));
  return address;
}

/** Starts a listener whose node answers every page with 200, and returns a function that requests a path. */
async function setUp({ areMetricsOpen }: { areMetricsOpen: boolean }) {
  const listener = closeWithTest(
    new MetricsListener(
      { handshakeMs: 60_000, silenceMs: 60_000 },
      { areMetricsOpen, lines: standIn({}), onTurnedAway() {}, onRequest: (_, response) => response.end() },
    ),
  );
  const address = await freeAddress();
  await listener.listen(address);
  return (path: string) => ask(`${address.host}:${address.port}`, path);
}

describe("MetricsListener (C9)", () => {
  it("serves the metrics and the probes, and no other page", async () => {
    const get = await setUp({ areMetricsOpen: true });
    for (const path of ["/metrics", "/ready?verbose"]) expect((await get(path)).status, path).to.equal(200);
    for (const path of ["/v1/snapshot", "/v1/status", "/version"])
      expect((await get(path)).status, path).to.equal(404);
  });

  it("says why it refuses the metrics if they need a login, and still serves the probes", async () => {
    const get = await setUp({ areMetricsOpen: false });
    const { status, text } = await get("/metrics");
    expect(status).to.equal(403);
    expect(text).to.include("--status-access");
    expect((await get("/health")).status).to.equal(200);
  });
});
