import { compare, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import { cleanUp, failure } from "./support/help.js";

/** The client as plain JavaScript sees it, so that the table can pass arguments of any type. */
type Untyped = Readonly<Record<string, (...args: readonly unknown[]) => unknown>>;

/** Each row has a label for failure messages, and a call with an invalid argument. */
const CALLS: readonly (readonly [string, (client: Client, untyped: Untyped) => unknown])[] = [
  ["put(1, v)", (_, untyped) => untyped["put"]?.(1, "v")],
  ["put(k)", (_, untyped) => untyped["put"]?.("k")],
  ["put(k, v, { lease: 5s })", (_, untyped) => untyped["put"]?.("k", "v", { lease: "5s" })],
  ["put(k, v, { lease: {} })", (_, untyped) => untyped["put"]?.("k", "v", { lease: { ttlSeconds: 5 } })],
  ["put(k, v, { lease: null })", (_, untyped) => untyped["put"]?.("k", "v", { lease: null })],
  ["get()", (_, untyped) => untyped["get"]?.()],
  ["get(k, { signal: {} })", (_, untyped) => untyped["get"]?.("k", { signal: {} })],
  ["get(k, { timeoutMs: x })", (_, untyped) => untyped["get"]?.("k", { timeoutMs: "x" })],
  ["get(k, { timeoutMs: 0 })", (_, untyped) => untyped["get"]?.("k", { timeoutMs: 0 })],
  ["get(k, { revision: x })", (_, untyped) => untyped["get"]?.("k", { revision: "x" })],
  ["get(k, { consistency: strong })", (_, untyped) => untyped["get"]?.("k", { consistency: "strong" })],
  ["delete({})", (_, untyped) => untyped["delete"]?.({})],
  ["getRange()", (_, untyped) => untyped["getRange"]?.()],
  ["count({ prefix: 1 })", (_, untyped) => untyped["count"]?.({ prefix: 1 })],
  ["watch()", (_, untyped) => untyped["watch"]?.()],
  ["watch(k, { signal: 1 })", (_, untyped) => untyped["watch"]?.("k", { signal: 1 })],
  ["watch(k, { onConnected: 1 })", (_, untyped) => untyped["watch"]?.("k", { onConnected: 1 })],
  ["lease()", (_, untyped) => untyped["lease"]?.()],
  ["lease({ ttlSeconds: -1 })", (_, untyped) => untyped["lease"]?.({ ttlSeconds: -1 })],
  ["lease({ onLost: 1 })", (_, untyped) => untyped["lease"]?.({ ttlSeconds: 1, onLost: 1 })],
  ["attachLease(x)", (_, untyped) => untyped["attachLease"]?.("x")],
  ["lock()", (_, untyped) => untyped["lock"]?.()],
  ["lock('')", (_, untyped) => untyped["lock"]?.("")],
  ["lock(x, { signal: 1 })", (_, untyped) => untyped["lock"]?.("x", { signal: 1 })],
  ["withLock(x, { ttlSeconds: 1 })", (_, untyped) => untyped["withLock"]?.("x", { ttlSeconds: 1 })],
  ["withLock(x, f, { wait: false })", (_, untyped) => untyped["withLock"]?.("x", () => {}, { wait: false })],
  ["election()", (_, untyped) => untyped["election"]?.()],
  ["election(x).campaign(1)", (client) => client.election("x").campaign(1 as never)],
  ["compact(-1)", (_, untyped) => untyped["compact"]?.(-1)],
  [
    "txn().if(x)",
    (client) =>
      client
        .txn()
        .if("x" as never)
        .commit(),
  ],
  [
    "txn().then(undefined)",
    (client) =>
      client
        .txn()
        .then(undefined as never)
        .commit(),
  ],
  ["compare(k).version.equals(x)", () => compare("k").version.equals("x" as never)],
  ["namespace()", (_, untyped) => untyped["namespace"]?.()],
  ["stm()", (_, untyped) => untyped["stm"]?.()],
  ["stm(tx => tx.put(k))", (client) => client.stm((tx) => tx.put("k", undefined as never))],
  ["appender({ defaultCallback: 1 })", (_, untyped) => untyped["appender"]?.({ defaultCallback: 1 })],
  ["append()", (client) => client.appender().append(undefined as never)],
  ["append([undefined])", (client) => client.appender().append([undefined as never])],
  ["append([…], 1)", (client) => client.appender().append([put("a", "1")], 1 as never)],
  [
    "append([…], f, { signal: 1 })",
    (client) => client.appender().append([put("a", "1")], () => {}, { signal: 1 as never }),
  ],
  ["members.add(n4)", (client) => client.members.add("n4", undefined as never)],
  ["members.add(n4, host:port)", (client) => client.members.add("n4", "127.0.0.1:7504" as never)],
  ["members.promote()", (client) => client.members.promote(undefined as never)],
  ["members.update(n1, {})", (client) => client.members.update("n1", {} as never)],
  [
    "members.transferLeadership({ to: 1 })",
    (client) => client.members.transferLeadership({ to: 1 as never }),
  ],
  ["changeCatalog(1)", (client) => client.changeCatalog(1, undefined as never)],
  [
    "changeCatalog(1, [without end])",
    (client) => client.changeCatalog(1, [{ routeId: 1, start: new Uint8Array(), groupId: 1 } as never]),
  ],
  ["members.list({ consistency: x })", (client) => client.members.list({ consistency: "x" as never })],
];

describe("Client, given invalid arguments", () => {
  afterEach(cleanUp);

  it("fails every call with INVALID_ARGUMENT, and sends nothing", async () => {
    const { connect, leader } = await fakeCluster();
    const client = await connect();
    for (const [name, call] of CALLS) {
      const error = await failure(
        (async () => call(client, client as unknown as Untyped))(),
        "INVALID_ARGUMENT",
      );
      expect(error.message, name)
        .to.be.a("string")
        .and.not.match(/undefined is not|Cannot read/);
    }
    expect(leader.requests).to.deep.equal([]);
  });
});
