import type { Server } from "node:http";
import { NEEDS } from "../auth/needs.js";
import { ConnectionGate } from "../net/connection-gate.js";
import type { ConnectionGateOptions } from "../net/connection-gate.js";
import { listen } from "../net/listen.js";
import { refuseUpgrade } from "../net/refuse-upgrade.js";
import type { HostPort } from "../settings/host-port.js";
import { createHttpServer } from "../net/http-server.js";

/** This address checks no certificates or passwords (C9), so it serves only the pages that need no login. */
const PROBES = new Set(
  Object.keys(NEEDS.http).filter((path) => NEEDS.http[path] === "anybody" && path !== "/version"),
);
const CLOSED = "--status-access closes /metrics here: ask the client address, which takes a login\n";
const NOT_HERE = "this address has only /metrics, /health, /ready, /voting, /reached, /livez and /readyz\n";
/** The limit on connections and on concurrent requests. Only scrapers and probes use this address. */
const CONNECTIONS_MAX = 32;

interface MetricsListenerOptions extends Pick<
  ConnectionGateOptions,
  "lines" | "onRequest" | "onTurnedAway" | "scheduler"
> {
  readonly areMetricsOpen: boolean;
}

/** Serves `--listen-metrics`: plain HTTP for Prometheus and health probes, which may lack a client certificate. */
export class MetricsListener {
  readonly #http: Server;
  readonly #gate: ConnectionGate;

  constructor(
    { handshakeMs, silenceMs }: { readonly handshakeMs: number; readonly silenceMs: number },
    { areMetricsOpen, lines, onRequest, onTurnedAway, scheduler }: MetricsListenerOptions,
  ) {
    this.#http = createHttpServer(handshakeMs, null);
    this.#gate = new ConnectionGate({
      who: "clients",
      handshakeMs,
      waitingMax: CONNECTIONS_MAX,
      requestsMax: CONNECTIONS_MAX,
      unreadMs: silenceMs,
      lines,
      scheduler,
      onTurnedAway,
      onRequest(request, response) {
        const [path = ""] = (request.url ?? "").split("?");
        const isMetrics = path === "/metrics";
        if (isMetrics ? areMetricsOpen : PROBES.has(path)) return onRequest(request, response);
        response.writeHead(isMetrics ? 403 : 404, { "content-type": "text/plain" });
        return void response.end(isMetrics ? CLOSED : NOT_HERE);
      },
      onUpgrade: (_request, socket) =>
        refuseUpgrade(socket, "HTTP/1.1 404 Not Found\r\nconnection: close\r\n\r\n"),
      wantsCertificates: false,
    });
    this.#gate.guard(this.#http);
  }

  /** @throws {ListenError} */
  async listen(address: HostPort): Promise<void> {
    await listen(this.#http, address);
  }

  look(nowMs: number): void {
    this.#gate.look(nowMs);
  }

  close(): void {
    this.#http.close();
    this.#http.closeAllConnections();
    this.#gate.close();
  }
}
