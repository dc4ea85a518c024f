// Checks every operation against `NEEDS`, the table of required permissions. The user "app" may read and write `DATA`.
// "half" may use only its first half, "lost" has had its role revoked, and "none" never had a permission.
// All tests share one node, and run in order. `outcome` gives the code of a refusal, or "ok".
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
const WRONG_PASSWORD = Buffer.from("wrong");
const DENIALS = ["UNAUTHENTICATED", "PERMISSION_DENIED"];

/** Sends the sample request of an operation. Session operations name a session that does not exist. */
function ask(client: RawClient, name: keyof typeof Op): Promise<Reply> {
  const isOfSession = name === "sessionKeepAlive" || name === "sessionClose";
  return client.one(REQUESTS[name], isOfSession ? { session: 2 ** 40, answeredBelow: 1 } : null);
}

const basicAuth = (name: string, password = passwordOf(name)): string =>
  `Basic ${Buffer.from(`${name}:${password.toString()}`).toString("base64")}`;
const putExpiring = (requestId: number, key: string, ttlMs: number) =>
  putRequest(requestId, 0, Buffer.from(key), KEY, 0, false, { ...PLAIN_PUT, ttlMs });

/** Returns a ticket for the user that `client` is logged in as. */
async function ticketOf(client: RawClient): Promise<string> {
  const reply = await logIn(client, { kind: "connection" });
  return (reply.op === Op.login && reply.ticket) || "";
}

/** Adds the users, connects a client for each, and turns authentication on. */
async function connectClients(endpoint: string) {
  const anonymous = await RawClient.greeted(endpoint);
  await change(
    anonymous,
    ...adding("root", null),
    ...adding("none", null),
    ...adding("half", HALF),
    ...adding("lost", DATA),
    ...adding("app", DATA),
  );
  // These clients log in while authentication is still off, and stay connected.
  const users = {
    root: await loggedIn(endpoint, "root"),
    none: await loggedIn(endpoint, "none"),
    half: await loggedIn(endpoint, "half"),
    lost: await loggedIn(endpoint, "lost"),
    app: await loggedIn(endpoint, "app"),
  };
  await change(anonymous, { kind: "enable", force: false });
  const mistaken = await loggedIn(endpoint, "app", passwordOf("root"));
  return { ...users, "no login": anonymous, "wrong password": mistaken };
}
type Clients = Awaited<ReturnType<typeof connectClients>>;

/** Creates the lease, key and stream that `REQUESTS` refer to, and the expiring key "d/x". */
async function createData({ root, lost }: Clients): Promise<void> {
  await root.one(leaseGrantRequest(1, 0, 600_000, BigInt(LEASE)));
  expect(outcome(await ask(lost, "put"))).to.equal("ok");
  expect(outcome(await ask(lost, "append"))).to.equal("ok");
  await root.one(putExpiring(1, "d/x", 600_000));
}

describe("permissions while authentication is on (A1, A3)", () => {
  let nodes: LocalNodes;
  let clients: Clients;
  const repliesWithoutData = new Map<string, Reply>();

  async function httpStatus(path: string, authorization: string | null): Promise<number> {
    const method = path.includes("admin") && !path.endsWith("history") ? "POST" : "GET";
    const response = await fetch(`http://${nodes.endpoint("n1")}${path}`, {
      method,
      headers: authorization === null ? {} : { authorization },
    });
    await response.arrayBuffer();
    return response.status;
  }

  before(async () => {
    nodes = await startCluster({ nodes: 1, settings: { statusAccess: "login" } });
    clients = await connectClients(nodes.endpoint("n1"));
    for (const who of ["no login", "none"] as const)
      for (const name of NAMES) repliesWithoutData.set(`${who}: ${name}`, await ask(clients[who], name));
    await createData(clients);
    await change(clients.root, { kind: "userRevoke", name: "lost", role: "lost" });
  });
  after(() => nodes.close());

  it("NEEDS lists every operation and HTTP route", () => {
    expect(Object.keys(NEEDS.own)).to.have.members(Object.keys(Op));
    const routes = readFileSync(new URL("../../src/http/http-routes.ts", import.meta.url), "utf8");
    const paths = [...new Set(Array.from(routes.matchAll(/"(\/\w[\w/-]*)"/g), ([, path]) => path))];
    expect(paths).to.include("/health");
    expect(Object.keys(NEEDS.http)).to.include.members(paths);
  });

  for (const who of ["no login", "wrong password"] as const) {
    it(`a client with ${who} gets UNAUTHENTICATED, except for operations that are open to anybody`, async () => {
      for (const name of NAMES)
        expect(outcome(await ask(clients[who], name)), name).to.equal(
          NEEDS.own[name] === "anybody" ? "ok" : "UNAUTHENTICATED",
        );
    });
  }

  for (const who of ["none", "half", "lost"] as const) {
    it(`the user "${who}" gets PERMISSION_DENIED, except for operations that need only a login`, async () => {
      for (const name of NAMES) {
        const code = outcome(await ask(clients[who], name));
        if (FOR_ANY_USER.has(NEEDS.own[name])) expect(DENIALS, name).not.to.include(code);
        else expect(code, name).to.equal("PERMISSION_DENIED");
      }
    });
  }

  it("a denial is the same whether or not the data exists", async () => {
    for (const who of ["no login", "none"] as const) {
      // A lease is no secret, but its keys are.
      for (const name of NAMES.filter((one) => !FOR_ANY_USER.has(NEEDS.own[one]) && !one.startsWith("lease")))
        expect(await ask(clients[who], name), name).to.deep.equal(repliesWithoutData.get(`${who}: ${name}`));
      for (const name of ["leaseRevoke", "leaseTimeToLive"] as const)
        expect(JSON.stringify(await ask(clients[who], name))).not.to.include("d/");
    }
  });

  it("listings show only the streams and expiring keys that the user may read, even as cursors", async () => {
    expect(await ask(clients.half, "streamList")).to.deep.include({ streams: [], more: false });
    expect(await ask(clients.app, "streamList"))
      .to.have.property("streams")
      .with.lengthOf(1);
    // The first 1,100 keys to expire, more than a page, are outside `DATA`.
    const hidden = Array.from({ length: 1_100 }, (_, at) => putExpiring(at + 1, `e/${at}`, 300_000));
    await clients.root.ask(hidden);
    const page = await clients.app.one(expiryListRequest(1, 0, null));
    expect(page).to.include({ next: null });
    expect(page.op === Op.expiryList && page.keys.map(({ key }) => key.toString())).to.deep.equal(["d/x"]);
  });

  it("a user with the permission is denied only root's operations, and root is denied none", async () => {
    for (const name of NAMES) {
      const isForRoot = NEEDS.own[name] === "root" || NEEDS.own[name] === "self";
      expect(DENIALS.includes(outcome(await ask(clients.app, name))), name).to.equal(isForRoot);
      expect(DENIALS, name).not.to.include(outcome(await ask(clients.root, name)));
    }
  });

  it("a user may query only itself and its roles, and root sees all users but no hashes", async () => {
    const users = [{ name: "app", roles: ["app"], hasPassword: true }];
    expect(await clients.app.one(authQueryRequest(1, 0, { kind: "user", name: "app" }))).to.deep.include({
      users,
    });
    expect(await clients.app.one(authQueryRequest(1, 0, { kind: "role", name: "app" }))).to.deep.include({
      roles: [{ name: "app", permissions: [{ access: "readwrite", range: DATA }] }],
    });
    expect(outcome(await clients.app.one(authQueryRequest(1, 0, { kind: "role", name: "half" })))).to.equal(
      "PERMISSION_DENIED",
    );
    const all = await clients.root.one(authQueryRequest(1, 0, { kind: "users" }));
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
    const rootTicket = await ticketOf(clients.root);
    const statusesOf = async (path: string) => ({
      noLogin: await httpStatus(path, null),
      wrongPassword: await httpStatus(path, basicAuth("root", WRONG_PASSWORD)),
      wrongTicket: await httpStatus(path, "Bearer none"),
      app: await httpStatus(path, basicAuth("app")),
      root: await httpStatus(path, `Bearer ${rootTicket}`),
    });
    const open = { noLogin: 200, wrongPassword: 200, wrongTicket: 200, app: 200, root: 200 };
    const forUsers = { noLogin: 401, wrongPassword: 401, wrongTicket: 401, app: 200, root: 200 };
    const forRoot = { ...forUsers, app: 403 };

    for (const [path, need] of Object.entries(NEEDS.http)) {
      // The other open routes are pages of etcd's API, which this node does not serve.
      if (need === "anybody" && path !== "/health" && path !== "/ready") continue;
      const expected = need === "anybody" ? open : need === "root" ? forRoot : forUsers;
      await until(`${path} answers as expected`, async () => {
        const statuses = await statusesOf(path);
        if (Object.values(statuses).includes(503)) return null;
        expect(statuses, path).to.deep.equal(expected);
        return true;
      });
    }
  });

  const logInWith = (name: string, password: Buffer): Promise<Reply> =>
    logIn(clients["no login"], { kind: "password", name, password });

  it("an unknown user fails like a wrong password", async () => {
    const wrong = await logInWith("app", WRONG_PASSWORD);
    expect(outcome(wrong)).to.equal("LOGIN_FAILED");
    expect(await logInWith("nobody", WRONG_PASSWORD)).to.deep.equal(wrong);
  });

  it("a new password voids the user's logins and tickets, but a change to other users does not", async () => {
    const ticket = await ticketOf(clients.app);
    const logInByTicket = (): Promise<Reply> => logIn(clients["no login"], { kind: "ticket", ticket });
    await change(clients.root, ...adding("later", null));
    expect(await logInByTicket()).to.include({ user: "app" });

    // The new password is one that has been refused before.
    const newPassword = WRONG_PASSWORD;
    await change(clients.root, { kind: "userPassword", name: "app", password: newPassword });
    expect(outcome(await ask(clients.app, "range"))).to.equal("UNAUTHENTICATED");
    expect(outcome(await logInByTicket())).to.equal("LOGIN_FAILED");
    expect(outcome(await logInWith("app", passwordOf("app")))).to.equal("LOGIN_FAILED");
    expect(await logInWith("app", newPassword)).to.include({ user: "app" });
  });

  it("/metrics counts denials by their code", async () => {
    const response = await fetch(`http://${nodes.endpoint("n1")}/metrics`, {
      headers: { authorization: basicAuth("none") },
    });
    expect(await response.text())
      .to.match(/code="UNAUTHENTICATED".*} [1-9]/)
      .and.match(/code="PERMISSION_DENIED".*} [1-9]/);
  });

  it("a flood of unauthenticated writes does not all reach the log", async () => {
    const lastIndex = async (): Promise<number> => (await nodes.statuses())[0]?.lastIndex ?? 0;
    const before = await lastIndex();
    await clients["wrong password"].ask(
      Array.from({ length: 500 }, (_, at) => putRequest(at + 1, 0, KEY, KEY)),
    );
    expect((await lastIndex()) - before).to.be.below(500);
  });
});
