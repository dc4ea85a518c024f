import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { numbered, numbers } from "../support/real-cluster.js";
import { warningsOf } from "../support/warnings.js";

/** Consumes five new records, and returns the process warnings that this causes. */
async function warningsOfConsumer(client: Client, consumer: Client = client): Promise<string[]> {
  await client.stream("orders").append(numbered(0, 5));
  const got: number[] = [];
  const warnings = await warningsOf(() =>
    consumer.stream("orders").consume("position", ({ seq }) => got.push(seq), { end: { seq: 5 } }),
  );
  expect(got).to.deep.equal(numbers(0, 5));
  return warnings;
}

describe("Stream.consume and its lease (C12)", () => {
  for (const [code, settings] of [
    ["INVALID_ARGUMENT", { minTtlMs: 5_000 }],
    ["OVERLOADED", { maxLeases: 1 }],
  ] as const) {
    it(`works without a lease, and warns once, if ${JSON.stringify(settings)} prevents the grant`, async () => {
      const client = await (await startCluster({ nodes: 1, settings })).connect();
      await client.lease({ ttlSeconds: 600 });
      const warnings = await warningsOfConsumer(client);
      expect(warnings).to.have.length(1);
      expect(warnings[0]).to.include("could not get a lease").and.include(code);
    });
  }

  it("asks for another lease if the first has expired before its grant arrived", async () => {
    const client = await (await startCluster({ nodes: 1 })).connect();
    const lease = client.lease.bind(client);
    let grants = 0;
    client.lease = (options) =>
      (grants += 1) === 1 ? Promise.reject(new RaftKvError("LEASE_NOT_FOUND", "it is gone")) : lease(options);
    expect(await warningsOfConsumer(client)).to.deep.equal([]);
    expect(grants).to.be.above(1);
  });

  it("needs no permission beside those for the stream and the position", async () => {
    const cluster = await startCluster({ nodes: 1, settings: { passwordCost: 10 } });
    const { auth } = await cluster.connect();
    await auth.addRole("worker");
    await auth.allow("worker", "read", { prefix: "orders" });
    await auth.allow("worker", "readwrite", "position");
    for (const user of ["root", "worker"]) {
      await auth.addUser(user, "secret");
      await auth.grant(user, user);
    }
    await auth.enable();
    const as = (user: string): Promise<Client> => cluster.connect({ user, password: "secret" });
    expect(await warningsOfConsumer(await as("root"), await as("worker"))).to.deep.equal([]);
  });
});
