import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { ProtocolHandler, ProtocolHost, Logger, NodeOptions } from "@raftkv/node";
import { setImmediate } from "@raftkv/base/timers";
import { GatewayConnection } from "../gateway/gateway-connection.js";
import { answerJson } from "../gateway/json-errors.js";
import type { Route } from "../calls/call.js";
import type { EarlyConnections } from "./early-connections.js";
import { GrpcConnection } from "./grpc-connection.js";
import { serverLimits } from "../calls/limits.js";
import type { Shared } from "../calls/served-call.js";
import type { ServedConnection } from "../calls/served-connection.js";
import { ServedRoute } from "../calls/served-route.js";
import { STATUS } from "../wire/status.js";

const GATEWAY_PATH = /^\/v3(?:beta)?\/([^?]*)/;

export interface ProbeAnswer {
  readonly status: number;
  readonly text: string;
}

export interface EtcdServerOptions {
  readonly routes: readonly Route[];
  /** Returns the body of `/version`. */
  readonly versions: () => object;
  /** Returns why the member is unhealthy, or null. It must be very cheap, because `/health` is not rate-limited. */
  readonly health: (query: URLSearchParams) => string | null;
  /** Answers `/livez` and `/readyz`, and returns null for any other path. */
  readonly probe?: (path: string, query: URLSearchParams) => Promise<ProbeAnswer> | null;
  /** If omitted, connections are served immediately, even while the node is starting. */
  readonly early?: EarlyConnections;
  readonly options: NodeOptions;
  readonly logger: Pick<Logger, "error">;
}

/** Serves the routes over gRPC and as JSON, on the connections that the node's `ConnectionGate` passes to it. */
export class EtcdServer implements ProtocolHandler {
  readonly #options: EtcdServerOptions;
  readonly #shared: Shared;
  /** The number of further connections that may widen their HTTP/2 flow-control window (see `WideWindow`). */
  readonly #widePermits: { free: number };
  readonly #byPath = new Map<string, ServedRoute>();
  readonly #byJsonPath = new Map<string, ServedRoute>();
  readonly #connections = new Map<Socket, ServedConnection>();
  #connectionsToFlush: GrpcConnection[] = [];
  #isFlushScheduled = false;

  constructor(options: EtcdServerOptions) {
    this.#options = options;
    this.#shared = {
      limits: serverLimits(options.options),
      streams: { open: 0 },
      bufferedBytes: 0,
      onBug: (error) =>
        options.logger.error({ error: (error as Error).stack }, `an etcd API call failed: ${String(error)}`),
    };
    this.#widePermits = { free: this.#shared.limits.wideConnections };
    for (const route of options.routes) {
      const served = new ServedRoute(route);
      this.#byPath.set(route.method.path, served);
      for (const path of route.method.jsonPaths) this.#byJsonPath.set(path, served);
    }
  }

  /** Takes over an HTTP/2 socket, from which `head` was already read. With a `refusal`, all its calls fail. */
  connect(socket: Socket, head: Buffer, host: ProtocolHost, refusal: string | null): void {
    const { early } = this.#options;
    if (early === undefined || refusal !== null) this.#open(socket, host, refusal).start(head);
    else if (host.mayWantPages(socket)) {
      // This connection may carry health probes, which cannot wait for startup, so only its gRPC calls are held.
      const connection = this.#open(socket, host, null);
      early.whenStarted(socket, connection.holdCalls());
      connection.start(head);
    } else early.whenStarted(socket.pause(), () => this.#open(socket.resume(), host, null).start(head));
  }

  #open(socket: Socket, host: ProtocolHost, refusal: string | null): GrpcConnection {
    const connection = new GrpcConnection(socket, {
      shared: this.#shared,
      host,
      routes: this.#byPath,
      widePermits: this.#widePermits,
      refusal: refusal === null ? null : { code: STATUS.unauthenticated, message: refusal },
      onDirty: (dirty) => this.#flushSoon(dirty),
      jsonRoute: (url) => this.#jsonRoute(url),
    });
    return this.#register(connection);
  }

  isCall({ url = "" }: IncomingMessage): boolean {
    return GATEWAY_PATH.test(url);
  }

  get isAnswering(): boolean {
    for (const connection of this.#connections.values()) if (connection.isAnswering) return true;
    return false;
  }

  call(request: IncomingMessage, response: ServerResponse, host: ProtocolHost): void {
    const { socket, url = "" } = request;
    const openConnection = this.#connections.get(socket) as GatewayConnection | undefined;
    const connection = openConnection ?? this.#register(new GatewayConnection(socket, this.#shared, host));
    connection.serve(request, response, this.#jsonRoute(url) ?? undefined);
  }

  serveHttp({ url = "" }: IncomingMessage, response: ServerResponse): boolean {
    const [path = "", query] = url.split("?");
    if (path === "/version") {
      answerJson(response, 200, JSON.stringify(this.#options.versions()));
      return true;
    }
    const answer = this.#options.probe?.(path, new URLSearchParams(query)) ?? null;
    answer
      ?.then(({ status, text }) => response.writeHead(status, { "content-type": "text/plain" }).end(text))
      .catch((error: unknown) => this.#shared.onBug(error));
    return answer !== null;
  }

  health(query: URLSearchParams): Record<string, string> {
    const reason = this.#options.health(query);
    return { health: String(reason === null), reason: reason ?? "" };
  }

  callCounts(): ReturnType<Required<ProtocolHandler>["callCounts"]> {
    return [...this.#byPath.values()].flatMap((served) => served.counts());
  }

  goAway(): void {
    this.#options.early?.release();
    for (const connection of this.#connections.values()) connection.goAway();
    this.flush();
  }

  /** Writes pending responses now instead of at the end of the event-loop turn. */
  flush(): void {
    const dirty = this.#connectionsToFlush;
    if (dirty.length === 0) return;
    this.#connectionsToFlush = [];
    for (const connection of dirty) connection.flush();
  }

  /** Returns the route for a URL: undefined for an unknown gateway path, null for a path outside the gateway. */
  #jsonRoute(url: string): ServedRoute | undefined | null {
    const path = GATEWAY_PATH.exec(url)?.[1];
    return path === undefined ? null : this.#byJsonPath.get(path);
  }

  #flushSoon(connection: GrpcConnection): void {
    this.#connectionsToFlush.push(connection);
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    setImmediate(() => {
      this.#isFlushScheduled = false;
      this.flush();
    });
  }

  #register<Entering extends ServedConnection>(connection: Entering): Entering {
    const { host, socket } = connection;
    this.#connections.set(socket, connection);
    socket.once("close", () => this.#connections.delete(socket));
    host.enter(connection);
    return connection;
  }
}
