import { Socket } from "node:net";
import { standIn, stoppedClock } from "@raftkv/kit";
import { CALENDAR_FORMAT } from "@raftkv/fsm";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { ANONYMOUS } from "../../dist/auth/login.js";
import { NOT_ROOT, NO_LOGIN } from "../../dist/auth/refusals.js";
import type { SaveWishes, TakePiece } from "../../dist/group/snapshot/save.js";
import { httpRoutes } from "../../dist/http/http-routes.js";
import { NodeCondition } from "../../dist/service/node-condition.js";
import { NUMERIC_SETTINGS } from "../../dist/settings/numeric/table.js";
import { SILENT } from "../support/silent-logger.js";
import { FakeResponse } from "./fake-response.js";
import { requestWith } from "../support/plain-parts.js";
import { combineHandlers } from "../../dist/net/protocol-handler.js";

// `httpRoutes` serves the node's own HTTP endpoints: probes, status, snapshots and administration.

/** Returns the routes of a healthy leader without users, and the parts that a test may change. */
function leader() {
  const time = {
    isSettled: true,
    isHeld: true,
    resume() {
      this.isHeld = false;
    },
  };
  const group = {
    leads: true,
    isCaughtUpLeader: true,
    hasData: true,
    leader: { name: "n1" },
    lag: null,
    members: { list: () => [] },
    time,
    history: { status: { keep: 1 }, measureBriefly() {} },
    overdue: { names: [] },
    checkpoint: () => 7,
    readByMajority: (read: { granted(): void; refused(): void }) => read.granted(),
  };
  const formation = {
    record: { name: "n1", members: [] },
    wait: { kind: "formed" },
    foreign: { all: [] },
    refusal: null,
    isVoter: true,
    members: [{ name: "n2" }],
    successorOf: () => null,
  };
  const authority = {
    enabled: false,
    users: () => ({ all: () => [] }),
    ofSocket: () => ANONYMOUS,
    authorize: () => null,
    refusalOf: () => null,
    forAnybody: (text: string) => text.replace("secret", "(a key)"),
  };
  const source = {
    formation,
    authority,
    holders: () => [],
    options: { snapshotIdleMs: 1_000 },
    failure: () => null,
    serving: () => ({ group, data: null }),
    space: () => ({}),
    certificateEnd: () => null,
    certificateKept: () => null,
    backup: { accept: () => true },
    service: () => ({ ledger: { list: () => [] } }),
  };
  const facts = { whyClone: () => null, isStopping: () => true, forAnybody: authority.forAnybody };
  const condition = new NodeCondition(Object.assign(Object.create(source), facts));
  const routes = httpRoutes(standIn(Object.assign(source, { condition })));
  const protocols = combineHandlers([]);

  /** Starts a request such as "GET /health", and returns its response, which may still be open. */
  const start = (line: string, { headers = {}, socket = new Socket() } = {}) => {
    const [method, url] = line.split(" ");
    const response = new FakeResponse(socket);
    routes(requestWith({ method, url, headers }, socket), response, protocols);
    return response;
  };
  const responseTo = async (line: string, headers = {}) => {
    const response = start(line, { headers });
    await response.whenClosed;
    return response;
  };
  /** Resolves with the status code and the body, as one text. */
  const ask = async (line: string, headers = {}) => {
    const { status, text } = await responseTo(line, headers);
    return `${status} ${text}`;
  };
  const expectAnswers = async (lines: string[], answer: RegExp): Promise<void> => {
    for (const line of lines) expect(await ask(line), line).to.match(answer);
  };
  return { ask, expectAnswers, responseTo, start, authority, formation, group, protocols, source, time };
}

describe("httpRoutes", () => {
  const ACCEPT = "POST /v1/admin/accept-backup";
  const RESUME = "POST /v1/admin/resume-expiry";
  const HISTORY = "GET /v1/admin/history";

  it("answers each route of a healthy leader, and refuses malformed requests", async () => {
    for (const [line, answer] of [
      ["GET /health", /^200.*"ok"}/],
      ["HEAD /ready", /^200/],
      ["GET /voting", /^200/],
      ["GET /v1/clients", /^200/],
      [ACCEPT, /^200/],
      [RESUME, /^200.*"expiryHeld":false/],
      [HISTORY, /^200.*"keep":1/],
      ["POST /v1/admin/checkpoint", /^200.*"index":7/],
      ["GET /v1/admin/checkpoint", /^405/],
      ["POST /health", /^405/],
      ["GET //node/health", /^404/],
      ["GET http://[", /^400/],
      ["GET /v1/status?revision=-1", /^400/],
      [`GET /v1/status?revision=${2 ** 53}`, /^400/],
      ["GET /v1/snapshot?resume=unknown&from=0", /^410/],
    ] as const)
      expect(await leader().ask(line), line).to.match(answer);
  });

  it("reports a failure on its probes and on the routes that need data", async () => {
    const { expectAnswers, source } = leader();
    Object.assign(source, { failure: () => new Error("broken") });
    await expectAnswers(
      ["GET /health", "GET /ready", "GET /voting", "GET /v1/snapshot", HISTORY],
      /^503.*broken/,
    );
  });

  it("reports that the node is alive while healing", async () => {
    const { expectAnswers, group } = leader();
    Object.assign(group, { healing: { isUnderWay: true, reason: "damage" } });
    await expectAnswers(["GET /health"], /^200.*healing.*"reason":"damage"/);
  });

  it("reports that the node is not ready while healing", async () => {
    const { expectAnswers, group } = leader();
    Object.assign(group, { healing: { isUnderWay: true, reason: "damage" } });
    await expectAnswers(["GET /ready", "GET /v1/snapshot", HISTORY], /^503.*"damage"/);
  });

  it("reports that the node receives a snapshot", async () => {
    const { expectAnswers, group } = leader();
    Object.assign(group, { data: { snapshots: { progress: "receiving" } } });
    await expectAnswers(["GET /ready"], /^503.*receiving/);
  });

  it("refuses a leader's tasks on a follower", async () => {
    const { expectAnswers, group } = leader();
    Object.assign(group, { leads: false });
    await expectAnswers([ACCEPT, RESUME], /^503/);
  });

  it("accepts no backup on a leader that has not caught up", async () => {
    const { expectAnswers, group } = leader();
    Object.assign(group, { isCaughtUpLeader: false });
    await expectAnswers([ACCEPT], /^503/);
  });

  it("reports that the node has no backup to accept", async () => {
    const { expectAnswers, source } = leader();
    Object.assign(source, { backup: { accept: () => false } });
    await expectAnswers([ACCEPT], /^503/);
  });

  it("refuses the routes that need data on a node without data", async () => {
    const { expectAnswers, group } = leader();
    Object.assign(group, { hasData: false, history: null });
    await expectAnswers([RESUME, HISTORY, "GET /v1/snapshot"], /^503/);
  });

  it("does not resume expiry while the time is unsettled", async () => {
    const { expectAnswers, time } = leader();
    Object.assign(time, { isSettled: false });
    await expectAnswers([RESUME], /^503/);
  });

  it("lists no clients while it cannot check logins", async () => {
    const { expectAnswers, authority } = leader();
    Object.assign(authority, { users: () => null });
    await expectAnswers(["GET /v1/clients"], /^503/);
  });

  it("refuses administration while the node does not serve", async () => {
    const { expectAnswers, source } = leader();
    Object.assign(source, { serving: () => null });
    await expectAnswers(["POST /v1/admin/checkpoint", ACCEPT, RESUME], /^503/);
  });

  it("blames empty nodes for an unconfirmed read only if there are some, and no leader", async () => {
    const { ask, formation, group } = leader();
    Object.assign(group, { leader: null });
    group.readByMajority = (read) => read.refused();
    expect(await ask("GET /ready")).to.match(/^503.*a read"/);
    Object.assign(formation, { successorOf: () => ({}) });
    expect(await ask("GET /ready")).to.include("empty nodes (n2)");
    Object.assign(group, { leader: "n3" });
    expect(await ask("GET /ready")).to.match(/^503.*a read"/);
  });

  it("lets a protocol replace a page, or add one", async () => {
    const { ask, protocols } = leader();
    const serve = (text: string) => (_request: unknown, response: FakeResponse) => {
      response.writeHead(200).end(text);
      return true;
    };
    Object.assign(protocols, { serveHttp: serve("added") });
    expect(await ask("GET /extra")).to.equal("200 added");
    Object.assign(protocols, { serveOwnHttp: serve("replaced") });
    expect(await ask("GET /health")).to.equal("200 replaced");
  });

  it("refuses administration to a web page (C16)", async () => {
    expect(await leader().ask(RESUME, { origin: "https://other.test" })).to.match(/^403.*FOREIGN_ORIGIN/);
  });

  it("refuses administration to all but root, and asks for a password only if a login is missing", async () => {
    const { authority, responseTo, time } = leader();
    Object.assign(authority, { enabled: true, refusalOf: () => NO_LOGIN });
    const anonymous = await responseTo(RESUME);
    expect(anonymous.status).to.equal(401);
    expect(anonymous.headers).to.have.property("www-authenticate");

    Object.assign(authority, { refusalOf: () => NOT_ROOT });
    const ordinaryUser = await responseTo(RESUME);
    expect(ordinaryUser.status).to.equal(403);
    expect(ordinaryUser.headers).not.to.have.property("www-authenticate");
    expect(time.isHeld).to.equal(true);
  });

  it("hides the keys that a report of damage names (A3)", async () => {
    const { expectAnswers, group, source } = leader();
    const reports = ["GET /health", "GET /ready", "GET /v1/status"];
    Object.assign(group, { healing: { isUnderWay: true, reason: "secret is damaged" } });
    await expectAnswers(reports, /"\(a key\) is damaged"/);
    Object.assign(source, { failure: () => new Error("secret differs") });
    await expectAnswers(reports, /"\(a key\) differs"/);
  });

  it("fails the liveness probe once the cluster has refused the node", async () => {
    const { expectAnswers, formation } = leader();
    Object.assign(formation, { refusal: { code: "REMOVED", message: "it was removed", isWaiting: false } });
    await expectAnswers(["GET /health"], /^503.*"refused".*it was removed/);
  });

  it("reports that the node is starting, rather than that it has no vote yet", async () => {
    const { expectAnswers, formation, source } = leader();
    Object.assign(source, { serving: () => null });
    formation.isVoter = false;
    await expectAnswers(["GET /ready", "GET /voting"], /^503.*is starting/);
  });

  it("ends a response that fails after its headers were sent", async () => {
    const { responseTo, source } = leader();
    Object.assign(source, { metrics: () => ({ metrics: () => Promise.reject(new Error("broken")) }) });
    expect(await responseTo("GET /metrics")).to.include({ writableEnded: true, text: "" });
  });
});

describe("httpRoutes, for /v1/status", () => {
  /** `hashed` lists what the store was asked to hash. */
  function setUp() {
    const node = leader();
    const hashed: string[] = [];
    const store = {
      hashState() {
        hashed.push("the state");
        return { contents: "whole" };
      },
      hash(revision: number) {
        hashed.push(`revision ${revision}`);
        return { hash: "past" };
      },
    };
    Object.assign(node.source, { serving: () => ({ group: node.group, store, data: null }) });
    return { ...node, hashed };
  }

  it("hashes the store only on request, at a revision if one is named", async () => {
    const { ask, hashed } = setUp();
    expect(await ask("GET /v1/status")).to.match(/^200.*"name":"n1".*"hash":null/);
    expect(await ask("GET /v1/status?hash=true")).to.match(/^200.*"hash":"whole"/);
    expect(await ask("GET /v1/status?hash=true&revision=4")).to.match(/^200.*"hash":"past"/);
    expect(hashed).to.deep.equal(["the state", "revision 4"]);
  });

  it("hashes nothing for a client that has left", async () => {
    const { hashed, start } = setUp();
    const socket = Object.assign(new Socket(), { destroyed: true });
    await start("GET /v1/status?hash=true", { socket }).whenClosed;
    expect(hashed).to.deep.equal([]);
  });
});

describe("httpRoutes, for a change of the history limit", () => {
  const UNSET = "POST /v1/admin/history?keep=unset";

  function setUp() {
    const node = leader();
    const written: unknown[] = [];
    const write = (command: unknown, _deadlineMs: number, outcome: { done(result: object): void }) => {
      written.push(command);
      outcome.done({});
    };
    const service = {
      logger: SILENT,
      data: () => ({ machine: { settings: { logFormat: CALENDAR_FORMAT } } }),
      connect: () => ({ as: () => ({ write }), close() {} }),
    };
    Object.assign(node.source, { service: () => service });
    return { ...node, written };
  }

  it("writes a valid limit, and refuses an invalid one", async () => {
    const { ask, written } = setUp();
    expect(await ask(UNSET)).to.match(/^200/);
    expect(await ask("POST /v1/admin/history?keep=soon")).to.match(/^400/);
    expect(written).to.deep.equal([{ kind: "historyLimit", keepMs: null }]);
  });

  it("writes nothing on a node that is not ready, or that holds no data", async () => {
    const healing = { healing: { isUnderWay: true, reason: "damage" } };
    const withoutData = { history: { status: null, measureBriefly() {} } };
    for (const state of [healing, withoutData]) {
      const { ask, group, written } = setUp();
      Object.assign(group, state);
      expect(await ask(UNSET)).to.match(/^503/);
      expect(written).to.deep.equal([]);
    }
  });

  it("writes nothing if the ticket is revoked while the request waits (A2)", async () => {
    const { ask, authority, group, written } = setUp();
    Object.assign(authority, {
      enabled: true,
      ofTicket: () => ANONYMOUS,
      isAhead: () => false,
      audit: { refused() {} },
    });
    group.readByMajority = (read) => {
      Object.assign(authority, { ofTicket: () => null });
      read.granted();
    };
    expect(await ask(UNSET, { authorization: "Bearer ticket" })).to.match(/^401/);
    expect(written).to.deep.equal([]);
  });
});

describe("httpRoutes, for /v1/snapshot", () => {
  stoppedClock();
  const SNAPSHOT = "GET /v1/snapshot";

  /** The snapshot is "abcd". `attempts` has the options of each save, and the next saves get the `refusals`. */
  function setUp() {
    const node = leader();
    const attempts: SaveWishes[] = [];
    const refusals: object[] = [];
    const store = { sizes: async () => ({ historyBytes: 4, latestBytes: 0, keys: 0 }) };
    const save = async (take: TakePiece, authorize: () => Promise<unknown>, options: SaveWishes) => {
      attempts.push(options);
      const refusal = refusals.shift() ?? (await authorize());
      if (refusal === null) for (const piece of ["ab", "cd"]) await take(Buffer.from(piece));
      return refusal;
    };
    const data = { hashChecks: { state: {} } };
    Object.assign(node.source, {
      serving: () => ({ group: node.group, store, data }),
      service: () => ({ save }),
    });
    /** Starts a resumable save, cuts its connection after the first piece, and returns its id. */
    const interruptSave = async () => {
      const response = node.start(`${SNAPSHOT}?resumable=true`);
      response.isFull = true;
      await nextTurn();
      response.destroy();
      await nextTurn();
      return String(response.headers["raftkv-save-id"]);
    };
    return { ...node, attempts, interruptSave, refusals };
  }

  it("sends the snapshot with its estimated size", async () => {
    const response = await setUp().responseTo(SNAPSHOT);
    expect(response).to.include({ status: 200, text: "abcd" });
    expect(response.headers).to.include({ "raftkv-estimated-bytes": 4 });
  });

  it("sends only a serializable snapshot while no leader confirms a read", async () => {
    const { ask, group } = setUp();
    group.readByMajority = (read) => read.refused();
    expect(await ask(SNAPSHOT)).to.match(/^503/);
    expect(await ask(`${SNAPSHOT}?consistency=serializable`)).to.equal("200 abcd");
  });

  it("reveals not even the size to a user who loses root while the request waits (A2)", async () => {
    const { authority, group, responseTo } = setUp();
    group.readByMajority = (read) => {
      Object.assign(authority, { enabled: true, refusalOf: () => NOT_ROOT });
      read.granted();
    };
    const { headers, status } = await responseTo(SNAPSHOT);
    expect(status).to.equal(403);
    expect(headers).not.to.have.property("raftkv-estimated-bytes");
  });

  it("resumes an interrupted save at the requested byte", async () => {
    const { ask, interruptSave } = setUp();
    expect(await ask(`${SNAPSHOT}?resume=${await interruptSave()}&from=1`)).to.equal("206 bcd");
  });

  it("tries again only if there are too many saves, and an interrupted one can give way", async () => {
    const { ask, interruptSave, refusals } = setUp();
    const statusAfter = async (code: string) => {
      refusals.push({ code, message: "refused" });
      return Number.parseInt(await ask(SNAPSHOT));
    };
    expect(await statusAfter("OVERLOADED")).to.equal(503);
    await interruptSave();
    expect(await statusAfter("UNAVAILABLE")).to.equal(503);
    expect(await statusAfter("OVERLOADED")).to.equal(200);
  });

  it("lifts the bandwidth limit only on request, and never a limit that the operator has set", async () => {
    const byDefault = {
      hasDefaultBandwidth: true,
      snapshotBytesPerSecond: NUMERIC_SETTINGS.snapshotBytesPerSecond.default,
    };
    const isLifted = async (query: string, options: object) => {
      const { ask, attempts, source } = setUp();
      Object.assign(source.options, byDefault, options);
      await ask(`${SNAPSHOT}${query}`);
      return attempts[0]?.asksAuto;
    };
    expect(await isLifted("?bandwidth=auto", {})).to.equal(true);
    expect(await isLifted("", {})).to.equal(false);
    expect(await isLifted("?bandwidth=auto", { hasDefaultBandwidth: false })).to.equal(false);
    expect(await isLifted("?bandwidth=auto", { snapshotBytesPerSecond: 1_234 })).to.equal(false);
  });
});
