import { codeOf, until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import { expect } from "chai";

const KEEP_MS = 300;

describe("history older than historyKeepMs", () => {
  for (const logFormat of [6, 7]) {
    const partsOf = { n1: { logFormat }, n2: { logFormat }, n3: { logFormat } };

    it(`is compacted on every member, also after a leader change, in log format ${logFormat} (S8)`, () =>
      simulate({ settings: { historyKeepMs: KEEP_MS }, partsOf }, async (cluster) => {
        const client = await cluster.connect();
        for (const leaders of [1, 2]) {
          const { revision: old } = await client.put("key", "old");
          const replacedAtMs = cluster.world.nowMs;
          const { revision } = await client.put("key", "new");
          await until(
            "the older revision is compacted",
            async () => (await codeOf(client.get("key", { revision: old }))) === "COMPACTED",
          );
          expect(cluster.world.nowMs - replacedAtMs).to.be.at.least(KEEP_MS);
          expect((await client.get("key", { revision }))?.text(), "at the floor").to.equal("new");
          const hashes = (await cluster.converged()).map(({ stateHash }) => stateHash);
          expect(new Set(hashes).size).to.equal(1);
          if (leaders === 1) await cluster.stop((await cluster.leader()).name);
        }
      }));
  }
});
