import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo, Server, Socket } from "node:net";
import { PEER_NAME_HEADER } from "@raftkv/node/internal/light";

/** A real upgrade request is far shorter than this. */
const HEAD_BYTES_MAX = 8 * 1024;
const HEAD_END = "\r\n\r\n";
const NAME = new RegExp(`^${PEER_NAME_HEADER}:[ \\t]*(\\S+)[ \\t]*$`, "im");

/** A listening port that stands in for a node's address, and passes each connection to a callback. */
export class Listener {
  readonly address: string;
  readonly #server: Server;
  readonly #open = new Set<Socket>();

  private constructor(server: Server, take: (inner: Socket) => void) {
    this.#server = server;
    this.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    server.on("connection", (inner) => {
      this.#open.add(inner);
      inner.on("close", () => this.#open.delete(inner));
      inner.on("error", () => {});
      take(inner);
    });
  }

  static async open(take: (inner: Socket) => void, port = 0): Promise<Listener> {
    const server = createServer();
    server.listen(port, "127.0.0.1");
    await once(server, "listening");
    return new Listener(server, take);
  }

  async close(): Promise<void> {
    const closed = once(this.#server, "close");
    this.#server.close();
    for (const inner of this.#open) inner.destroy();
    await closed;
  }
}

export interface Reception {
  /** Called with the sender's name. All of the connection's bytes can still be read from the socket. */
  readonly onSender: (name: string) => void;
  readonly onUnknownSender: (why: string) => void;
}

/**
 * Identifies the calling node from a header of its upgrade request. The address cannot identify it, because all members
 * dial a node at the same address.
 */
export function readSender(inner: Socket, { onSender, onUnknownSender }: Reception): void {
  let head = Buffer.alloc(0);
  const onData = (data: Buffer): void => {
    head = Buffer.concat([head, data]);
    const end = head.indexOf(HEAD_END);
    if (end < 0 && head.length < HEAD_BYTES_MAX) return;
    inner.off("data", onData);
    inner.pause();
    const name = end < 0 ? undefined : NAME.exec(head.toString("latin1", 0, end))?.[1];
    if (name === undefined) {
      onUnknownSender(`begins with ${JSON.stringify(head.toString("latin1", 0, 60))}`);
      return;
    }
    inner.unshift(head);
    onSender(name);
  };
  inner.on("data", onData);
}
