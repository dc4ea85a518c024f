import { existsSync } from "node:fs";
import { join } from "node:path";
import { until } from "@raftkv/kit";
import { prepareRootReset } from "@raftkv/node";
import { Op, decodeHelloAnswer, encodeHello, getRequest } from "@raftkv/protocol";
import type { AuthChange } from "@raftkv/protocol";
import { StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import { withoutKeys } from "../../dist/auth/authority.js";
import { saveQuarantine } from "../../dist/data-dir/records/quarantine.js";
import { ReplicaDiffersError } from "../../dist/base/errors.js";
import { whereOf } from "../../dist/group/replica/checked-part.js";
import { ask } from "../support/http.js";
import { ServiceNodes } from "../support/service-nodes.js";
import { RawClient } from "../support/raw-client.js";
import { DATA, adding, logIn, outcome, passwordOf } from "./support.js";

const STALE_GET = getRequest(1, 0, Buffer.from("d/a"), false);

describe("a member with authentication on, before a login", () => {
  let cluster: ServiceNodes;
  const endpoint = (): string => cluster.nodes.endpoint("n1");

  /** Changes the users with n1's own, unrestricted login. All nodes run, so `start` only waits until they settle. */
  async function change(...changes: AuthChange[]): Promise<void> {
    const asMember = cluster.connect("n1").as(cluster.node("n1").auth.own);
    for (const wanted of changes)
      expect(await asMember.changeAuth(wanted), wanted.kind).to.have.property("authRevision");
    await cluster.nodes.start();
  }

  /** Sends a hello with this ticket. Returns whether the node accepted the ticket, and the outcome of a read. */
  async function greetWith(ticket: string): Promise<[boolean, string]> {
    const client = await RawClient.open(endpoint());
    try {
      client.socket.send(
        encodeHello({ versionMin: 1, versionMax: 7, clusterId: null, clientName: "", ticket }),
      );
      const answer = decodeHelloAnswer(await client.next());
      return [answer.accepted && answer.tookTicket === true, outcome(await client.one(STALE_GET))];
    } finally {
      client.close();
    }
  }

  /** Returns every status and error text that a client can get from n1 without logging in. */
  async function reportsToStrangers(): Promise<string[]> {
    const pages = ["/health", "/ready", "/v1/status"];
    const answers = await Promise.all(pages.map((path) => ask(endpoint(), path)));
    const client = await RawClient.greeted(endpoint());
    const refusal = await client.one(STALE_GET).finally(() => client.close());
    // etcd's API serves this status, and cannot require a login while the store is not open.
    const lent = await cluster.node("n1").status(false);
    return [...answers.map(({ text }) => text), JSON.stringify(refusal), JSON.stringify(lent)];
  }

  before(async () => {
    cluster = await ServiceNodes.start(2);
    await change(...adding("root", null), ...adding("app", DATA), { kind: "enable", force: false });
  });
  after(() => cluster.close());

  it("accepts a ticket in the hello, unless it is forged or the password has changed (A5)", async () => {
    const client = await RawClient.greeted(endpoint());
    const reply = await logIn(client, { kind: "password", name: "app", password: passwordOf("app") });
    client.close();
    const ticket = (reply.op === Op.login && reply.ticket) || "";
    await until("a leader has confirmed n1's users", async () => (await greetWith(ticket))[0] || null);
    expect(await greetWith(ticket)).to.deep.equal([true, "ok"]);
    // The first 12 bytes are the user and the expiry, so this erases only the signature.
    const forged = Buffer.from(ticket, "base64url").fill(0, 12).toString("base64url");
    expect(await greetWith(forged)).to.deep.equal([false, "UNAUTHENTICATED"]);
    await change({ kind: "userPassword", name: "app", password: Buffer.from("another") });
    expect(await greetWith(ticket)).to.deep.equal([false, "UNAUTHENTICATED"]);
  });

  it("refuses prepareRootReset on its data directory while it runs (A8)", async () => {
    const { dataDir } = cluster.nodes.option("n1");
    const failure = await prepareRootReset(dataDir, Buffer.from("pw"), 4).catch((error: unknown) => error);
    expect(failure).to.include({ name: "WalLockedError" });
    expect(existsSync(join(dataDir, "root-reset.json"))).to.equal(false);
  });

  it("reveals no key when it reports a damaged store (A3)", async () => {
    // With the other member down, the store cannot be healed and stays damaged.
    await cluster.nodes.stop("n2");
    cluster.node("n1").fail(new StoreCorruptError("store", 'a record of the key "hidden"', "none"));
    for (const report of await reportsToStrangers())
      expect(report).to.include("a record of the key").and.not.include("hidden");
  });

  it("reveals no key when it starts quarantined because its replica differs (A3)", async () => {
    await cluster.nodes.stop("n1");
    const where = whereOf(Buffer.from("hidden 1"), Buffer.from("hidden 2"));
    const differs = new ReplicaDiffersError({ index: 9, expected: "a", found: "b", agreed: ["n2"], where });
    saveQuarantine(cluster.nodes.option("n1").dataDir, differs);
    await cluster.nodes.launch("n1");
    for (const report of await reportsToStrangers())
      expect(report).to.include("it must be replaced").and.not.include("hidden");
  });
});

describe("withoutKeys (A3)", () => {
  it("hides keys with quotes and keys in hex", () => {
    const keys = [Buffer.from('a" to "b'), Buffer.of(0xff, 1)] as const;
    for (const [start, next] of [keys, [keys[1], keys[0]] as const])
      expect(withoutKeys(`${whereOf(start, next)}: so`)).to.equal(
        ", in the keys from (see the node's log): so",
      );
  });
});
