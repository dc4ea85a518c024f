import { consoleProtocol } from "@raftkv/console";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { Service } from "@raftkv/node";
import { expect } from "chai";
import type { ResultOf } from "../dist/call.js";
import type { CLUSTER_CALLS } from "../dist/calls/cluster.js";
import { callInit } from "./support/calls.js";

type State = ResultOf<typeof CLUSTER_CALLS.cluster>;

async function ask<Answer = State & { code?: string }>(
  endpoint: string,
  name: string,
  given: object,
  ticket = "",
) {
  const headers = ticket === "" ? {} : { "raftkv-ticket": ticket };
  return (await (
    await fetch(`http://${endpoint}/console/api/${name}`, callInit(given, headers))
  ).json()) as Answer;
}

describe("the console's call for the cluster", () => {
  it("polls the members once for many pages, and sends a page only the points that it lacks", async () => {
    const gatheredMs: number[] = [];
    const counting = (service: Service) => {
      const vitals = service.vitals.bind(service);
      service.vitals = (seconds) => (gatheredMs.push(performance.now()), vitals(seconds));
      return consoleProtocol(service);
    };
    const cluster = await startCluster({ nodes: 1, parts: { protocols: [counting] } });
    const endpoint = cluster.endpoint("n1");
    await (await cluster.connect()).get("key");
    const state = await until("the read is in the curves", async () => {
      const pages = await Promise.all(
        Array.from({ length: 10 }, () => ask(endpoint, "cluster", { since: 0 })),
      );
      return pages.find(({ points }) => points.some(([, , reads]) => reads === 1)) ?? null;
    });
    const pauses = gatheredMs.slice(1).map((atMs, at) => atMs - (gatheredMs[at] ?? 0));
    expect(Math.min(...pauses)).to.be.above(500);
    const next = await ask(endpoint, "cluster", { since: state.stampMs });
    // A slow machine may have gathered again meanwhile.
    expect(next.points.length === 0).to.equal(next.stampMs === state.stampMs);
  });

  it("gives the members' FSM_SYNC_MODE", async () => {
    const cluster = await startCluster({
      nodes: 1,
      settings: { fsmSyncMode: "sync" },
      parts: { protocols: [consoleProtocol] },
    });
    expect((await ask(cluster.endpoint("n1"), "cluster", { since: 0 })).store?.syncMode).to.equal("sync");
  });

  for (const [statusAccess, code] of [
    ["login", undefined],
    ["root", "PERMISSION_DENIED"],
  ] as const) {
    it(`answers a plain user with ${code ?? "the figures"} under --status-access ${statusAccess}`, async () => {
      const cluster = await startCluster({
        nodes: 1,
        settings: { statusAccess },
        parts: { protocols: [consoleProtocol] },
      });
      const { auth } = await cluster.connect();
      for (const user of ["root", "ann"]) await auth.addUser(user, "secret");
      await auth.grant("root", "root");
      await auth.enable();
      const codeFor = async (user: string) => {
        const endpoint = cluster.endpoint("n1");
        const { ticket } = await ask<{ ticket: string }>(endpoint, "login", { user, password: "secret" });
        return (await ask(endpoint, "cluster", { since: 0 }, ticket)).code;
      };
      expect([await codeFor("root"), await codeFor("ann")]).to.deep.equal([undefined, code]);
    });
  }
});
