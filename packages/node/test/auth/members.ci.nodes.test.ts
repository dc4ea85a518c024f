// The user "app" may use only the keys under "d/" (`DATA`), and `auth.own` is a node's own, unrestricted login. While
// all nodes run, `nodes.start()` only waits for the cluster to settle.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { untilEqual } from "../support/equal-replicas.js";
import { prepareRootReset } from "@raftkv/node";
import type { ServiceConnection } from "@raftkv/node";
import { Op, leaderTransferRequest } from "@raftkv/protocol";
import type { AuthChange, Reply } from "@raftkv/protocol";
import { askLeader, put, versionOf, write } from "../support/service-calls.js";
import { ServiceNodes } from "../support/service-nodes.js";
import { RawClient } from "../support/raw-client.js";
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
    // After a leader change, a forwarded write's refusal may be hidden by OUTCOME_UNKNOWN, so try again.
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

  it("every member accepts a ticket, and forwards requests to the leader as its user (A2)", async () => {
    for (const member of cluster.nodes.names) {
      const app = await as(member, ticket);
      expect([
        await codeOf(app, "d/a"),
        await codeOf(app, "e"),
        await codeOf(cluster.connect(member), "d/a"),
      ]).to.deep.equal(["put", "PERMISSION_DENIED", "UNAUTHENTICATED"]);
      const code = await until("a leader answers", async () => {
        const reply = await askLeader(app, leaderTransferRequest(1, 0, "none"));
        return ["UNAVAILABLE", "OUTCOME_UNKNOWN"].includes(outcome(reply)) ? null : outcome(reply);
      });
      expect(code).to.equal("PERMISSION_DENIED");
      // This read declares no key range in `needs`, so it requires root.
      expect(await versionOf(app, "d/a", true).catch((error: Error) => error.message)).to.include(
        "needs the role root",
      );
    }
  });

  it("a root reset that is prepared on a stopped follower takes effect on all members (A8)", async () => {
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
});
