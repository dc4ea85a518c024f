import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";

/** The fate of a node's response. `cut` drops it and closes the connection, and `swallow` drops it silently. */
export type Fate = "deliver" | "cut" | "swallow";

/** A client's first two messages are the WebSocket upgrade and the hello. Requests start with the third. */
const HANDSHAKE_MESSAGES = 2;

/** A proxy to a node's client address that delivers every request but may lose responses. */
export class LossyLink {
  readonly address: string;
  readonly #close: () => Promise<void>;

  private constructor(address: string, close: () => Promise<void>) {
    this.address = address;
    this.#close = close;
  }

  /** @param fate is called for each chunk from the node. `answers` is false during the handshake. */
  static async to(target: string, fate: (answers: boolean) => Fate): Promise<LossyLink> {
    const [host, port] = target.split(":");
    const sockets = new Set<Socket>();
    const server = createServer((client) => {
      const node = connect(Number(port), host);
      const ends = [client, node];
      const cut = (): void => ends.forEach((end) => end.destroy());
      let sent = 0;
      // Once a chunk has been dropped, the rest of the stream is unusable.
      let torn = false;
      client.on("data", (data) => {
        sent += 1;
        node.write(data);
      });
      node.on("data", (data) => {
        const its = fate(sent > HANDSHAKE_MESSAGES);
        if (its === "swallow") torn = true;
        else if (its === "cut" || torn) cut();
        else client.write(data);
      });
      for (const end of ends) {
        end.setNoDelay(true);
        sockets.add(end);
        end.on("error", () => {});
        end.on("close", () => {
          sockets.delete(end);
          cut();
        });
      }
    });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    return new LossyLink(`127.0.0.1:${(server.address() as AddressInfo).port}`, async () => {
      const closed = once(server, "close");
      server.close();
      for (const socket of sockets) socket.destroy();
      await closed;
    });
  }

  close(): Promise<void> {
    return this.#close();
  }
}
