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
  return { ask, authority, formation, group, source, time };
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

  // Each row changes one part of the healthy leader, and lists the requests whose answers must then match the pattern.
  for (const [state, part, change, lines, answer] of [
    [
      "has failed",
      "source",
      { failure: () => new Error("broken") },
      ["GET /health", "GET /ready", "GET /voting", "GET /v1/snapshot", HISTORY],
      /^503.*broken/,
    ],
    ["is alive while healing", "group", { healing: { reason: "damage" } }, ["GET /health"], /^200.*healing/],
    [
      "is not ready while healing",
      "group",
      { healing: { reason: "damage" } },
      ["GET /ready", "GET /v1/snapshot", HISTORY],
      /^503.*"damage"/,
    ],
    [
      "receives a snapshot",
      "group",
      { data: { snapshots: { progress: "receiving" } } },
      ["GET /ready"],
      /^503.*receiving/,
    ],
    [
      "waits for its replacement",
      "formation",
      { refusal: { isWaiting: true } },
      ["GET /health"],
      /^200.*waiting/,
    ],
    ["has no vote", "formation", { isVoter: false }, ["GET /voting", "GET /reached"], /^503.*not a voter/],
    ["does not lead", "group", { leads: false }, [ACCEPT, RESUME], /^503/],
    ["has not caught up", "group", { isCaughtUpLeader: false }, [ACCEPT], /^503/],
    ["has no backup to accept", "source", { backup: { accept: () => false } }, [ACCEPT], /^503/],
    [
      "has no data",
      "group",
      { hasData: false, history: null },
      [RESUME, HISTORY, "GET /v1/snapshot"],
      /^503/,
    ],
    ["has no settled time", "time", { isSettled: false }, [RESUME], /^503/],
    ["cannot check logins", "authority", { users: () => null }, ["GET /v1/clients"], /^503/],
    [
      "does not serve",
      "source",
      { serving: () => null },
      ["POST /v1/admin/checkpoint", ACCEPT, RESUME],
      /^503/,
    ],
  ] as const)
    it(`reports that the node ${state}`, async () => {
      const node = leader();
      Object.assign(node[part], change);
      for (const line of lines) expect(await node.ask(line), line).to.match(answer);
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
