import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { untilEqual } from "../support/equal-replicas.js";
import { prepareRootReset } from "@raftkv/node";
import type { ServiceConnection } from "@raftkv/node";
import { Op, leaderTransferRequest, loginRequest } from "@raftkv/protocol";
import type { AuthChange, Reply } from "@raftkv/protocol";
import { ServiceNodes, put, versionOf, write } from "../support/service-nodes.js";
import { RawClient } from "../support/raw-client.js";
import { WatchLog, WatchingClient } from "../support/watching-client.js";
import { WATCH } from "./requests.js";
import { DATA, adding, logIn, outcome, passwordOf } from "./support.js";

describe("users on three members", () => {
  let cluster: ServiceNodes;
  let ticket: string;
  const as = async (member: string, proof: string): Promise<ServiceConnection> => {
    const { auth } = cluster.node(member);
    const login = await until(`${member} takes the ticket`, () => auth.ofToken(auth.own, proof));
    return cluster.connect(member).as(login);
  };
  const change = async (...changes: AuthChange[]): Promise<void> => {
    const asMember = cluster.connect("n1").as(cluster.node("n1").auth.own);
    for (const wanted of changes)
      expect(await asMember.changeAuth(wanted), wanted.kind).to.have.property("authRevision");
  };
  const codeOf = async (connection: ServiceConnection, key: string): Promise<string> => {
    const result = await write(connection, put(key)).catch((error: Error) => ({
      code: error.message.split(":")[0] ?? "",
    }));
    // A change of leader hides whether a copy without a login was refused.
    if ("code" in result && result.code === "OUTCOME_UNKNOWN") return codeOf(connection, key);
    return "code" in result ? result.code : result.kind;
  };
  const logInAt = async (member: string, name: string, password: Buffer): Promise<Reply> => {
    const client = await RawClient.greeted(cluster.nodes.endpoint(member));
    return logIn(client, { kind: "password", name, password }).finally(() => client.close());
  };

  before(async () => {
    cluster = await ServiceNodes.start(3);
    await change(...adding("root", null), ...adding("app", DATA), { kind: "enable", force: false });
    await cluster.nodes.start();
    const reply = await logInAt("n2", "app", passwordOf("app"));
    ticket = (reply.op === Op.login && reply.ticket) || "";
  });
  after(() => cluster.close());

  it("A2: every member takes a ticket, and passes writes and requests to the leader with their user", async () => {
    for (const member of cluster.nodes.names) {
      const app = await as(member, ticket);
      expect([
        await codeOf(app, "d/a"),
        await codeOf(app, "e"),
        await codeOf(cluster.connect(member), "d/a"),
      ]).to.deep.equal(["put", "PERMISSION_DENIED", "UNAUTHENTICATED"]);
      const code = await until("a leader answers", async () => {
        const reply = await new Promise<Reply>((resolve) =>
          app.askLeader(leaderTransferRequest(1, 0, "none"), resolve),
        );
        return ["UNAVAILABLE", "OUTCOME_UNKNOWN"].includes(outcome(reply)) ? null : outcome(reply);
      });
      expect(code).to.equal("PERMISSION_DENIED");
      // This read does not say what it needs.
      expect(await versionOf(app, "d/a", true).catch((error: Error) => error.message)).to.include(
        "needs the role root",
      );
    }
  });

  it("A2: behind a revocation no write takes effect and no watch gets an event, at any member", async () => {
    const watched: { revisions: number[]; end: { code: string } | null }[] = [];
    const writers: ServiceConnection[] = [];
    for (const member of cluster.nodes.names) {
      const client = await WatchingClient.open(cluster.nodes.endpoint(member));
      await client.ask([loginRequest(1_000, 0, { kind: "ticket", ticket })]);
      const log = new WatchLog(DATA, 2);
      await client.watch([log]);
      const lent: (typeof watched)[number] = { revisions: [], end: null };
      const app = await as(member, ticket);
      const set = app.watches({
        unsentBytes: 0,
        tell: (_, events) => lent.revisions.push(...events.map(({ change: { revision } }) => revision)),
        compacted: () => undefined,
        denied: (_, denial) => (lent.end = denial),
      });
      expect(set.open(1, WATCH)).to.be.a("number");
      watched.push(log, lent);
      writers.push(app);
    }
    const asMember = cluster.connect("n1").as(cluster.node("n1").auth.own);
    const writing = writers.map(async (app) => {
      while ((await codeOf(app, "d/w")) !== "PERMISSION_DENIED");
    });
    await until("all watches have events", () => watched.every(({ revisions }) => revisions.length > 3));
    await change({ kind: "roleDeny", name: "app", range: DATA });
    const versionAtAnswer = await versionOf(asMember, "d/w", true);
    const marker = await write(asMember, put("d/marker"));
    await Promise.all(writing);
    await until("all watches have ended", () => watched.every(({ end }) => end !== null));
    expect(await versionOf(asMember, "d/w", true)).to.equal(versionAtAnswer);
    for (const { end, revisions } of watched) {
      expect(end?.code).to.equal("PERMISSION_DENIED");
      expect(Math.max(...revisions)).to.be.below("revision" in marker ? marker.revision : 0);
    }
  });

  it("A8: a password that is left at a stopped follower becomes root's on all members, once", async () => {
    const { nodes } = cluster;
    const { name: leader, revision } = await nodes.start();
    const member = nodes.names.find((name) => name !== leader) ?? "";
    const file = join(nodes.option(member).dataDir, "root-reset.json");
    await nodes.stop(member);
    await prepareRootReset(nodes.option(member).dataDir, Buffer.from("found again"), 4);
    expect(readFileSync(file, "utf8")).not.to.include("found again");
    await nodes.launch(member);
    await until("the file is gone", () => !existsSync(file));
    await nodes.start();
    expect(outcome(await logInAt(leader, "root", passwordOf("root")))).to.equal("LOGIN_FAILED");
    for (const name of nodes.names)
      expect(await logInAt(name, "root", Buffer.from("found again"))).to.include({ user: "root" });
    await untilEqual(nodes, revision);
  });

  it("A6: a member that has missed `auth enable` gives its snapshot, which signs tickets, to root alone", async () => {
    const { nodes } = cluster;
    await change({ kind: "userPassword", name: "root", password: Buffer.from("pw") }, { kind: "disable" });
    await until("n3 has authentication off", () => !cluster.node("n3").auth.enabled);
    await nodes.stop("n3");
    await change({ kind: "enable", force: false });
    await until("n1 has authentication on", () => cluster.node("n1").auth.enabled);
    await Promise.all([nodes.stop("n1"), nodes.stop("n2")]);
    await nodes.launch("n3");
    await until("n3 has its store", () => cluster.node("n3").data());
    const statusWith = async (headers: Record<string, string>): Promise<number> => {
      const url = `http://${nodes.endpoint("n3")}/v1/snapshot?consistency=serializable`;
      const response = await fetch(url, { headers });
      await response.arrayBuffer();
      return response.status;
    };
    expect(cluster.node("n3").auth.enabled).to.equal(false);
    expect(await statusWith({})).to.equal(503);
    expect(await statusWith({ authorization: `Basic ${btoa("root:wrong")}` })).to.equal(503);
    expect(await statusWith({ authorization: `Basic ${btoa("root:pw")}` })).to.equal(200);
    const refusal = await cluster.node("n3").saveSnapshot(() => expect.fail("a piece was handed out"));
    expect(refusal).to.include({ code: "UNAVAILABLE" });
  });

  it("A5: a member without a leader does not call a ticket wrong whose user it may only have missed", async () => {
    const { nodes } = cluster;
    await nodes.stop("n3");
    await nodes.launch("n1");
    await until("n1 has its users", () => cluster.node("n1").auth.enabled);
    const ofLaterUser = Buffer.from(ticket, "base64url").fill(1, 0, 1).toString("base64url");
    const client = await RawClient.greeted(nodes.endpoint("n1"));
    const proof = { kind: "ticket", ticket: ofLaterUser } as const;
    expect(outcome(await client.one(loginRequest(1, 0, proof)))).to.equal("UNAVAILABLE");
    await nodes.launch("n2");
    expect(outcome(await logIn(client, proof))).to.equal("LOGIN_FAILED");
  });
});
