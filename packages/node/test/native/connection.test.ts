import { EventEmitter } from "node:events";
import { standIn } from "@raftkv/kit";
import {
  CLOSE_PROTOCOL_ERROR,
  DEFAULT_LIMITS,
  WireEvent,
  PROTOCOL_VERSION_MAX,
  encodeHello,
  encodeLeaderNotice,
  encodeRequests,
  getRequest,
  putRequest,
} from "@raftkv/protocol";
import { expect } from "chai";
import { Scheduler } from "../../dist/scheduling/scheduler.js";
import { WebSocket } from "ws";
import { Login } from "../../dist/auth/login.js";
import { ClientConnection } from "../../dist/native/connection.js";

// `ClientConnection` is the node's side of a client's WebSocket. `greet` sends the client's hello, with its newest
// protocol version. Among the recorded actions, "schedule" is a request to write the replies at the end of the turn.

const sockets: EventEmitter[] = [];
const ignore = () => {};
const KEY = Buffer.from("k");
const VALUE = Buffer.alloc(1_000, "v");
const ENTRY = { key: KEY, value: VALUE, createRevision: 1, modRevision: 1, version: 1, lease: 0 };

/** A collaborator whose methods all do nothing. */
const INERT: object = new Proxy({}, { get: () => () => INERT });

/** Returns a new connection. `take` returns what it has done to its socket since the last call. */
function accepted() {
  const acts: string[] = [];
  const note = (act: string) => () => acts.push(act);
  const webSocket = Object.assign(new EventEmitter(), {
    readyState: 1,
    bufferedAmount: 0,
    pause: note("pause"),
    resume: ignore,
    ping: note("ping"),
    pong: note("pong"),
    terminate: note("terminate"),
    close: (code: number) => acts.push(`close ${code}`),
  });
  const identity = () => ({
    clusterId: "own",
    nodeName: "n1",
    leader: null,
    limits: DEFAULT_LIMITS,
    members: [],
  });
  // The account holds the client's memory.
  const account = { whyNoRoom: (): string | null => null, take: ignore, give: ignore };
  const scheduler = new Scheduler({ requests: 1, bytes: 1 });
  const host = {
    address: {
      kept: { account: () => account },
      lines: INERT,
      sent: ignore,
      received: ignore,
      limits: { handshakeMs: 60_000, unreadBytes: 100 },
    },
    dispatcher: {
      limits: DEFAULT_LIMITS,
      identity,
      serve: ({ requestId }: { requestId: number }) => acts.push(`serve ${requestId}`),
      disconnected: ignore,
    },
    scheduler,
    traffic: INERT,
    ledger: INERT,
    holders: { seatOf: () => ({ claim: () => null }), rateOf: () => null },
    onGreeted: () => true,
    onReplies: note("schedule"),
  };
  const written: Buffer[] = [];
  const write = (bytes: Buffer) => {
    written.push(bytes);
    acts.push("write");
  };
  const socket = Object.assign(new EventEmitter(), { write, bytesRead: 0 });
  const connection = new ClientConnection(
    webSocket as never,
    socket as never,
    { address: "127.0.0.1", port: 1, commonName: null, isMember: false, isCertified: false },
    standIn(host),
  );
  sockets.push(webSocket);
  const take = () => acts.splice(0);
  const receive = (frame: Uint8Array) => {
    webSocket.emit("message", frame, true);
    return take();
  };
  const greet = (versionMax: number = PROTOCOL_VERSION_MAX, clusterId = "own") =>
    receive(encodeHello({ versionMin: 1, versionMax, clusterId, clientName: "test" }));
  return { account, connection, greet, host, receive, socket, take, webSocket, written };
}

describe("ClientConnection", () => {
  afterEach(() => sockets.splice(0).forEach((socket) => socket.emit("close")));

  it("sends notices only between the hello and the close", () => {
    const { connection, greet, take, webSocket } = accepted();
    const notify = () => {
      connection.reportLeader(null);
      connection.reportMembers(encodeLeaderNotice(null));
      connection.warn("CODE", "text");
      return take().length;
    };
    expect(notify()).to.equal(0);
    greet();
    expect(notify()).to.equal(3);
    webSocket.emit("close");
    expect(notify()).to.equal(0);
  });

  it("does not blame the client for an error of the node", () => {
    const { greet, host } = accepted();
    host.onGreeted = () => {
      throw new Error("bug");
    };
    expect(greet).to.throw("bug");
  });

  it("closes once after a text frame, and then neither sends nor reads", () => {
    const { connection, take, webSocket } = accepted();
    webSocket.emit("message", "text", false);
    webSocket.emit("error", new Error("late"));
    connection.drop("late");
    connection.send(encodeLeaderNotice(null));
    connection.tell(1, [], false);
    connection.refused(1, { code: "OVERLOADED", message: "late" });
    // A closed connection reacts to each of these by pausing the socket.
    for (const event of ["message", "ping", "pong"]) webSocket.emit(event, Buffer.alloc(0), true);
    expect(take()).to.deep.equal([`close ${CLOSE_PROTOCOL_ERROR}`, "pause", "pause", "pause"]);
  });

  it("writes once per turn, and drops a client with too many unread bytes", () => {
    const { connection, take, webSocket } = accepted();
    const turn = (unread: number) => {
      webSocket.bufferedAmount = unread;
      connection.send(encodeLeaderNotice(null));
      connection.send(encodeLeaderNotice(null));
      connection.turnEnded();
      return take();
    };
    expect(turn(100)).to.deep.equal(["schedule", "write"]);
    expect(turn(101)).to.deep.equal(["schedule", "write", "terminate"]);
  });

  it("drops a silent client, but not before its hello or while it is paused", () => {
    const { connection, greet, take } = accepted();
    // Runs the periodic check with a silence limit of 100 ms. `hold` pauses and resumes reading.
    const lookAt = (ms: number) => {
      connection.look(ms, false, 100);
      return take();
    };
    expect(lookAt(1e9)).to.deep.equal([]);
    greet();
    connection.hold(true);
    // A paused connection cannot read pings, so it sends a pong unasked to show that the node is alive.
    expect(lookAt(1e9)).to.deep.equal(["pause", "pong"]);
    connection.hold(false);
    expect(lookAt(2e9)).to.deep.equal(["terminate"]);
  });

  it("needs no check until its ping is due, unless it has traffic, a pause or a part of a frame (C7)", () => {
    const { connection, greet, socket } = accepted();
    greet();
    const look = () => connection.look(1_000, true, 400);
    for (const stir of [
      () => socket.emit("data", Buffer.of(0)),
      () => connection.reportLeader(null),
      () => connection.hold(false),
      () => connection.send(encodeLeaderNotice(null)),
    ]) {
      look();
      expect(connection.quietUntilMs).to.equal(1_200);
      stir();
      expect(connection.quietUntilMs).to.equal(0);
    }
    look();
    connection.flush();
    socket.bytesRead += 1;
    look();
    expect(connection.quietUntilMs).to.equal(0);
  });

  it("takes the login from a valid ticket in the hello", () => {
    const { connection, host, receive } = accepted();
    const login = new Login("127.0.0.1", 5);
    Object.assign(host.dispatcher, { authority: { ofTicketAtOnce: () => login } });
    const versionMax = PROTOCOL_VERSION_MAX;
    receive(encodeHello({ versionMin: 1, versionMax, clusterId: null, clientName: "test", ticket: "valid" }));
    expect(connection.login).to.equal(login);
  });

  it("refuses a read in a large frame if the client has no memory left for a copy of it (C7)", () => {
    const { account, greet, receive } = accepted();
    greet();
    account.whyNoRoom = () => "full";
    const get = getRequest(1, 0, KEY, true);
    const largePut = putRequest(2, 0, KEY, Buffer.alloc(128 * 1024));
    expect(receive(encodeRequests([get]))).to.deep.equal(["serve 1"]);
    expect(receive(encodeRequests([get, largePut]))).to.deep.equal(["schedule", "serve 2"]);
  });

  it("stops reading while requests are queued, and does not blame the client for the unread bytes", () => {
    const { connection, greet, receive, socket } = accepted();
    greet();
    socket.bytesRead += 10;
    expect(connection.partialBytes).to.equal(10);
    while (connection.admission.tryStart(0, 0));
    expect(receive(encodeRequests([getRequest(1, 0, KEY, true)]))).to.deep.equal(["pause"]);
    socket.bytesRead += 10;
    expect(connection.partialBytes).to.equal(0);
  });

  it("answers a ping at the end of the turn", () => {
    const { connection, take, webSocket } = accepted();
    webSocket.emit("ping", Buffer.alloc(0));
    connection.turnEnded();
    expect(take()).to.deep.equal(["schedule", "pong"]);
  });

  it("counts the previous value in a put's reply among the unsent bytes", () => {
    const { connection } = accepted();
    connection.applied(1, { kind: "put", revision: 2, previous: ENTRY });
    expect(connection.unsentBytes).to.be.at.least(VALUE.length);
  });

  it("sends one copy of an event for two watches", () => {
    const { connection, greet, written } = accepted();
    greet();
    const event = new WireEvent({ kind: "put", ...ENTRY, previous: null });
    for (const watchId of [1, 2]) connection.tell(watchId, [event], false);
    connection.turnEnded();
    expect(Buffer.concat(written).toString("latin1").split(VALUE.toString()).length - 1).to.equal(1);
  });

  it("writes no frame once the WebSocket has begun to close", () => {
    const { connection, greet, take, webSocket } = accepted();
    greet();
    webSocket.readyState = WebSocket.CLOSING;
    connection.reportLeader(null);
    expect(take()).to.deep.equal([]);
  });
});
