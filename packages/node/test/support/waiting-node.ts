import { LOG_FORMAT } from "@raftkv/fsm";
import { PEER_VERSION_MAX, encodePeerWelcome } from "@raftkv/protocol/peer";
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { WebSocketServer } from "ws";

/** A fake node that waits to be added to a cluster. It answers peer handshakes, and does nothing else. */
export class WaitingNode {
  readonly identity: PeerIdentity;
  /** The number of connections on which the other side has processed this node's welcome. */
  greeted = 0;
  readonly #sockets: WebSocketServer;

  private constructor(name: string, port: number) {
    const peer = `127.0.0.1:${port}`;
    const serverId = "2222222222222222";
    this.identity = {
      clusterId: null,
      name,
      serverId,
      advertisePeer: peer,
      advertiseClient: "127.0.0.1:7402",
      members: [{ name, serverId, peer, client: null, witness: false }],
      membersIndex: 0,
      restored: null,
      logFormat: LOG_FORMAT,
    };
    this.#sockets = new WebSocketServer({ host: "127.0.0.1", port, perMessageDeflate: false });
    this.#sockets.on("connection", (socket) => {
      socket.on("error", () => undefined);
      socket.once("pong", () => (this.greeted += 1));
      socket.once("message", () => {
        socket.send(encodePeerWelcome(this.identity, PEER_VERSION_MAX));
        // The ping follows the welcome, so a pong shows that the welcome was processed.
        socket.ping();
      });
    });
  }

  static async listen(name: string, port: number): Promise<WaitingNode> {
    const node = new WaitingNode(name, port);
    await new Promise<void>((resolve, reject) => {
      node.#sockets.once("listening", () => resolve());
      node.#sockets.once("error", reject);
    });
    return node;
  }

  get peer(): string {
    return this.identity.advertisePeer;
  }

  get connections(): number {
    return this.#sockets.clients.size;
  }

  /** Closes all connections, but keeps listening. */
  cut(): void {
    for (const socket of this.#sockets.clients) socket.terminate();
  }

  close(): void {
    this.cut();
    this.#sockets.close();
  }
}
