import type { Server } from "node:http";
import { Door } from "../door/door.js";
import type { DoorOptions } from "../door/door.js";
import { listen } from "../door/listen.js";
import { refuseUpgrade } from "../door/refuse-upgrade.js";
import type { HostPort } from "../settings/host-port.js";
import { createHttpServer } from "./http-server.js";

/** Nothing else is served here, since nobody shows a certificate (C9). */
const PAGES = /^\/(?:metrics|health|ready|(?:livez|readyz)(?:\/\w+)?)(?:\?|$)/;
/** Connections, and requests under way. Only scrapers and probes come. */
const VISITORS_MAX = 32;

/** The address of `--listen-metrics`: plain HTTP for Prometheus and for probes, which may have no client certificate. */
export class MetricsListener {
  readonly #http: Server;
  readonly #door: Door;

  constructor(
    { handshakeMs, silenceMs }: { readonly handshakeMs: number; readonly silenceMs: number },
    { lines, onRequest, onTurnedAway }: Pick<DoorOptions, "lines" | "onRequest" | "onTurnedAway">,
  ) {
    this.#http = createHttpServer(handshakeMs, null);
    this.#door = new Door({
      who: "clients",
      handshakeMs,
      waitingMax: VISITORS_MAX,
      requestsMax: VISITORS_MAX,
      unreadMs: silenceMs,
      lines,
      onTurnedAway,
      onRequest(request, response) {
        if (PAGES.test(request.url ?? "")) return onRequest(request, response);
        response.writeHead(404, { "content-type": "text/plain" });
        return void response.end("this address has only /metrics, /health, /ready, /livez and /readyz\n");
      },
      onUpgrade: (_request, socket) =>
        refuseUpgrade(socket, "HTTP/1.1 404 Not Found\r\nconnection: close\r\n\r\n"),
      wantsCertificates: false,
    });
    this.#door.guard(this.#http);
  }

  /** @throws {ListenError} */
  async listen(address: HostPort): Promise<void> {
    await listen(this.#http, address);
  }

  look(nowMs: number): void {
    this.#door.look(nowMs);
  }

  close(): void {
    this.#http.close();
    this.#http.closeAllConnections();
    this.#door.close();
  }
}
