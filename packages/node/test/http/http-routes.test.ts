import { expect } from "chai";
import { httpRoutes } from "../../dist/http/http-routes.js";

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
    leader: null,
    time,
    history: { status: { keep: 1 }, measureBriefly() {} },
    checkpoint: () => 7,
    readByMajority: (read: { granted(): void; refused(): void }) => read.granted(),
  };
  const formation = {
    foreign: { all: [] },
    refusal: null,
    isVoter: true,
    members: [{ name: "n2" }],
    successorOf: () => null,
  };
  const authority = { enabled: false, users: () => ({}), forAnybody: (text: string) => text };
  const source = {
    formation,
    authority,
    options: {},
    failure: () => null,
    isStopping: () => true,
    serving: () => ({ group, data: null }),
    backup: { accept: () => true },
    service: () => ({ ledger: { list: () => [] } }),
  };
  const routes = httpRoutes(source as never);
  const protocols = { ownPage: () => false, page: () => false, health: () => ({}) };

  /** Resolves with the status code and the body, as one text. */
  const ask = (line: string) =>
    new Promise<string>((resolve) => {
      const [method, url] = line.split(" ");
      let code = 0;
      const response = {
        setHeader() {},
        writeHead: (status: number) => (code = status),
        end: (body: string) => resolve(`${code} ${body}`),
      };
      routes(
        { method, url, headers: {}, socket: {}, resume() {} } as never,
        response as never,
        protocols as never,
      );
    });
  const expectAnswers = async (lines: string[], answer: RegExp): Promise<void> => {
    for (const line of lines) expect(await ask(line), line).to.match(answer);
  };
  return { ask, expectAnswers, authority, formation, group, source, time };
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
    Object.assign(group, { healing: { reason: "damage" } });
    await expectAnswers(["GET /health"], /^200.*healing/);
  });

  it("reports that the node is not ready while healing", async () => {
    const { expectAnswers, group } = leader();
    Object.assign(group, { healing: { reason: "damage" } });
    await expectAnswers(["GET /ready", "GET /v1/snapshot", HISTORY], /^503.*"damage"/);
  });

  it("reports that the node receives a snapshot", async () => {
    const { expectAnswers, group } = leader();
    Object.assign(group, { data: { snapshots: { progress: "receiving" } } });
    await expectAnswers(["GET /ready"], /^503.*receiving/);
  });

  it("reports that the node waits for its replacement", async () => {
    const { expectAnswers, formation } = leader();
    Object.assign(formation, { refusal: { isWaiting: true } });
    await expectAnswers(["GET /health"], /^200.*waiting/);
  });

  it("reports that the node has no vote", async () => {
    const { expectAnswers, formation } = leader();
    Object.assign(formation, { isVoter: false });
    await expectAnswers(["GET /voting", "GET /reached"], /^503.*not a voter/);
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
    group.readByMajority = (read) => read.refused();
    expect(await ask("GET /ready")).to.match(/^503.*a read"/);
    Object.assign(formation, { successorOf: () => ({}) });
    expect(await ask("GET /ready")).to.include("empty nodes (n2)");
    Object.assign(group, { leader: "n3" });
    expect(await ask("GET /ready")).to.match(/^503.*a read"/);
  });
});
