import { closeWithTest } from "@raftkv/kit";
import { expect } from "chai";
import { ProbeListener, atMetricsAddress } from "../../dist/http/probe-listener.js";
import { freePorts } from "../../dist/testing/free-ports.js";
import { ask } from "../support/http.js";
import { loggerInto } from "../support/plain-parts.js";
import { RepeatedLines } from "../../dist/log-lines/repeated-lines.js";

// `ProbeListener` serves the metrics and the probes at an address that checks no login.

/** Starts a listener whose node answers every page with 200, and returns a function that requests a path. */
async function setUp({ areMetricsOpen }: { areMetricsOpen: boolean }) {
  const listener = closeWithTest(
    new ProbeListener(
      { handshakeMs: 60_000, silenceMs: 60_000 },
      {
        certificates: null,
        refuse: atMetricsAddress(areMetricsOpen),
        lines: new RepeatedLines(loggerInto([]), 1_000),
        onTurnedAway() {},
        onRequest: (_, response) => response.end(),
      },
    ),
  );
  const [port = 0] = await freePorts(1);
  await listener.listen({ host: "127.0.0.1", port });
  return (path: string) => ask(`127.0.0.1:${port}`, path);
}

describe("ProbeListener (C9)", () => {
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
