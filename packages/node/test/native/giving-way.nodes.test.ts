import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { pemFile } from "@raftkv/kit";

describe("a waiting connection that a node with TLS evicts for a newer one (C7)", () => {
  let cluster: LocalNodes;
  let address: { readonly host: string; readonly port: number };

  before(async () => {
    const files = { certFile: pemFile("server"), keyFile: pemFile("server-key") };

    cluster = await startCluster({ nodes: 1, settings: { ...files, maxWaitingConnections: 1 } });
    address = { host: "127.0.0.1", port: Number(cluster.endpoint("n1").split(":").at(-1)) };
  });
  after(() => cluster.close());

  /** Opens a connection that evicts `socket`, and returns the data that `socket` receives before it is closed. */
  async function evict(socket: Socket): Promise<string> {
    let said = "";
    socket.on("error", () => {}).on("data", (data: Buffer) => (said += data.toString("latin1")));
    const newer = connect(address).on("error", () => {});
    await new Promise((resolve) => socket.once("close", resolve));
    newer.destroy();
    return said;
  }

  it("gets a 503 over TLS if its handshake is complete", async () => {
    const socket = connectSecurely({ ...address, ca: readFileSync(pemFile("ca")) });
    // An answer shows that the node has finished the handshake too.
    socket.write("HEAD /health HTTP/1.1\r\nhost: n1\r\n\r\n");
    await once(socket, "data");
    expect(await evict(socket)).to.match(/^HTTP\/1\.1 503 Too Many Connections\r\n/);
  });

  it("gets nothing before the handshake, since plain HTTP would make a client give up on the node", async () => {
    const socket = connect(address);
    await once(socket, "connect");
    expect(await evict(socket)).to.equal("");
  });
});
