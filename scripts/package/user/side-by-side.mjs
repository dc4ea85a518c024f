// A program may use `raftkv` while one of its libraries uses `@raftkv/client`. Each copy must accept the other's
// objects.
import assert from "node:assert/strict";
import * as scoped from "@raftkv/client";
import * as whole from "raftkv";
import { startTestCluster } from "raftkv/testing";

assert.notEqual(whole.Client, scoped.Client, "these are two copies");
const cluster = await startTestCluster({ nodes: 1 });
const endpoints = [...cluster.endpoints];

for (const [key, mine, theirs] of [
  ["a", whole, scoped],
  ["b", scoped, whole],
]) {
  const [client, other] = [await mine.connect({ endpoints }), await theirs.connect({ endpoints })];

  const isNew = () => theirs.compare(key).version.equals(0);
  const nested = theirs
    .txn()
    .if(isNew())
    .then(theirs.put(key, "nested"), mine.put(`${key}/own`, "too"));
  const { results } = await client.txn().if(isNew()).then(nested).commit();
  assert.equal(results[0].succeeded, true);
  assert.equal((await other.get(key))?.text(), "nested");

  const lease = await other.lease({ ttlSeconds: 60 });
  await client.put(`${key}/leased`, "there", { lease });
  await lease.revoke();
  assert.equal(await client.get(`${key}/leased`), null);

  await assert.rejects(client.get(key, { revision: 1_000_000 }), { code: "FUTURE_REVISION" });
  await Promise.all([client.close(), other.close()]);
}
await cluster.close();
console.log("ok");
