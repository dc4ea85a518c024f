import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { restoreSnapshot } from "@raftkv/node";
import { Op, putRequest, sessionOpenRequest } from "@raftkv/protocol";
import type { LoginProof } from "@raftkv/protocol";
import { CLIENT_MUTUAL_TLS, clientTls, getSecurely } from "../support/certificates.js";
import { RawClient } from "../support/raw-client.js";
import { KEY, REQUESTS } from "./requests.js";
import { adding, change, logIn, loggedIn, outcome } from "./support.js";

/** The common name in the test client's certificate. */
const CERTIFIED = "raftkv test client";

describe("a single node with authentication on", () => {
  let nodes: LocalNodes;
  let root: RawClient;
  const start = async (options = nodes.option("n1")): Promise<void> => {
    await nodes.launch("n1", options);
    await nodes.settled();
    root = await loggedIn(nodes.endpoint("n1"), "root");
  };
  const expectOnlyRootMayRead = async (): Promise<void> => {
    const stranger = await RawClient.greeted(nodes.endpoint("n1"));
    expect(outcome(await stranger.one(REQUESTS.range))).to.equal("UNAUTHENTICATED");
    expect(outcome(await root.one(REQUESTS.range))).to.equal("ok");
  };
  const ticketOfRoot = async (): Promise<string> => {
    const reply = await logIn(root, { kind: "connection" });
    return (reply.op === Op.login && reply.ticket) || "";
  };

  before(async () => {
    nodes = await planCluster({ nodes: 1 });
    await start();
    await change(root, ...adding("root", null), { kind: "userAdd", name: CERTIFIED, password: null });
    await change(
      root,
      { kind: "userGrant", name: CERTIFIED, role: "root" },
      { kind: "enable", force: false },
    );
    root = await loggedIn(nodes.endpoint("n1"), "root");
    await root.one(sessionOpenRequest(1, 0, 600_000));
  });
  after(() => nodes.close());

  it("still compacts its history automatically", async () => {
    await root.one(putRequest(1, 0, KEY, KEY));
    await nodes.stop("n1");
    await start({ ...nodes.option("n1"), historyKeepMs: 10 });
    await until("history is compacted", async () => {
      // This is a get at revision 1.
      const reply = await root.one([1, Op.get, 0, KEY, 0, 1]);
      return outcome(reply) === "COMPACTED" || null;
    });
  });

  /** Runs `test` while the node requires client certificates. */
  const withCertificates = async (test: () => Promise<void>): Promise<void> => {
    const plain = nodes.option("n1");
    await nodes.stop("n1");
    // This second cluster is never started. It only supplies the parsed certificate options.
    const secure = await planCluster({ nodes: 1, settings: CLIENT_MUTUAL_TLS });
    await nodes.launch("n1", { ...plain, clientCertificates: secure.option("n1").clientCertificates });
    await nodes.settled();
    await test();
    await nodes.stop("n1");
    await start(plain);
  };

  it("logs a certificate in as the user of its common name, who needs no password", async () => {
    expect(outcome(await logIn(root, { kind: "password", name: CERTIFIED, password: Buffer.of() }))).to.equal(
      "LOGIN_FAILED",
    );
    await withCertificates(async () => {
      const statusAs = async (name: string): Promise<number> =>
        (await getSecurely(nodes.endpoint("n1"), "/v1/status?hash=true", clientTls(name))).status;
      expect(await statusAs("client")).to.equal(200);
      expect(await statusAs("server"), "a certificate whose name is no user").to.equal(401);
    });
  });

  it("tells the holder of a certificate without a user which user to add", () =>
    withCertificates(async () => {
      const client = await RawClient.greeted(nodes.endpoint("n1"), clientTls("server"));
      const answers = [await client.one(REQUESTS.range), await client.one(REQUESTS.put)];
      const page = await getSecurely(nodes.endpoint("n1"), "/v1/status?hash=true", clientTls("server"));
      for (const answer of [...answers, page])
        expect(JSON.stringify(answer)).to.match(/user add .raftkv test/);
    }));

  it("does not fall back on the certificate's user after a failed login as another user (A5)", async () => {
    const ticket = await ticketOfRoot();
    const altered = `${ticket.slice(0, -8)}AAAAAAAA`;
    await withCertificates(async () => {
      /** Tries the proofs on a connection with the certificate. Returns how the last login and then a read end. */
      const tried = async (...proofs: LoginProof[]) => {
        const client = await RawClient.greeted(nodes.endpoint("n1"), clientTls("client"));
        let login = "";
        for (const proof of proofs) login = outcome(await logIn(client, proof));
        return { login, read: outcome(await client.one(REQUESTS.range)) };
      };
      const password = Buffer.from("wrong");
      const renewal = { kind: "connection" } as const;
      const wrongForItself = { kind: "password", name: CERTIFIED, password } as const;
      const wrongForRoot = { kind: "password", name: "root", password } as const;
      const wrongTicket = { kind: "ticket", ticket: altered } as const;

      expect(await tried(renewal)).to.deep.equal({ login: "ok", read: "ok" });
      expect(await tried(wrongForItself)).to.deep.equal({ login: "LOGIN_FAILED", read: "ok" });
      expect(await tried(wrongForRoot)).to.deep.equal({ login: "LOGIN_FAILED", read: "UNAUTHENTICATED" });
      expect(await tried(wrongTicket)).to.deep.equal({ login: "LOGIN_FAILED", read: "UNAUTHENTICATED" });
      expect(await tried(wrongTicket, renewal)).to.deep.equal({ login: "ok", read: "UNAUTHENTICATED" });
      expect(await tried(wrongTicket, wrongForItself)).to.deep.equal({ login: "LOGIN_FAILED", read: "ok" });
      expect(await tried({ kind: "ticket", ticket })).to.deep.equal({ login: "ok", read: "ok" });

      const greeting = await RawClient.open(nodes.endpoint("n1"), clientTls("client"));
      await greeting.hello(null, { ticket: altered });
      expect(outcome(await greeting.one(REQUESTS.range)), "a ticket in the hello").to.equal(
        "UNAUTHENTICATED",
      );
    });
  });

  it("keeps its users through a snapshot restore, but rejects the original cluster's tickets", async () => {
    const ticket = await ticketOfRoot();
    const url = `http://${nodes.endpoint("n1")}/v1/snapshot?consistency=serializable`;
    const response = await fetch(url, { headers: { authorization: `Bearer ${ticket}` } });
    const [file, dataDir] = [join(nodes.dir, "saved"), join(nodes.dir, "restored")];
    writeFileSync(file, Buffer.from(await response.arrayBuffer()));
    await nodes.stop("n1");
    const original = nodes.option("n1");
    const targets = [{ name: "n1", dataDir }];
    await restoreSnapshot({
      file,
      members: original.initialCluster,
      targets,
      bumpRevision: 0,
      markCompacted: false,
      control: true,
      onProgress: () => undefined,
    });
    await start({ ...original, dataDir });
    await expectOnlyRootMayRead();
    expect(outcome(await logIn(root, { kind: "ticket", ticket }))).to.equal("LOGIN_FAILED");
    await nodes.stop("n1");
    await start(original);
  });
});
