import { Socket } from "node:net";
import { createServer } from "node:http";
import { EventEmitter } from "node:events";
import { standIn, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { ConnectionGate } from "../../dist/net/connection-gate.js";

// `ConnectionGate` limits HTTP requests, and connections that are "waiting": neither admitted as a client nor being
// served. `look(nowMs)` is its periodic check.

const UNREAD_MS = 100;
const NO_STATUS = 0;

class FakeSocket extends EventEmitter {
  destroyed = false;
  writable = true;
  writableLength = 0;

  /** The HTTP status that was written. */
  status = NO_STATUS;

  write(data: string | Buffer): void {
    this.status = Number(data.toString().split(" ")[1]);
  }

  end(data: string | Buffer): void {
    this.write(data);
    this.writable = false;
  }

  destroy(): void {
    this.destroyed = true;
    this.emit("close");
  }
}

/**
 * Returns a gate with room for two waiting connections and one "page", which is a request for one of the node's own
 * HTTP endpoints. A request for "/call" is a "call", which belongs to a protocol.
 */
function setUp(options: object = {}, { speaksHttp2 = false } = {}) {
  // The server never listens, and lacks its parser, so the tests emit its events.
  const server = createServer().removeAllListeners();
  const served: string[] = [];
  const serve = ({ url }: { url?: string | undefined }) => served.push(String(url));
  const gate = new ConnectionGate({
    who: "clients",
    handshakeMs: 60_000,
    wantsCertificates: false,
    waitingMax: 2,
    requestsMax: 1,
    unreadMs: UNREAD_MS,
    lines: { warn() {} },
    onTurnedAway() {},
    onRequest: serve,
    onUpgrade: serve,
    ...options,
  });
  const entrance = {
    admit: () => true,
    admitHttp2: () => true,
    mayWantPages: () => false,
    handler: {
      speaksHttp2,
      connect: (_socket: unknown, _head: unknown, _host: unknown, refusal: string | null) =>
        served.push(refusal ?? "HTTP/2"),
      isCall: ({ url }: { url: string }) => url === "/call",
      call: serve,
    },
  };
  gate.guard(server, standIn(entrance));
  const connect = () => {
    const socket = new FakeSocket();
    server.emit("connection", socket);
    return socket;
  };
  /** Delivers a request. It stays unanswered until the test emits "close" on the returned response. */
  const request = (socket: FakeSocket, url: string, fields: object = {}) => {
    const response = Object.assign(new EventEmitter(), {
      end() {},
      writeHead(status: number) {
        socket.status = status;
        return this;
      },
    });
    server.emit("request", { socket, url, headers: {}, rawHeaders: [], ...fields }, response);
    return response;
  };
  return { connect, entrance, gate, request, served, server };
}

describe("ConnectionGate", () => {
  stoppedClock();

  it("evicts the oldest waiting connection, and tells it why only if it is a writable client (C7)", () => {
    for (const { who, writable, status } of [
      { who: "clients", writable: true, status: 503 },
      { who: "clients", writable: false, status: NO_STATUS },
      { who: "members", writable: true, status: NO_STATUS },
    ]) {
      const { connect } = setUp({ who });
      const oldest = Object.assign(connect(), { writable });
      connect();
      expect(oldest.destroyed).to.equal(false);
      connect();
      expect(oldest).to.include({ destroyed: true, status });
    }
  });

  it("sends no HTTP to an upgraded connection that it evicts", () => {
    const { gate } = setUp({ waitingMax: 0 });
    const write = () => expect.fail("HTTP is sent");
    const socket = Object.assign(new Socket(), { write, end: write });
    gate.adopt(socket);
    expect(socket.destroyed).to.equal(true);
  });

  it("limits pages except liveness probes, and frees the places of a closed connection", () => {
    const { connect, request, served } = setUp();
    const socket = connect();
    // The first request takes the only place. The probes /livez and /health are served beyond the limit.
    for (const url of ["/health", "/refused", "/livez", "/health"]) request(socket, url);
    expect(socket.status).to.equal(503);
    socket.destroy();
    request(connect(), "/ready");
    expect(served).to.deep.equal(["/health", "/livez", "/health", "/ready"]);
  });

  it("counts a connection as waiting again after its last page", () => {
    const { connect, gate, request } = setUp();
    const socket = connect();
    const [first, second] = [request(socket, "/health"), request(socket, "/health")];
    first.emit("close");
    expect(gate.waiting).to.equal(0);
    second.emit("close");
    expect(gate.waiting).to.equal(1);
  });

  it("cuts a connection at its 17th unanswered request", () => {
    const { connect, request, served } = setUp();
    const socket = connect();
    request(socket, "/call").emit("close");
    for (let i = 0; i < 17; i += 1) request(socket, "/call");
    expect([served.length, socket.destroyed]).to.deep.equal([1 + 16, true]);
  });

  it("refuses a call with 1,000 headers, or beyond the client limit", () => {
    for (const { headers, hasCapacity, status } of [
      { headers: 999, hasCapacity: true, status: NO_STATUS },
      { headers: 1_000, hasCapacity: true, status: 431 },
      { headers: 0, hasCapacity: false, status: 503 },
    ]) {
      const { connect, entrance, request } = setUp();
      entrance.admit = () => hasCapacity;
      const socket = connect();
      // `rawHeaders` has a name and a value for each header.
      request(socket, "/call", { rawHeaders: { length: 2 * headers } });
      expect(socket.status).to.equal(status);
    }
  });

  it("cuts a connection whose response has been unread for the whole limit", () => {
    const { connect, gate, request } = setUp();
    const socket = connect();
    request(socket, "/health");
    gate.look(500);
    socket.writableLength = 1;
    gate.look(500 + UNREAD_MS - 1);
    expect(socket.destroyed).to.equal(false);
    gate.look(500 + UNREAD_MS);
    expect(socket.destroyed).to.equal(true);
  });

  it("upgrades only a live connection without a body or an origin", () => {
    function upgrade({ headers = {}, destroyed = false }) {
      const { connect, served, server } = setUp();
      const socket = Object.assign(connect(), { destroyed });
      server.emit("upgrade", { socket, headers }, socket);
      return { upgrades: served.length, status: socket.status };
    }
    expect(upgrade({})).to.deep.equal({ upgrades: 1, status: NO_STATUS });
    expect(upgrade({ destroyed: true })).to.deep.equal({ upgrades: 0, status: NO_STATUS });
    expect(upgrade({ headers: { origin: "null" } })).to.deep.equal({ upgrades: 0, status: 403 });
    expect(upgrade({ headers: { "content-length": "1" } })).to.deep.equal({ upgrades: 0, status: 400 });
  });

  it("answers a client's error, unless the answer could be taken for that of a complete call (C1)", () => {
    for (const { code, call, status, destroyed } of [
      { code: "ERR_HTTP_REQUEST_TIMEOUT", call: "none", status: 408, destroyed: false },
      { code: "ERR_HTTP_REQUEST_TIMEOUT", call: "arriving", status: NO_STATUS, destroyed: false },
      { code: "ECONNRESET", call: "none", status: NO_STATUS, destroyed: true },
      { code: "HPE_INVALID_EOF_STATE", call: "none", status: 400, destroyed: false },
      { code: "HPE_INVALID_EOF_STATE", call: "arriving", status: NO_STATUS, destroyed: true },
      { code: "HPE_HEADER_OVERFLOW", call: "arriving", status: 431, destroyed: false },
      { code: "HPE_HEADER_OVERFLOW", call: "complete", status: NO_STATUS, destroyed: true },
    ]) {
      const { connect, request, server } = setUp();
      const socket = connect();
      if (call !== "none") request(socket, "/call", { complete: call === "complete" });
      server.emit("clientError", Object.assign(new Error(code), { code }), socket);
      expect(socket, `${code}, ${call}`).to.include({ status, destroyed });
    }
  });

  it("refuses a request without a certificate if certificates are wanted", () => {
    const { connect, request, served } = setUp({ wantsCertificates: true });
    const socket = connect();
    request(socket, "/health");
    expect(socket.status).to.equal(403);
    expect(served).to.deep.equal([]);
  });

  it("spares a connection that reads its response slowly", () => {
    const { connect, gate, request } = setUp();
    const socket = Object.assign(connect(), { bytesWritten: 10, writableLength: 10 });
    request(socket, "/health");
    gate.look(0);
    socket.writableLength -= 1;
    gate.look(UNREAD_MS);
    expect(socket.destroyed).to.equal(false);
  });

  it("does not count a connection as waiting if it has died before its page was answered", () => {
    const { connect, gate, request } = setUp();
    const [closed, closing] = [connect(), connect()];
    const responses = [request(closed, "/health"), request(closing, "/health")];
    closed.destroy();
    // A destroyed socket emits "close" only later.
    closing.destroyed = true;
    for (const response of responses) response.emit("close");
    expect(gate.waiting).to.equal(0);
  });

  it("lets a TLS socket wait in place of its own TCP socket, and no other", () => {
    const { connect, gate, server } = setUp();
    const other = Object.assign(connect(), { remotePort: 1 });
    const below = Object.assign(connect(), { remotePort: 2 });
    server.emit("secureConnection", Object.assign(new FakeSocket(), { remotePort: 2 }));
    expect(gate.waiting).to.equal(2);
    gate.close();
    expect([other.destroyed, below.destroyed]).to.deep.equal([true, false]);
  });

  it("sends no 503 to an evicted connection that could take it for the answer to a call (C1)", () => {
    const { connect, request } = setUp();
    const socket = connect();
    const page = request(socket, "/health");
    request(socket, "/call", { complete: true });
    // The answered page makes the connection wait again, and two newer ones evict it.
    page.emit("close");
    connect();
    connect();
    expect(socket).to.include({ destroyed: true, status: NO_STATUS });
  });

  it("sends no HTTP after a failed TLS handshake, or to a socket that takes no more", () => {
    for (const { code, writable } of [
      { code: "ERR_SSL_HTTP_REQUEST", writable: true },
      { code: "HPE_INVALID_METHOD", writable: false },
    ]) {
      const { connect, server } = setUp();
      const socket = Object.assign(connect(), { writable });
      server.emit("clientError", Object.assign(new Error(code), { code }), socket);
      expect(socket, code).to.include({ destroyed: true, status: NO_STATUS });
    }
  });
});

describe("ConnectionGate with a client of HTTP/2", () => {
  const { pass } = stoppedClock();
  const HANDSHAKE_MS = 100;

  function setUpHttp2({ wantsCertificates = false, speaksHttp2 = true } = {}) {
    const parts = setUp({ handshakeMs: HANDSHAKE_MS, wantsCertificates }, { speaksHttp2 });
    const connectHttp2 = () => {
      const socket = parts.connect();
      socket.emit("data", Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"));
      return socket;
    };
    return { ...parts, connectHttp2 };
  }

  it("admits it for good, even after it has asked for a page", () => {
    const { connectHttp2, gate, request, served } = setUpHttp2();
    request(connectHttp2(), "/health").emit("close");
    expect(served).to.deep.equal(["HTTP/2", "/health"]);
    expect(gate.waiting).to.equal(0);
  });

  it("does not admit it if no protocol speaks HTTP/2", () => {
    const { connectHttp2, served } = setUpHttp2({ speaksHttp2: false });
    connectHttp2();
    expect(served).to.deep.equal([]);
  });

  it("lets the protocol explain a missing certificate, but only for the time of a handshake", () => {
    const { connectHttp2, served } = setUpHttp2({ wantsCertificates: true });
    const socket = connectHttp2();
    expect(served[0]).to.contain("none was shown");
    expect(socket.destroyed).to.equal(false);
    pass(HANDSHAKE_MS);
    expect(socket.destroyed).to.equal(true);
  });

  it("at the client limit, hangs up on a gRPC client, and asks one that may want pages to reconnect", () => {
    const { connectHttp2, entrance, served } = setUpHttp2();
    entrance.admitHttp2 = () => false;
    expect(connectHttp2()).to.include({ destroyed: true });
    entrance.mayWantPages = () => true;
    expect(connectHttp2()).to.include({ destroyed: false, writable: false });
    expect(served).to.deep.equal([]);
  });
});
