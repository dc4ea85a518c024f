// Released versions recognize some errors by their message text, so these phrases must not change.
import { expect } from "chai";
import { failure } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";

describe("the wording that released versions match", () => {
  it("is in the refusals of the state machine and the store", () =>
    simulate({ nodes: 1, settings: { maxRangeDeleteKeys: 1, maxTtlMs: 600_000 } }, async (cluster) => {
      const client = await cluster.connect();
      const first = await client.put("k/1", "v");
      const second = await client.put("k/2", "v");
      await client.compact(second.revision);
      const messageOf = async (call: Promise<unknown>) => (await failure(call)).message;
      expect(await messageOf(client.delete({ prefix: "k/" }))).to.include("rangeDeleteKeysMax");
      expect(await messageOf(client.lease({ ttlSeconds: 601 }))).to.include("(ttlMsMax)");
      expect(await messageOf(client.get("k/1", { revision: first.revision }))).to.match(
        /^revision \d+ is compacted/,
      );
    }));
});
