// Checks every operation against `NEEDS`, the table of required permissions. The user "app" may read and write `DATA`.
// "half" may use only its first half, "lost" has had its role revoked, and "none" never had a permission.
import { readFileSync } from "node:fs";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { NEEDS } from "@raftkv/node";
import type { Need } from "@raftkv/node";
import {
  Op,
  PLAIN_PUT,
  authQueryRequest,
  expiryListRequest,
  leaseGrantRequest,
  putRequest,
} from "@raftkv/protocol";
import type { Reply } from "@raftkv/protocol";
import { RawClient } from "../support/raw-client.js";
import { KEY, LEASE, REQUESTS } from "./requests.js";
import { DATA, adding, change, logIn, loggedIn, outcome, passwordOf } from "./support.js";

const NAMES = Object.keys(REQUESTS) as (keyof typeof Op)[];
const HALF = { start: DATA.start, end: Buffer.from("d/m") };
/** A user without permissions gets an answer to these. */
const FOR_ANY_USER: ReadonlySet<Need> = new Set(["anybody", "login", "filtered"]);
const DENIALS = ["UNAUTHENTICATED", "PERMISSION_DENIED"];

function ask(client: RawClient, name: keyof typeof Op): Promise<Reply> {
  const isOfSession = name === "sessionKeepAlive" || name === "sessionClose";
  return client.one(REQUESTS[name], isOfSession ? { session: 2 ** 40, answeredBelow: 1 } : null);
}

describe("permissions while authentication is on (A1, A3)", () => {
  let nodes: LocalNodes;
  let root: RawClient;
  const clients = new Map<string, RawClient>();
  /** Each client's reply from before any data existed. */
  const repliesBefore = new Map<string, Reply>();
  const client = (name: string): RawClient => clients.get(name) as RawClient;
  const fetchAs = async (path: string, authorization: string | null): Promise<number> => {
    const method = path.includes("admin") && !path.endsWith("history") ? "POST" : "GET";
    const response = await fetch(`http://${nodes.endpoint("n1")}${path}`, {
      method,
      headers: authorization === null ? {} : { authorization },
    });
    await response.arrayBuffer();
    return response.status;
  };
  const basic = (name: string, password = passwordOf(name)): string =>
    `Basic ${Buffer.from(`${name}:${password.toString()}`).toString("base64")}`;

  before(async () => {
    nodes = await startCluster({ nodes: 1, settings: { statusAccess: "login" } });
    const endpoint = nodes.endpoint("n1");
    const setUp = await RawClient.greeted(endpoint);
    await change(
      setUp,
      ...adding("root", null),
      ...adding("none", null),
      ...adding("half", HALF),
      ...adding("lost", DATA),
      ...adding("app", DATA),
    );
    // These clients log in while authentication is still off, and stay connected.
    root = await loggedIn(endpoint, "root");
    for (const name of ["none", "half", "lost", "app"]) clients.set(name, await loggedIn(endpoint, name));
    await change(setUp, { kind: "enable", force: false });
    clients.set("no login", setUp).set("wrong password", await loggedIn(endpoint, "app", passwordOf("root")));
    for (const who of ["no login", "none"])
      for (const name of NAMES) repliesBefore.set(who + name, await ask(client(who), name));
    await root.one(leaseGrantRequest(1, 0, 600_000, BigInt(LEASE)));
    for (const name of ["put", "append"] as const)
      expect(outcome(await ask(client("lost"), name))).to.equal("ok");
    await root.one(putRequest(1, 0, Buffer.from("d/x"), KEY, 0, false, { ...PLAIN_PUT, ttlMs: 600_000 }));
    await change(root, { kind: "userRevoke", name: "lost", role: "lost" });
  });
  after(() => nodes.close());

  it("NEEDS lists every operation and HTTP route", () => {
    expect(Object.keys(NEEDS.own)).to.have.members(Object.keys(Op));
    const routes = readFileSync(new URL("../../src/http/http-routes.ts", import.meta.url), "utf8");
    const paths = Array.from(routes.matchAll(/case "(\/[^"]*)"/g), ([, path]) => path);
    expect(paths).to.include("/health");
    expect(Object.keys(NEEDS.http)).to.include.members(paths);
  });

  for (const who of ["no login", "wrong password"]) {
    it(`a client with ${who} gets UNAUTHENTICATED, except for operations that are open to anybody`, async () => {
      for (const name of NAMES)
        expect(outcome(await ask(client(who), name)), name).to.equal(
          NEEDS.own[name] === "anybody" ? "ok" : "UNAUTHENTICATED",
        );
    });
  }

  for (const who of ["none", "half", "lost"]) {
    it(`the user "${who}" gets PERMISSION_DENIED, except for operations that need only a login`, async () => {
      for (const name of NAMES) {
        const code = outcome(await ask(client(who), name));
        if (FOR_ANY_USER.has(NEEDS.own[name])) expect(DENIALS, name).not.to.include(code);
        else expect(code, name).to.equal("PERMISSION_DENIED");
      }
    });
  }

  it("a denial is the same whether or not the data exists", async () => {
    for (const who of ["no login", "none"]) {
      // A lease is no secret, but its keys are.
      for (const name of NAMES.filter((one) => !FOR_ANY_USER.has(NEEDS.own[one]) && !one.startsWith("lease")))
        expect(await ask(client(who), name), name).to.deep.equal(repliesBefore.get(who + name));
      for (const name of ["leaseRevoke", "leaseTimeToLive"] as const)
        expect(JSON.stringify(await ask(client(who), name))).not.to.include("d/");
    }
  });

  it("listings show only the streams and expiring keys that the user may read, even as cursors", async () => {
    expect(await ask(client("half"), "streamList")).to.deep.include({ streams: [], more: false });
    expect(await ask(client("app"), "streamList"))
      .to.have.property("streams")
      .with.lengthOf(1);
    const hidden = Array.from({ length: 1_100 }, (_, at) =>
      putRequest(at + 1, 0, Buffer.from(`e/${at}`), KEY, 0, false, { ...PLAIN_PUT, ttlMs: 300_000 }),
    );
    await root.ask(hidden);
    const page = await client("app").one(expiryListRequest(1, 0, null));
    expect(page).to.include({ next: null });
    expect(page.op === Op.expiryList && page.keys.map(({ key }) => key.toString())).to.deep.equal(["d/x"]);
  });

  it("a user with the permission is denied only root's operations, and root is denied none", async () => {
    for (const name of NAMES) {
      const isForRoot = NEEDS.own[name] === "root" || NEEDS.own[name] === "self";
      expect(DENIALS.includes(outcome(await ask(client("app"), name))), name).to.equal(isForRoot);
      expect(DENIALS, name).not.to.include(outcome(await ask(root, name)));
    }
  });

  it("a user may query only itself and its roles, and root sees all users but no hashes", async () => {
    const users = [{ name: "app", roles: ["app"], hasPassword: true }];
    expect(await client("app").one(authQueryRequest(1, 0, { kind: "user", name: "app" }))).to.deep.include({
      users,
    });
    expect(await client("app").one(authQueryRequest(1, 0, { kind: "role", name: "app" }))).to.deep.include({
      roles: [{ name: "app", permissions: [{ access: "readwrite", range: DATA }] }],
    });
    expect(outcome(await client("app").one(authQueryRequest(1, 0, { kind: "role", name: "half" })))).to.equal(
      "PERMISSION_DENIED",
    );
    const all = await root.one(authQueryRequest(1, 0, { kind: "users" }));
    expect(all.op === Op.authQuery && all.users.map(({ name }) => name)).to.deep.equal([
      "app",
      "half",
      "lost",
      "none",
      "root",
    ]);
    expect(JSON.stringify(all)).not.to.include("scrypt");
  });

  it("each HTTP route requires what NEEDS says, by password or by ticket", async () => {
    const reply = await logIn(root, { kind: "connection" });
    const bearer = `Bearer ${(reply.op === Op.login && reply.ticket) || ""}`;
    for (const [path, need] of Object.entries(NEEDS.http)) {
      // The others are pages of etcd's API, which this node does not serve.
      if (need === "anybody" && path !== "/health" && path !== "/ready") continue;
      const expected =
        need === "anybody" ? [200, 200, 200, 200, 200] : [401, 401, 401, need === "root" ? 403 : 200, 200];
      await until(`${path} answers ${expected.join()}`, async () => {
        const found = [];
        for (const header of [null, basic("root", KEY), "Bearer none", basic("app"), bearer])
          found.push(await fetchAs(path, header));
        return found.includes(503) ? null : expect(found, path).to.deep.equal(expected) && true;
      });
    }
  });

  it("an unknown user fails like a wrong password, and a new password voids logins and tickets", async () => {
    const stranger = client("no login");
    const wrong = await logIn(stranger, { kind: "password", name: "app", password: KEY });
    expect(outcome(wrong)).to.equal("LOGIN_FAILED");
    expect(await logIn(stranger, { kind: "password", name: "nobody", password: KEY })).to.deep.equal(wrong);
    const reply = await logIn(client("app"), { kind: "connection" });
    const ticket = (reply.op === Op.login && reply.ticket) || "";
    await change(root, ...adding("later", null));
    expect(await logIn(stranger, { kind: "ticket", ticket })).to.include({ user: "app" });
    await change(root, { kind: "userPassword", name: "app", password: KEY });
    expect(outcome(await ask(client("app"), "range"))).to.equal("UNAUTHENTICATED");
    expect(outcome(await logIn(stranger, { kind: "ticket", ticket }))).to.equal("LOGIN_FAILED");
    expect(
      outcome(await logIn(stranger, { kind: "password", name: "app", password: passwordOf("app") })),
    ).to.equal("LOGIN_FAILED");
    expect(await logIn(stranger, { kind: "password", name: "app", password: KEY })).to.include({
      user: "app",
    });
  });

  it("/metrics counts denials by their code", async () => {
    const response = await fetch(`http://${nodes.endpoint("n1")}/metrics`, {
      headers: { authorization: basic("none") },
    });
    expect(await response.text())
      .to.match(/code="UNAUTHENTICATED".*} [1-9]/)
      .and.match(/code="PERMISSION_DENIED".*} [1-9]/);
  });

  it("a flood of unauthenticated writes does not all reach the log", async () => {
    const lastIndex = async (): Promise<number> => (await nodes.statuses())[0]?.lastIndex ?? 0;
    const before = await lastIndex();
    await client("wrong password").ask(
      Array.from({ length: 500 }, (_, at) => putRequest(at + 1, 0, KEY, KEY)),
    );
    expect((await lastIndex()) - before).to.be.below(500);
  });
});
