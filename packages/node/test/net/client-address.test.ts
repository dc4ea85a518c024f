// `ClientAddress` is the port for clients, with the limits that all protocols share.
import { TLSSocket } from "node:tls";
import { createServer } from "node:http";
import type { ServerOptions } from "node:https";
import { Socket } from "node:net";
import { closeWithTest, standIn, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { ClientAddress } from "../../dist/net/client-address.js";
import { combineHandlers } from "../../dist/net/protocol-handler.js";
import type { ProtocolHandler } from "../../dist/net/protocol-handler.js";
import { requestWith, responseTo } from "../support/plain-parts.js";

const KIB = 1024;
const LIMITS = {
  connections: 1,
  waitingConnections: 1,
  httpRequests: 1,
  handshakeMs: 60_000,
  unreadBytes: 1024 * KIB,
  allUnreadBytes: 2048 * KIB,
};
const SPEAKS_HTTP2 = { connect() {} };

/** Returns an address with room for one client. Its fake certificates keep the TLS options in `tls`. */
function setUp() {
  const warnings: string[] = [];
  const tls: ServerOptions = {};
  const certificates = {
    look() {},
    createServer(options: ServerOptions) {
      Object.assign(tls, options);
      return createServer();
    },
  };
  const address = new ClientAddress(
    standIn({
      listen: { host: "127.0.0.1", port: 0 },
      certificates,
      limits: LIMITS,
      logRepeatMs: 60_000,
      logger: { warn: (_facts: object, message: string) => warnings.push(message) },
      onLook() {},
    }),
  );
  closeWithTest({
    close() {
      address.terminate();
      address.lines.close();
    },
  });
  const listen = (handler: ProtocolHandler, kvHandler: ProtocolHandler = {}) =>
    address.listen(standIn({ connections: 0, terminate() {} }), [handler], kvHandler);
  /** Plays a client that offers these protocols in its TLS handshake. */
  const negotiate = (...protocols: string[]) => {
    const socket = new TLSSocket(new Socket());
    return { socket, chosen: tls.ALPNCallback?.call(socket, { servername: "", protocols }) };
  };
  return { address, listen, negotiate, warnings };
}

describe("ClientAddress", () => {
  const clock = stoppedClock();

  it("does not warn of limits that fit the open files", () => {
    expect(setUp().warnings).to.deep.equal([]);
  });

  it("turns a new client away at the limit, but not one that it has admitted (C7)", () => {
    const { address } = setUp();
    expect(address.admit(new Socket().destroy()), "a closed socket would never release its slot").to.equal(
      false,
    );
    const first = new Socket();
    expect(address.admit(first)).to.equal(true);
    expect(address.admit(first)).to.equal(true);
    expect(address.admit(new Socket())).to.equal(false);
    expect(address.admitHttp2(new Socket())).to.equal(false);
    expect(address).to.include({ connections: 1, refused: 2 });
  });

  it("finds a client behind above half its limit, or above 256 KiB on a crowded node (C7)", () => {
    const { address } = setUp();
    expect(address.isBehind(LIMITS.unreadBytes / 2)).to.equal(false);
    expect(address.isBehind(LIMITS.unreadBytes / 2 + 1)).to.equal(true);
    address.sent(LIMITS.allUnreadBytes);
    expect(address.isBehind(256 * KIB)).to.equal(false);
    expect(address.isBehind(256 * KIB + 1)).to.equal(true);
  });

  it("chooses HTTP/2 if it is offered, but prefers HTTP/1.1 at the client limit", async () => {
    const { address, listen, negotiate } = setUp();
    await listen(SPEAKS_HTTP2);
    expect(negotiate("h2", "http/1.1").chosen).to.equal("h2");
    expect(negotiate("http/1.1").chosen).to.equal("http/1.1");
    expect(negotiate("unknown").chosen).to.equal(undefined);
    address.admit(new Socket());
    expect(negotiate("h2", "http/1.1").chosen).to.equal("http/1.1");
    expect(negotiate("h2").chosen).to.equal("h2");
  });

  it("while stopping, admits over HTTP/2 only the probes and proxies, which offer HTTP/1.1 too", async () => {
    const { address, listen, negotiate } = setUp();
    await listen(SPEAKS_HTTP2);
    await address.drain(() => true);
    expect(address.admitHttp2(negotiate("h2").socket)).to.equal(false);
    expect(address.admitHttp2(negotiate("h2", "http/1.1").socket)).to.equal(true);
    expect(setUp().address.admitHttp2(new Socket()), "at a running node").to.equal(true);
  });

  it("passes a call of /kv that comes over HTTP/2 to its handler", async () => {
    const { address, listen } = setUp();
    const calls: unknown[] = [];
    await listen(SPEAKS_HTTP2, { isCall: () => true, call: ({ url }) => calls.push(url) });
    address.serveHttp(requestWith({ url: "/kv/key" }), responseTo());
    expect(calls).to.deep.equal(["/kv/key"]);
  });

  it("drains for up to two seconds, and only while a call is open that it may answer (E4)", async () => {
    const LOOK_MS = 500;
    for (const { hasOpenCall, mayAnswer, tookMs } of [
      { hasOpenCall: false, mayAnswer: true, tookMs: LOOK_MS },
      { hasOpenCall: true, mayAnswer: false, tookMs: LOOK_MS },
      { hasOpenCall: true, mayAnswer: true, tookMs: 2_000 },
    ]) {
      const { address } = setUp();
      // The clock moves only when the address looks for open calls.
      const handler = {
        get isAnswering() {
          clock.nowMs += LOOK_MS;
          return hasOpenCall && clock.nowMs < 10_000;
        },
      };
      address.handler = combineHandlers([handler]);
      clock.nowMs = 0;
      await clock.fireUntil(address.drain(() => mayAnswer));
      expect(clock.nowMs).to.equal(tookMs);
    }
  });
});
