import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { failure, until } from "@raftkv/kit";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { RELAYED_HEADER, RELAY_PATH, decodeRelayed, encodeRelayed } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { WebSocket } from "ws";
import { CLIENT_MUTUAL_TLS, PEER_TLS, clientTls } from "../support/certificates.js";

/**
 * Starts three nodes that all advertise the client address of another cluster. A client therefore cannot reach the
 * leader directly, and a follower must relay its connection.
 */
async function hiddenCluster(settings: Readonly<Record<string, string>>) {
  const other = await startCluster({ nodes: 1, settings });
  const cluster = await planCluster({ settings: { ...settings, advertiseClient: other.endpoint("n1") } });
  const { name } = await cluster.start();
  return { cluster, other, follower: name === "n1" ? "n2" : "n1" };
}

describe("a relayed client (C13)", () => {
  it("acts as its certificate's user, and writes to its own cluster instead of the advertised one @long", async () => {
    const { cluster, follower, other } = await hiddenCluster({ ...CLIENT_MUTUAL_TLS, ...PEER_TLS });
    const options = { endpoints: [cluster.endpoint(follower)], tls: clientTls() };
    const { auth } = await cluster.connect({ ...options, user: "root", password: "of root" });
    await auth.addUser("root", "of root");
    await auth.grant("root", "root");
    await auth.addRole("own");
    await auth.allow("own", "readwrite", { prefix: "own/" });
    await auth.addUser("raftkv test client", null);
    await auth.grant("raftkv test client", "own");
    await auth.enable();
    const client = await cluster.connect(options);
    const value = Buffer.alloc(1_000_000, 7);
    await Promise.all([1, 2, 3, 4].map(() => client.put("own/k", value, { previous: true })));
    expect((await client.get("own/k"))?.version).to.equal(4);
    expect((await failure(client.put("foreign", "v"))).code).to.equal("PERMISSION_DENIED");
    expect((await failure(client.members.transferLeadership())).code).to.equal("PERMISSION_DENIED");
    expect((await other.status("n1")).keys).to.equal(0);
  });

  it("needs a certificate if the leader wants one, although the relaying node does not @long", async () => {
    const { cluster, follower } = await hiddenCluster({ ...CLIENT_MUTUAL_TLS, ...PEER_TLS });
    const { clientCertificates } = cluster.option(follower);
    cluster.change(follower, { clientCertificates: { ...clientCertificates!, ca: null } });
    await cluster.restart(follower);
    const client = await cluster.connect({ endpoints: [cluster.endpoint(follower)], tls: clientTls(null) });
    await until("the leader's refusal is reported", async () => {
      const { code, message } = await failure(client.put("k", "v", { timeoutMs: 300 }));
      expect(code).to.be.oneOf(["UNAVAILABLE", "TIMEOUT"]);
      return /as a relay: .*certificate: none was shown/.test(message);
    });
  });

  it("is accepted only if the relaying server is a member of the cluster", async () => {
    const cluster: LocalNodes = await startCluster({ nodes: 1 });
    const { clusterId, serverId } = await cluster.status("n1");
    const { host, port } = cluster.option("n1").listenPeer;
    const statusOf = async (header: string): Promise<number | undefined> => {
      const socket = new WebSocket(`ws://${host}:${port}${RELAY_PATH}`, {
        headers: { [RELAYED_HEADER]: header },
      });
      const refused = once(socket, "unexpected-response").then((both) => both[1] as IncomingMessage);
      const upgraded = once(socket, "upgrade").then((one) => one[0] as IncomingMessage);
      const { statusCode } = await Promise.race([refused, upgraded]);
      socket.on("error", () => undefined).terminate();
      return statusCode;
    };
    const client = { address: "127.0.0.1", port: 1, isCertified: true, commonName: "root", isMember: false };
    const member = { clusterId: clusterId ?? "", serverId, client };
    const ofMember = { ...member, client: { ...client, isMember: true } };
    for (const one of [member, ofMember]) expect(decodeRelayed(encodeRelayed(one))).to.deep.equal(one);
    expect(await statusOf(encodeRelayed(member))).to.equal(101);
    const strangers = [
      encodeRelayed({ ...member, clusterId: "c" }),
      encodeRelayed({ ...member, serverId: "s" }),
    ];
    for (const header of [...strangers, "", "kQE=", "not base64"])
      expect(await statusOf(header)).to.equal(502);
  });
});
