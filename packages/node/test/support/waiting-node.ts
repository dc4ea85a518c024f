import { LOG_FORMAT } from "@raftkv/fsm";
import { PEER_VERSION_MAX, encodePeerWelcome } from "@raftkv/protocol";
import type { PeerIdentity } from "@raftkv/protocol";
import { WebSocketServer } from "ws";

/** A node that waits to be taken in: it answers whoever dials it, and takes part in nothing. */
export class WaitingNode {
  readonly identity: PeerIdentity;
  /** Connections over which its answer was read. */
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

  /** Ends all connections; others may come. */
  cut(): void {
    for (const socket of this.#sockets.clients) socket.terminate();
  }

  close(): void {
    this.cut();
    this.#sockets.close();
  }
}
