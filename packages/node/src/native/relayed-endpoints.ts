import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { ClientOrigin } from "@raftkv/protocol/peer";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";
import type { Authority } from "../auth/authority.js";
import { NEEDS } from "../auth/needs.js";
import type { ClientAddress } from "../net/client-address.js";
import { createHttpServer } from "../net/http-server.js";

type EndpointAddress = Pick<ClientAddress, "admit" | "serveHttp"> & {
  readonly limits: { readonly handshakeMs: number };
};

/** The upgrade only opens the tunnel. Plain HTTP follows, not WebSocket frames. */
const UPGRADED = "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n";

/**
 * Serves one HTTP request for an endpoint, such as `/health`, tunnelled through an upgraded connection. Members relay such
 * connections to each other, so an operator who reaches only one member can query all. The target member checks the
 * login and answers as it does at its own address (C13).
 */
export class RelayedEndpoints {
  readonly #address: EndpointAddress;
  readonly #authority: Pick<Authority, "vouch">;
  /** This server only parses, and never listens. */
  readonly #http: Server;
  /** Maps each connection that has not sent its request yet to a function that cancels its deadline. */
  readonly #deadlineCancels = new WeakMap<Socket, () => void>();

  constructor(address: EndpointAddress, authority: Pick<Authority, "vouch">) {
    this.#address = address;
    this.#authority = authority;
    this.#http = createHttpServer(address.limits.handshakeMs, null);
    this.#http.on("request", (request, response) => this.#request(request, response));
  }

  serve(socket: Socket, origin: ClientOrigin): void {
    if (!this.#address.admit(socket)) return void socket.destroy();
    // The socket's own certificate is the relaying member's, and must not become the client's login.
    this.#authority.vouch(socket, origin);
    const timer = setTimeout(() => socket.destroy(), this.#address.limits.handshakeMs);
    const cancel = (): void => clearTimeout(timer);
    this.#deadlineCancels.set(socket.once("close", cancel), cancel);
    this.#http.emit("connection", socket);
    socket.write(UPGRADED);
  }

  #request(request: IncomingMessage, response: ServerResponse): void {
    const { socket, url = "" } = request;
    this.#deadlineCancels.get(socket)?.();
    // A tunnel carries one request, so a second one closes it.
    if (!this.#deadlineCancels.delete(socket)) return void socket.destroy();
    response.setHeader("connection", "close");
    // Only the node's own endpoints, which `NEEDS.http` lists, are served. The web console is left out, because its
    // mode depends on the address on which the node listens, and a tunnel would bypass that.
    if (Object.hasOwn(NEEDS.http, url.split("?")[0] ?? "")) this.#address.serveHttp(request, response);
    else response.writeHead(404).end();
  }
}
