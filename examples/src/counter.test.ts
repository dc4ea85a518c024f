// Tests a program against a real cluster that runs in the test's own process. You need not start a cluster first:
//
//     node --test examples/dist/counter.test.js
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "raftkv";
import type { Client } from "raftkv";
import { startTestCluster } from "raftkv/testing";

/** The code under test: a counter that is safe to raise concurrently. The long timeout leaves room for retries. */
function raise(client: Client, key: string): Promise<number> {
  return client.stm(
    async (tx) => {
      const next = Number((await tx.get(key))?.text() ?? 0) + 1;
      tx.put(key, String(next));
      return next;
    },
    { timeoutMs: 60_000 },
  );
}

await test("the counter", async (t) => {
  // A cluster takes a second or two to start, so all tests of a file share one. Each test uses its own keys.
  const cluster = await startTestCluster({ nodes: 3 });
  const client = await connect({ endpoints: [...cluster.endpoints] });
  t.after(async () => {
    await client.close();
    // This stops the nodes and removes their data directory.
    await cluster.close();
  });

  await t.test("counts every raise, also of those that come at once", async () => {
    const values = await Promise.all(Array.from({ length: 10 }, () => raise(client, "a")));
    assert.deepEqual(
      values.toSorted((x, y) => x - y),
      [1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
    );
  });

  await t.test("neither loses nor repeats one when the leader is killed in the middle", async () => {
    const raises = Array.from({ length: 20 }, () => raise(client, "b"));
    const leader = await cluster.leader();
    await cluster.kill(leader);
    await Promise.all(raises);
    assert.equal((await client.get("b"))?.text(), "20");
    await cluster.restart(leader);
  });
});
