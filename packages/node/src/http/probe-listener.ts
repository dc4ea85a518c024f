import type { Server } from "node:http";
import { NEEDS } from "../auth/needs.js";
import { ConnectionGate } from "../net/connection-gate.js";
import type { ConnectionGateOptions } from "../net/connection-gate.js";
import { listen } from "../net/listen.js";
import { refuseWithStatus } from "../net/refuse-upgrade.js";
import type { LiveCertificates } from "../net/tls/live-certificates.js";
import { formatHostPort } from "../settings/host-port.js";
import type { HostPort } from "../settings/host-port.js";
import { createHttpServer } from "../net/http-server.js";

/** The metrics address checks no certificates or passwords (C9), so it serves only the endpoints that need no login. */
const PROBES = new Set(
  Object.keys(NEEDS.http).filter((path) => NEEDS.http[path] === "anybody" && path !== "/version"),
);
const CLOSED = "--status-access closes /metrics here: ask the client address, which takes a login\n";
const NOT_HERE = "this address has only /metrics, /health, /ready, /voting, /reached, /livez and /readyz\n";
/** The limit on connections and on concurrent requests. Only scrapers and probes use these addresses. */
const CONNECTIONS_MAX = 32;

/** Returns the answer to a path that the address does not serve, or null. */
type Refuse = (path: string) => {
  readonly status: number;
  readonly type: string;
  readonly body: string;
  readonly statusLine?: string;
} | null;

/** `--listen-metrics` is plain HTTP for Prometheus and health probes, which may lack a client certificate. */
export function atMetricsAddress(areMetricsOpen: boolean): Refuse {
  return (path) => {
    if (path === "/metrics") return areMetricsOpen ? null : { status: 403, type: "text/plain", body: CLOSED };
    return PROBES.has(path) ? null : { status: 404, type: "text/plain", body: NOT_HERE };
  };
}

/** During a drill, the usual client address answers only the probes with which a supervisor watches the start (R40). */
export function besideDrill(address: HostPort): Refuse {
  const error = `this node runs a drill, which serves only at ${formatHostPort(address)}`;
  const refusal = {
    status: 503,
    // The status is 410, because the native client would take a 503 for a full node.
    statusLine: `410 this node runs a drill, which serves only at port ${address.port}`,
    type: "application/json",
    body: `${JSON.stringify({ code: "UNAVAILABLE", error })}\n`,
  };
  return (path) => (["/health", "/livez", "/ready"].includes(path) ? null : refusal);
}

interface ProbeListenerOptions extends Pick<
  ConnectionGateOptions,
  "lines" | "onRequest" | "onTurnedAway" | "scheduler"
> {
  readonly certificates: LiveCertificates | null;
  readonly refuse: Refuse;
}

/** Listens at an address that serves a few endpoints, and no data. */
export class ProbeListener {
  readonly #http: Server;
  readonly #gate: ConnectionGate;

  constructor(
    { handshakeMs, silenceMs }: { readonly handshakeMs: number; readonly silenceMs: number },
    { certificates, lines, onRequest, onTurnedAway, refuse, scheduler }: ProbeListenerOptions,
  ) {
    this.#http = createHttpServer(handshakeMs, certificates);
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
        const refusal = refuse(path);
        if (refusal === null) return onRequest(request, response);
        response.writeHead(refusal.status, { "content-type": refusal.type });
        return void response.end(refusal.body);
      },
      onUpgrade: (_request, socket) => refuseWithStatus(socket, refuse("/")?.statusLine ?? "404 Not Found"),
      wantsCertificates: certificates?.areWanted ?? false,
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
