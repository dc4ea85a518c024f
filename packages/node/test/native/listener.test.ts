import { IncomingMessage } from "node:http";
import { standIn, until } from "@raftkv/kit";
import { CLIENT_PATH, DEFAULT_LIMITS, RELAY_HEADER, encodeHello } from "@raftkv/protocol";
import { PEER_PATH } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { Scheduler } from "../../dist/scheduling/scheduler.js";
import type { Socket } from "node:net";
import { originOfSocket } from "../../dist/auth/login.js";
import { NativeListener } from "../../dist/native/listener.js";
import { FakeSocket } from "./fake-socket.js";

// `NativeListener` takes the WebSocket upgrades of clients. It accepts one itself, relays it to another member, or
// serves a "page", an HTTP endpoint such as `/health`, through it. `relayed` takes an upgrade from another member.

const HANDSHAKE = {
  upgrade: "websocket",
  "sec-websocket-version": "13",
  "sec-websocket-key": Buffer.alloc(16).toString("base64"),
};
const [ACCEPTED, FORBIDDEN, FULL] = [/^HTTP\/1.1 101/, /^HTTP\/1.1 403/, /^HTTP\/1.1 503/];

const ignore = () => {};
/** A collaborator whose methods all do nothing. */
const INERT: object = new Proxy({}, { get: () => () => INERT });

/** Returns the listener of the member "n1". `reasons` says why it has turned clients away. */
function setUp({ leads = true, wantsCertificates = false } = {}) {
  const reasons: string[] = [];
  const address = {
    hasCapacity: true,
    makeRoom: (): boolean => address.hasCapacity,
    turnAway: (why: string) => reasons.push(why),
    gate: { wantsCertificates, adopt: ignore, admitted: ignore },
    limits: { handshakeMs: 60_000 },
    monitored: new Set(),
    kept: INERT,
    lines: INERT,
    received: ignore,
    sent: ignore,
  };
  // These fakes write their names to each socket that they take.
  const relayIf = (isForOther: boolean, socket: FakeSocket) => isForOther && socket.write("relayed");
  const relays = {
    take: (_request: unknown, socket: FakeSocket) => relayIf(!leads, socket),
    takePage: (member: string, socket: FakeSocket) => relayIf(member !== "n1", socket),
  };
  const endpoints = { serve: (socket: FakeSocket) => socket.write("page") };
  const identity = () => ({
    clusterId: "own",
    nodeName: "n1",
    leader: null,
    limits: DEFAULT_LIMITS,
    members: [],
  });
  const dispatcher = {
    limits: DEFAULT_LIMITS,
    identity,
    disconnected: ignore,
    authority: { originOf: (socket: Socket) => originOfSocket(socket, []) },
  };
  const listener = new NativeListener(
    standIn({
      address,
      dispatcher,
      endpoints,
      relays,
      holders: INERT,
      ledger: INERT,
      scheduler: new Scheduler({ requests: 1, bytes: 1 }),
    }),
  );

  const requestOf = (headers: object, url: string = CLIENT_PATH) =>
    Object.assign(new IncomingMessage(new FakeSocket()), {
      method: "GET",
      url,
      headers: { ...HANDSHAKE, ...headers },
    });
  function upgrade(headers = {}, url?: string): FakeSocket {
    const socket = new FakeSocket();
    listener.upgrade(requestOf(headers, url), socket, Buffer.alloc(0));
    return socket;
  }
  function relayed({ headers = {}, isCertified = false } = {}): FakeSocket {
    const socket = new FakeSocket();
    const origin = { address: "127.0.0.1", port: 1, commonName: null, isMember: false, isCertified };
    listener.relayed(requestOf(headers), socket, Buffer.alloc(0), origin);
    return socket;
  }
  return { address, listener, reasons, relayed, upgrade };
}

/** Sends a client's hello, and waits for the node's reaction. */
async function greet(socket: FakeSocket): Promise<void> {
  const hello = encodeHello({ versionMin: 1, versionMax: 7, clusterId: null, clientName: "test" });
  const [finalBinary, masked, zeroMask] = [0x82, 0x80, Buffer.alloc(4)];
  socket.text = "";
  socket.push(Buffer.concat([Buffer.of(finalBinary, masked | hello.length), zeroMask, hello]));
  await until("the node reacts to the hello", () => socket.text !== "");
}

describe("NativeListener.upgrade", () => {
  it("blames a wrong peer address only if the upgrade is for the peer protocol", () => {
    const { reasons, upgrade } = setUp();
    for (const url of [PEER_PATH, "/other"]) upgrade({}, url);
    expect(reasons[0]).to.match(/^a member dialled .* client address .*raftkv member update/);
    expect(reasons[1]).to.equal("the upgrade is not for the client protocol");
  });

  it("relays only a client that asks for the leader, and only if another member leads (C13)", () => {
    const forLeader = { [RELAY_HEADER]: "leader" };
    expect(setUp({ leads: false }).upgrade(forLeader).text).to.equal("relayed");
    expect(setUp({ leads: false }).upgrade().text).to.match(ACCEPTED);
    expect(setUp({ leads: true }).upgrade(forLeader).text).to.match(ACCEPTED);
  });

  it("serves its own page, and relays the request for another member's", () => {
    const { upgrade } = setUp();
    expect(upgrade({ "x-raftkv-member": "n1" }).text).to.equal("page");
    expect(upgrade({ "x-raftkv-member": "n2" }).text).to.equal("relayed");
  });

  it("refuses a client if the node is full at its upgrade or at its hello (C7)", async () => {
    const { address, listener, upgrade } = setUp();
    const [inTime, tooLate] = [upgrade(), upgrade()];
    await greet(inTime);
    address.hasCapacity = false;
    await greet(tooLate);
    expect(listener.connections).to.equal(1);
    expect(upgrade().text).to.match(FULL);
  });
});

describe("NativeListener.relayed (C13)", () => {
  it("demands a certificate only if the node's own address does", () => {
    expect(setUp().relayed().text).to.match(ACCEPTED);
    const { relayed } = setUp({ wantsCertificates: true });
    expect(relayed({ isCertified: true }).text).to.match(ACCEPTED);
    expect(relayed({ isCertified: false }).text).to.match(FORBIDDEN);
  });

  it("serves a page for an upgrade without a WebSocket key", () => {
    expect(setUp().relayed({ headers: { "sec-websocket-key": "" } }).text).to.equal("page");
  });

  it("refuses a client if the node is full (C7)", () => {
    const { address, relayed } = setUp();
    address.hasCapacity = false;
    expect(relayed().text).to.match(FULL);
  });
});
