import { Socket } from "node:dgram";
import dns from "node:dns";
import { EventEmitter } from "node:events";
import { readFileSync } from "node:fs";
import { mock } from "node:test";
import { runInNewContext } from "node:vm";
import { connect } from "@raftkv/client";
import { dialErrorOf } from "@raftkv/client/internal";
import { expect } from "chai";
import { WebSocket } from "ws";
import { toDialSettings } from "../../dist/options/dial-options.js";
import { fakeCluster } from "../support/fake-cluster.js";
import { cleanUp, connected, deadAddress, failure, withFakeNodes } from "../support/help.js";

describe("the endpoints of connect", () => {
  withFakeNodes();

  for (const [endpoints, isSecure] of [
    [["http://a:1", "HTTP://B:2/"], false],
    [["a:1,b:2,"], false],
    ["a:1, http://b:2/,", false],
    ["https://a:1 b:2", true],
    [[" a:1 ", "", "\tb:2\r\n"], false],
    [["a:1 b:2", "ws://a:01"], false],
    [['"a:1, b:2"'], false],
    [["HTTPS://a:1/", "b:2"], true],
    [["wss://a:1, https:// b:2"], true],
  ] as const) {
    it(`${JSON.stringify(endpoints)} are two nodes ${isSecure ? "with" : "without"} TLS`, () => {
      const { endpoints: addresses, secureDial } = toDialSettings(endpoints, null);
      expect([addresses, secureDial !== null]).to.deep.equal([["a:1", "b:2"], isSecure]);
    });
  }

  for (const [endpoints, tls, message] of [
    [[" , "], null, "at least one host:port"],
    [["a:1,b"], null, 'endpoint "b"'],
    [["http://a"], null, 'endpoint "http://a"'],
    [["http://a:1/v1"], null, 'endpoint "http://a:1/v1"'],
    [["ftp://a:1"], null, 'endpoint "ftp://a:1"'],
    [["a:1", undefined], null, "endpoint undefined"],
    [["http://a:1", "https://b:2"], null, "must all be https://, or none"],
    [["http://a:1"], {}, "tls cannot be combined with http://"],
  ] as const) {
    it(`${JSON.stringify(endpoints)}${tls === null ? "" : " with tls"} are refused`, () => {
      expect(() => toDialSettings(endpoints, tls))
        .to.throw(message)
        .with.property("code", "INVALID_ARGUMENT");
    });
  }

  it("connect although they have spaces and a trailing comma, as an environment variable may", async () => {
    const { leader } = await fakeCluster();
    const client = await connected({ endpoints: [` HTTP://${leader.address}/,`] });
    expect(await client.put("k", "v")).to.deep.equal({ revision: 1 });
  });

  it("accept a CA certificate whose bytes come from another vm context", () => {
    const bytes = [...readFileSync(new URL("../../../../tests/certificates/ca.pem", import.meta.url))];
    const ca = runInNewContext("Uint8Array.from(bytes)", { bytes }) as Uint8Array;
    expect(toDialSettings(["a:1"], { ca }).secureDial?.()).to.include({ rejectUnauthorized: true });
  });
});

describe("a host name whose addresses all fail", () => {
  afterEach(async () => {
    mock.restoreAll();
    await cleanUp();
  });

  it("is reported with the reason of each", async () => {
    const port = (await deadAddress()).split(":")[1];
    const found = [
      { address: "127.0.0.1", family: 4 },
      { address: "::1", family: 6 },
    ];
    mock.method(dns, "lookup", (_name: string, _options: unknown, done: (...all: unknown[]) => void) =>
      setImmediate(done, null, found),
    );
    // The client leaves out an address without a route, and this machine may have no IPv6.
    mock.method(Socket.prototype, "connect", (_port: number, _address: string, done: () => void) => done());
    // A slow machine may need more than one try to hear the refusals in time.
    let message = "no answer yet";
    for (let timeoutMs = 50; message.includes("no answer yet") && timeoutMs < 10_000; timeoutMs *= 2)
      ({ message } = await failure(connect({ endpoints: [`localhost:${port}`], timeoutMs }), "UNAVAILABLE"));
    expect(message).to.match(new RegExp(`connect E\\w+ 127.0.0.1:${port}, connect E\\w+ ::1:${port}`));
  });

  for (const [error, message] of [
    [runInNewContext("new AggregateError([new Error('one'), new Error('two')])") as Error, "one, two"],
    [new AggregateError([new Error("one")], "all failed"), "all failed, one"],
    [Object.assign(new AggregateError([]), { code: "ETIMEDOUT" }), "ETIMEDOUT"],
  ] as const) {
    it(`is described as "${message}"`, () => expect(dialErrorOf(error, false).message).to.equal(message));
  }
});

describe("a runtime whose WebSocket hides its socket, as Bun's own does", () => {
  afterEach(async () => {
    mock.restoreAll();
    await cleanUp();
  });

  /** Connects while every WebSocket emits its upgrade event with these arguments, or with null, not at all. */
  async function expectUnsupported(upgradeArguments: unknown[] | null): Promise<void> {
    const { leader } = await fakeCluster();
    mock.method(WebSocket.prototype, "emit", function (this: WebSocket, event: string, ...values: unknown[]) {
      const emitted = event === "upgrade" ? upgradeArguments : values;
      if (emitted === null) return false;
      return EventEmitter.prototype.emit.call(this, event, ...emitted);
    });
    const error = await failure(connect({ endpoints: [leader.address] }), "UNSUPPORTED_VERSION");
    expect(error.message).to.include("the client cannot run here");
  }

  it("makes connect() fail with UNSUPPORTED_VERSION if it emits no upgrade event", () =>
    expectUnsupported(null));

  it("makes connect() fail with UNSUPPORTED_VERSION if it emits an upgrade event without a socket", () =>
    expectUnsupported([{}]));
});
