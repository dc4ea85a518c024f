import { compare, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import { failure, withFakeNodes } from "./support/help.js";

/** An object as plain JavaScript sees it: its methods take arguments of any type. */
type Untyped<T> = { readonly [Method in keyof T]: (...args: readonly unknown[]) => unknown };

function untyped<T>(object: T): Untyped<T> {
  return object as unknown as Untyped<T>;
}

/** Asserts that each call throws or rejects with INVALID_ARGUMENT, and that none of them sends a request. */
async function expectRefused(callsOn: (client: Client) => readonly (() => unknown)[]): Promise<void> {
  const { connect, leader } = await fakeCluster();
  for (const call of callsOn(await connect())) {
    const { message } = await failure(Promise.resolve().then(call), "INVALID_ARGUMENT");
    // These words would come from a TypeError, and not from a check of the argument.
    const accidental = /undefined is not|Cannot read/;
    expect(message, String(call)).to.be.a("string").and.not.match(accidental);
  }
  expect(leader.requests).to.deep.equal([]);
}

describe("Client fails with INVALID_ARGUMENT, and sends nothing,", () => {
  withFakeNodes();

  it("if a read or a write has an invalid argument", () =>
    expectRefused((client) => [
      () => untyped(client).put(1, "v"),
      () => untyped(client).put("k"),
      () => untyped(client).put("k", "v", { lease: "5s" }),
      () => untyped(client).put("k", "v", { lease: { ttlSeconds: 5 } }),
      () => untyped(client).put("k", "v", { lease: null }),
      () => untyped(client).get(),
      () => untyped(client).get("k", { signal: {} }),
      () => untyped(client).get("k", { timeoutMs: "x" }),
      () => untyped(client).get("k", { timeoutMs: 0 }),
      () => untyped(client).get("k", { revision: "x" }),
      () => untyped(client).get("k", { consistency: "strong" }),
      () => untyped(client).delete({}),
      () => untyped(client).getRange(),
      () => untyped(client).count({ prefix: 1 }),
      () => untyped(client).watch(),
      () => untyped(client).watch("k", { signal: 1 }),
      () => untyped(client).watch("k", { onConnected: 1 }),
      () => untyped(client).namespace(),
    ]));

  it("if a lease, a lock or an election has an invalid argument", () =>
    expectRefused((client) => [
      () => untyped(client).lease(),
      () => untyped(client).lease({ ttlSeconds: -1 }),
      () => untyped(client).lease({ ttlSeconds: 1, onLost: 1 }),
      () => untyped(client).attachLease("x"),
      () => untyped(client).lock(),
      () => untyped(client).lock(""),
      () => untyped(client).lock("x", { signal: 1 }),
      () => untyped(client).withLock("x", { ttlSeconds: 1 }),
      () => untyped(client).withLock("x", () => {}, { wait: false }),
      () => untyped(client).election(),
      () => untyped(client.election("x")).campaign(1),
    ]));

  it("if a transaction has an invalid argument", () =>
    expectRefused((client) => [
      () =>
        client
          .txn()
          .if("x" as never)
          .commit(),
      () =>
        client
          .txn()
          .then(undefined as never)
          .commit(),
      () => untyped(compare("k").version).equals("x"),
      () => untyped(client).stm(),
      () => client.stm((tx) => untyped(tx).put("k", undefined)),
    ]));

  it("if an appender has an invalid argument", () =>
    expectRefused((client) => [
      () => untyped(client).appender({ defaultCallback: 1 }),
      () => untyped(client.appender()).append(undefined),
      () => untyped(client.appender()).append([undefined]),
      () => untyped(client.appender()).append([put("a", "1")], 1),
      () => untyped(client.appender()).append([put("a", "1")], () => {}, { signal: 1 }),
    ]));

  it("if an administrative call has an invalid argument", () => {
    const routeWithoutEnd = { routeId: 1, start: new Uint8Array(), groupId: 1 };
    return expectRefused((client) => [
      () => untyped(client).compact(-1),
      () => untyped(client).changeCatalog(1, undefined),
      () => untyped(client).changeCatalog(1, [routeWithoutEnd]),
      () => untyped(client.members).add("n4", undefined),
      () => untyped(client.members).add("n4", "127.0.0.1:7504"),
      () => untyped(client.members).promote(undefined),
      () => untyped(client.members).update("n1", {}),
      () => untyped(client.members).transferLeadership({ to: 1 }),
      () => untyped(client.members).list({ consistency: "x" }),
    ]);
  });
});
