import { expect } from "chai";
import { PATIENCE_MS, directoryForEachTest } from "@raftkv/kit";
import { writeCluster } from "../dist/cluster-dir/directory.js";
import type { StartedNode } from "../dist/cluster/spawn.js";
import { watchNodes } from "../dist/cluster/supervise.js";

describe("watchNodes", () => {
  const directory = directoryForEachTest();

  it("reports a node as gone only once its exit status is known", async () => {
    // These pids are alive but are not nodes, which is also how an exiting node looks. `ended()` returns null for the
    // first `unknownFor` calls.
    const endings = [
      { name: "n1", pid: process.pid, unknownFor: 3, ending: { code: null, signal: "SIGKILL" } },
      { name: "n2", pid: process.ppid, unknownFor: 1, ending: { code: null, signal: "SIGTERM" } },
    ] as const;
    const address = "127.0.0.1:1";
    const nodes = endings.map(({ name, pid }) => ({
      name,
      pid,
      client: address,
      peer: address,
      created: true,
    }));
    const state = { nodes, stopRequested: false };
    writeCluster(directory(), state);
    const started = endings.map(({ ending, name, pid, unknownFor }): StartedNode => {
      let asked = 0;
      return { name, pid, logFromByte: 0, ended: () => ((asked += 1) > unknownFor ? ending : null) };
    });
    const told: string[] = [];
    const enough = new AbortController();
    const cluster = { directory: directory(), state, resumed: false, started, tls: null, servesEtcd: true };
    const limit = setTimeout(() => enough.abort(), PATIENCE_MS);
    await watchNodes(cluster, new Set(), enough.signal, (line) => {
      if (told.push(line.split(",")[0] ?? "") === endings.length) enough.abort();
    });
    clearTimeout(limit);
    expect(told).to.deep.equal(["n2 is gone (killed by SIGTERM)", "n1 is gone (killed by SIGKILL)"]);
  });
});
