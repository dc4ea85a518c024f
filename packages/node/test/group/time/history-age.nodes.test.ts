import { expect } from "chai";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { codeOf } from "../../support/code-of.js";

describe("history that is kept for a time", () => {
  for (const logFormat of [6, 7]) {
    it(`is compacted on every member by whoever leads, in log format ${logFormat} (S8)`, async () => {
      const cluster = await startCluster({ settings: { historyKeepMs: 300 }, parts: { logFormat } });
      const client = await cluster.connect();
      for (const leaders of [1, 2]) {
        const { revision: old } = await client.put("key", "old");
        const { revision } = await client.put("key", "new");
        await until(
          "the older revision is compacted",
          async () => (await codeOf(client.get("key", { revision: old }))) === "COMPACTED",
        );
        expect((await client.get("key", { revision }))?.text(), "at the floor").to.equal("new");
        const hashes = (await cluster.converged()).map(({ stateHash }) => stateHash);
        expect(new Set(hashes).size).to.equal(1);
        if (leaders === 1) await cluster.stop((await cluster.leader()).name);
      }
    });
  }
});
