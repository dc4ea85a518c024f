import type { Watch } from "@raftkv/client";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import { failure, withFakeNodes } from "../support/help.js";

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const seen: T[] = [];
  for await (const item of items) seen.push(item);
  return seen;
}

const LOOPS: readonly (readonly [string, (watch: Watch) => Promise<unknown[]>])[] = [
  ["events", (watch) => all(watch)],
  ["transactions", (watch) => all(watch.transactions())],
];

for (const [name, loop] of LOOPS) {
  describe(`a loop over the ${name} of a watch whose client is closed (C4)`, () => {
    withFakeNodes();

    it("ends without an error while it waits, in a namespace too", async () => {
      const client = await (await fakeCluster()).connect();
      const watches = [client.watch("k"), client.namespace("app/").watch({ prefix: "" })];
      await Promise.all(watches.map(({ started }) => started));
      const loops = Promise.all(watches.map(loop));
      await client.close();
      expect(await loops).to.deep.equal([[], []]);
    });

    it("ends without an error when no node has taken the watch yet, and `started` rejects", async () => {
      const client = await (await fakeCluster()).connect();
      const watch = client.watch("k");
      const looping = loop(watch);
      await client.close();
      expect(await looping).to.deep.equal([]);
      expect((await failure(watch.started, "CLOSED")).message).to.equal("the client is closed");
    });

    it("first yields the events that have arrived, unless the watch is closed too", async () => {
      const client = await (await fakeCluster()).connect();
      const [kept, closed] = [client.watch("k"), client.watch("k")];
      await Promise.all([kept.started, closed.started]);
      await client.put("k", "1");
      await client.put("k", "2");
      // This reply follows the events, so they have arrived by then.
      await client.get("k");
      await client.close();
      closed.close();
      expect([(await loop(kept)).length, kept.nextRevision]).to.deep.equal([2, 3]);
      expect([(await loop(closed)).length, closed.nextRevision]).to.deep.equal([0, 1]);
    });

    it("throws CLOSED when the watch was made afterwards", async () => {
      const client = await (await fakeCluster()).connect();
      await client.close();
      await failure(loop(client.watch("k")), "CLOSED");
    });

    it("still throws the error that had ended the watch earlier", async () => {
      const { state, connect } = await fakeCluster();
      const client = await connect();
      for (const value of ["1", "2", "3"]) state.put("k", value);
      state.compact(3);
      const watch = client.watch("k", { fromRevision: 1 });
      await watch.started;
      // This reply follows the message that ends the watch.
      await client.get("k");
      await client.close();
      await failure(loop(watch), "COMPACTED");
    });
  });
}
