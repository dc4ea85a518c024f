import { Socket } from "node:net";
import { standIn, stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { ANONYMOUS } from "../../../dist/auth/login.js";
import { NOT_ROOT, NO_LOGIN } from "../../../dist/auth/refusals.js";
import { KvRoutes } from "../../../dist/http/kv/kv-routes.js";
import { FakeResponse } from "../fake-response.js";
import { requestWith } from "../../support/plain-parts.js";

// `KvRoutes` serves `/kv/KEY` by passing reads and writes to the node's service. The fake service collects them in
// `reads` and `writes`, and the test answers them.

const INFLIGHT_MAX = 2;
const FOUND = { status: 200, headers: {}, body: Buffer.from("value") };
const NO_LEADER = { code: "UNAVAILABLE", message: "no leader confirmed the read", lacksLeader: true };

const newSocket = () => Object.assign(new Socket(), { destroyed: false });

function setUp() {
  const reads: { send(reply: object): void; refused(refusal: object): void }[] = [];
  const writes: { done(result: object): void }[] = [];
  const connection = {
    query: (read: never) => reads.push(read),
    write: (_command: unknown, _deadlineMs: number, outcome: never) => writes.push(outcome),
  };
  const service = {
    options: { maxInflightRequests: INFLIGHT_MAX, requestTimeoutMs: 1_000 },
    limits: { keyBytes: 100 },
    leader: {},
    bodies: { readBytes: (): object => Buffer.from("value") },
    connect: () => ({ as: () => connection, close() {} }),
  };
  const authority = {
    users: () => ({}),
    ofSocket: () => ANONYMOUS,
    authorize: () => null,
    refusalOf: () => null,
  };
  const account = { whyNoRoom: (): string | null => null, take() {}, give() {} };
  const counted = { sentBytes: 0 };
  const address = {
    handler: { serveOwnHttp: () => false, serveHttp: () => false },
    entered: new Map<object, object>(),
    monitored: new Set<object>(),
    kept: { account: () => account },
    sent: (bytes: number): void => void (counted.sentBytes += bytes),
  };
  const routes = new KvRoutes(standIn(service), standIn(authority), standIn(address));

  /** Makes a request, on a new connection by default, and returns its response once nothing more happens. */
  async function call(method: string, { socket = newSocket(), httpVersionMajor = 1, headers = {} } = {}) {
    const response = new FakeResponse(socket);
    routes.call(requestWith({ method, url: "/kv/key", headers, httpVersionMajor }, socket), response);
    await nextTurn();
    return response;
  }
  async function answerRead(position: number, reply: object = FOUND) {
    reads[position]?.send({ reply, revision: 1 });
    await nextTurn();
  }
  return { account, address, counted, answerRead, authority, call, reads, routes, service, writes };
}

describe("KvRoutes", () => {
  const { pass } = stoppedClock();

  it("sends a value with its length, and a 304 with neither", async () => {
    const { answerRead, call } = setUp();
    const [changed, unchanged] = [await call("GET"), await call("GET")];
    await answerRead(0);
    await answerRead(1, { ...FOUND, status: 304 });
    expect(changed).to.include({ status: 200, text: "value" });
    expect(changed.headers).to.include({ "content-length": FOUND.body.length });
    expect(unchanged).to.include({ status: 304, text: "" });
    expect(unchanged.headers).not.to.have.property("content-length");
  });

  it("serves the pipelined requests of HTTP/1.1 one after the other", async () => {
    const { answerRead, call, reads } = setUp();
    const socket = newSocket();
    await call("GET", { socket });
    await call("GET", { socket });
    expect(reads).to.have.length(1);
    await answerRead(0);
    expect(reads).to.have.length(2);
  });

  it("serves the requests of HTTP/2 at once, up to the connection's limit (C7)", async () => {
    const { call, reads } = setUp();
    const http2 = { socket: newSocket(), httpVersionMajor: 2 };
    for (let count = 0; count < INFLIGHT_MAX; count += 1) await call("GET", http2);
    expect((await call("GET", http2)).text).to.include("OVERLOADED");
    expect(reads).to.have.length(INFLIGHT_MAX);
  });

  it("monitors an HTTP/1.1 connection until it closes, and leaves HTTP/2 to its own server", async () => {
    const { address, call } = setUp();
    const [http1, http2] = [newSocket(), newSocket()];
    address.entered.set(http1, {}).set(http2, {});
    await call("GET", { socket: http1 });
    await call("GET", { socket: http2, httpVersionMajor: 2 });
    expect(address.monitored.size).to.equal(1);
    http1.emit("close");
    expect(address.monitored.size).to.equal(0);
  });

  it("keeps nothing for a connection that has already closed", async () => {
    const { address, call, routes } = setUp();
    await call("GET", { socket: Object.assign(newSocket(), { destroyed: true }) });
    expect(address.monitored.size).to.equal(0);
    expect(routes.isAnswering).to.equal(false);
  });

  it("is answering as long as any client awaits a reply", async () => {
    const { answerRead, call, routes } = setUp();
    await call("GET");
    await call("GET");
    await answerRead(0);
    expect(routes.isAnswering).to.equal(true);
    await answerRead(1);
    expect(routes.isAnswering).to.equal(false);
  });

  it("closes a connection after its reply only when the node is going away", async () => {
    const { answerRead, call, routes } = setUp();
    const socket = newSocket();
    const earlier = await call("GET", { socket });
    await answerRead(0);
    const later = await call("GET", { socket });
    routes.goAway();
    await answerRead(1);
    expect(earlier.headers).not.to.have.property("connection");
    expect(later.headers).to.include({ connection: "close" });
  });

  it("counts no bytes as sent to a client that has left", async () => {
    const { answerRead, call, counted } = setUp();
    (await call("GET")).destroy();
    await answerRead(0);
    expect(counted.sentBytes).to.equal(0);
  });

  it("refuses a web page (C16), and a client without a login", async () => {
    const { authority, call, reads } = setUp();
    expect((await call("GET", { headers: { origin: "https://other.test" } })).status).to.equal(403);
    Object.assign(authority, { refusalOf: () => NO_LOGIN });
    expect((await call("GET")).status).to.equal(401);
    expect(reads).to.have.length(0);
  });

  it("leaves a request to the embedding program's own serveHttp", async () => {
    const { address, call, reads } = setUp();
    address.handler.serveOwnHttp = () => true;
    await call("GET");
    expect(reads).to.have.length(0);
  });

  it("leaves only root's GET to the program's other pages", async () => {
    const { address, authority, call, reads, writes } = setUp();
    address.handler.serveHttp = () => true;
    await call("GET");
    expect(reads).to.have.length(0);
    await call("PUT");
    expect(writes).to.have.length(1);
    // This user may read keys, but is not root.
    const authorize = (_login: unknown, need: string) => (need === "root" ? NOT_ROOT : null);
    Object.assign(authority, { authorize });
    await call("GET");
    expect(reads).to.have.length(1);
  });

  it("retries a read during an election, unless its client has left (E4)", async () => {
    const { call, reads } = setUp();
    const response = await call("GET");
    reads[0]?.refused(NO_LEADER);
    pass(100);
    expect(reads).to.have.length(2);
    response.destroy();
    reads[1]?.refused(NO_LEADER);
    pass(100);
    expect(reads).to.have.length(2);
  });

  it("reports a read or a write that is refused", async () => {
    const { call, reads, writes } = setUp();
    const [get, put] = [await call("GET"), await call("PUT")];
    reads[0]?.refused(NOT_ROOT);
    writes[0]?.done({ kind: "refused", code: "UNAUTHENTICATED", facts: {} });
    await nextTurn();
    expect([get.status, put.status]).to.deep.equal([403, 401]);
  });

  it("writes no value that is too large, or for which the client has no memory left", async () => {
    const { account, call, service, writes } = setUp();
    account.whyNoRoom = () => "full";
    expect((await call("PUT")).text).to.include("OVERLOADED");
    service.bodies.readBytes = () => ({ code: "TOO_LARGE", message: "too large" });
    expect((await call("PUT")).status).to.equal(413);
    expect(writes).to.have.length(0);
  });
});
