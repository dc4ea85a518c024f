import { EventEmitter } from "node:events";
import {
  CLOSE_PROTOCOL_ERROR,
  CLOSE_REFUSED,
  CLOSE_TRY_LATER,
  DEFAULT_LIMITS,
  VERSION_OF_WARNINGS,
  encodeHello,
  encodeLeaderNotice,
} from "@raftkv/protocol";
import { expect } from "chai";
import { ClientConnection } from "../../dist/native/connection.js";

// `ClientConnection` is the node's side of a client's WebSocket. `greet` sends the client's hello, with its newest
// protocol version. Among the recorded actions, "schedule" is a request to write the replies at the end of the turn.

const sockets: EventEmitter[] = [];
const ignore = () => {};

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
  const host = {
    address: { kept: INERT, lines: INERT, sent: ignore, limits: { handshakeMs: 60_000, unreadBytes: 100 } },
    dispatcher: { limits: DEFAULT_LIMITS, identity, disconnected: ignore },
    scheduler: INERT,
    traffic: INERT,
    ledger: INERT,
    onGreeted: () => true,
    onReplies: note("schedule"),
  };
  const connection = new ClientConnection(
    webSocket as never,
    { on: ignore, write: note("write"), bytesRead: 0 } as never,
    { address: "127.0.0.1", port: 1, commonName: null } as never,
    host as never,
  );
  sockets.push(webSocket);
  const take = () => acts.splice(0);
  const greet = (versionMax: number = VERSION_OF_WARNINGS, clusterId = "own") => {
    webSocket.emit(
      "message",
      encodeHello({ versionMin: 1, versionMax, clusterId, clientName: "test" }),
      true,
    );
    return take();
  };
  return { connection, greet, host, take, webSocket };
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

  it("sends no warning to an older client", () => {
    const { connection, greet, take } = accepted();
    expect(greet(VERSION_OF_WARNINGS - 1)).to.deep.equal(["write"]);
    connection.warn("CODE", "text");
    expect(take()).to.deep.equal([]);
  });

  it("refuses a client of another cluster, and one for which it has no room", () => {
    expect(accepted().greet(VERSION_OF_WARNINGS, "other")).to.deep.equal(["write", `close ${CLOSE_REFUSED}`]);
    const { greet, host } = accepted();
    host.onGreeted = () => false;
    expect(greet()).to.deep.equal([`close ${CLOSE_TRY_LATER}`]);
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
});
