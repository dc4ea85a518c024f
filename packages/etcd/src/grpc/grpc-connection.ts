import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { ProtocolHost } from "@raftkv/node";
import type { GatewayCall } from "../gateway/gateway-call.js";
import { gatewayCallOf } from "../gateway/gateway-request.js";
import { Http2Exchange } from "../gateway/http2-exchange.js";
import { Http2Connection } from "../http2/connection.js";
import type { Http2Events } from "../http2/connection.js";
import { ERROR } from "../http2/errors.js";
import type { ConnectionError } from "../http2/errors.js";
import { headerValue } from "../http2/header-field.js";
import type { RequestHead } from "../http2/request-head.js";
import type { Stream, StreamListener } from "../http2/stream.js";
import type { Streams } from "../http2/streams.js";
import { GrpcCall } from "./grpc-call.js";
import { LongMessages } from "./long-messages.js";
import { trailersOf } from "./response-headers.js";
import { WideWindow } from "./wide-window.js";
import { TIGHT_WINDOW_BYTES } from "../calls/limits.js";
import { CALL_WORK_BYTES } from "../calls/served-call.js";
import { CANCELED, ServedConnection } from "../calls/served-connection.js";
import type { Shared } from "../calls/served-call.js";
import type { ServedRoute } from "../calls/served-route.js";
import { SERVER_STOPPED, STATUS } from "../wire/status.js";
import type { Status } from "../wire/status.js";
import { timeoutMsOf } from "../calls/timeout.js";

/** Every connection may have this many calls, even when the server-wide limit has been reached. */
const CALLS_MIN = 64;
/** Every connection may buffer this much before its windows become tight. */
const BUFFERED_BYTES_MIN = 256 * 1024;
const TOO_MANY_CALLS: Status = { code: STATUS.resourceExhausted, message: "etcdserver: too many requests" };
const GRPC = /^application\/grpc(?:$|[+;])/i;

export interface GrpcConnectionOptions {
  readonly shared: Shared;
  readonly host: ProtocolHost;
  readonly routes: ReadonlyMap<string, ServedRoute>;
  /** Returns the route for a URL: undefined for an unknown gateway path, null for a path outside the gateway. */
  readonly jsonRoute: (url: string) => ServedRoute | undefined | null;
  /** If not null, every call fails with this status. */
  readonly refusal: Status | null;
  /** The number of further connections that may enlarge their streams' flow-control windows (see `WideWindow`). */
  readonly widePermits: { free: number };
  readonly onDirty: (connection: GrpcConnection) => void;
}

/**
 * Serves one HTTP/2 connection. A request is a gRPC call, a call of the JSON gateway, or a request for one of the
 * node's HTTP pages. The last two run through an `Http2Exchange`, which imitates `node:http`.
 *
 * The `on…` methods are called by `Http2Connection`. The node calls `hold` to throttle the connection, by the CPU cost
 * that `worked` reports, and `look` periodically for the timeouts. The calls report the memory that they retain, and
 * `WideWindow` enlarges the flow-control windows of a distant client unless its requests pile up.
 */
export class GrpcConnection extends ServedConnection implements Http2Events {
  readonly streams: Streams;
  /** A message is "long" if it exceeds a stream's window. This lets only a few of them arrive at a time. */
  readonly longMessages: LongMessages;
  /**
   * Whether streams start with a tiny window, so that nearly all messages are long and take turns (E5). Withholding the
   * connection's window would stop renewals too, and could leave every one of the interleaved messages incomplete.
   */
  isTight = false;
  readonly #options: GrpcConnectionOptions;
  readonly #http2: Http2Connection;
  readonly #wideWindow: WideWindow;
  readonly #mayBeBrowser: boolean;
  /** The non-gRPC requests, each mapped to its gateway call if it has one. */
  readonly #exchanges = new Map<Http2Exchange, GatewayCall | null>();
  /** The memory that the calls retain for undispatched requests and long headers. */
  #keptBytes = 0;
  #areCallsHeld = false;

  constructor(socket: Socket, options: GrpcConnectionOptions) {
    super(socket, options.shared, options.host);
    const { limits } = options.shared;
    this.#options = options;
    this.#mayBeBrowser = options.host.mayWantPages(socket);
    this.#http2 = new Http2Connection(socket, limits.http2, options.shared.streams, this);
    this.streams = this.#http2.streams;
    this.longMessages = new LongMessages(limits.longMessagesBytes);
    const wideBytes = Math.min(limits.messageBytes, limits.longMessagesBytes);
    this.#wideWindow = new WideWindow(this.streams, wideBytes, options.widePermits);
    socket.once("close", () => this.#wideWindow.close());
  }

  get unsentBytes(): number {
    return this.socket.destroyed ? 0 : this.#http2.unsentBytes;
  }

  get partialBytes(): number {
    let bytes = this.#keptBytes + this.#http2.partialBytes;
    for (const [exchange, call] of this.#exchanges) bytes += exchange.keptBytes + (call?.keptBytes ?? 0);
    return this.socket.destroyed ? 0 : bytes;
  }

  override get isAnswering(): boolean {
    return super.isAnswering || [...this.#exchanges.keys()].some(({ hasBegun }) => !hasBegun);
  }

  protected get backlogBytes(): number {
    return this.#http2.backlogBytes;
  }

  start(head: Buffer): void {
    this.socket.setNoDelay(true);
    this.#http2.start(head);
  }

  /** Holds gRPC calls until the returned function is called. HTTP pages and JSON calls are still served. */
  holdCalls(): () => void {
    this.#areCallsHeld = true;
    return () => {
      this.#areCallsHeld = false;
      for (const call of this.calls.all()) {
        if (call.isGateway || call.isOver) continue;
        call.resume();
        call.open();
      }
    };
  }

  flush(): void {
    this.#http2.flush();
  }

  /** Records a change in the memory that a call retains. `grownBytes` is negative when the call frees some. */
  buffered(grownBytes: number): void {
    this.#keptBytes += grownBytes;
    this.shared.bufferedBytes += grownBytes;
    if (grownBytes <= 0) return;
    if (this.#areRequestsPilingUp) this.#wideWindow.narrow();
    if (this.#buffersTooMuch) this.#setTight(true);
    this.host.received(grownBytes);
  }

  longMessageArrived(): void {
    if (!this.#areRequestsPilingUp) this.#wideWindow.use(this.#http2.lastReadAtMs);
  }

  bodyReceived(bytes: number, workBytes: number): void {
    this.nowMs = Math.max(this.nowMs, this.#http2.lastReadAtMs);
    this.host.received(bytes);
    this.worked(workBytes);
  }

  read(request: IncomingMessage, isWanted: boolean): void {
    if (isWanted) request.resume();
    else request.pause();
  }

  override hold(isHeld: boolean): void {
    super.hold(isHeld);
    this.#http2.hold(isHeld);
  }

  override look(nowMs: number, wasAsleep: boolean, silenceMs: number): void {
    super.look(nowMs, wasAsleep, silenceMs);
    if (!this.#buffersTooMuch && !this.longMessages.hasWaiting) this.#setTight(false);
    this.#wideWindow.look(nowMs, this.#areRequestsPilingUp);
    const why = this.#http2.look(nowMs, wasAsleep, silenceMs);
    if (why !== null) this.drop(why);
    else if (this.#wideWindow.isIgnored(nowMs, silenceMs, !wasAsleep && !this.isHeld))
      this.drop("it did not acknowledge the settings");
  }

  override goAway(): void {
    this.#http2.goAway(SERVER_STOPPED.message);
    super.goAway();
  }

  onRequest(stream: Stream, head: RequestHead): StreamListener | null {
    const { limits, streams } = this.shared;
    if (this.streams.size > CALLS_MIN && streams.open > limits.allCalls)
      return this.#refuse(stream, TOO_MANY_CALLS);
    if (!this.#isGrpc(head)) return this.#serveHttp(stream, head);
    const { refusal, routes } = this.#options;
    if (refusal !== null) return this.#refuse(stream, refusal);
    const served = routes.get(head.path);
    if (served === undefined)
      return this.#refuse(stream, { code: STATUS.unimplemented, message: `unknown method ${head.path}` });
    const timeoutMs = timeoutMsOf(headerValue(head.fields, "grpc-timeout"));
    if (Number.isNaN(timeoutMs))
      return this.#refuse(stream, { code: STATUS.internal, message: "malformed grpc-timeout" });
    this.nowMs = Math.max(this.nowMs, this.#http2.lastReadAtMs);
    const call = new GrpcCall(this, stream, head, served, this.nowMs + timeoutMs);
    this.began(call);
    if (this.#areCallsHeld) call.pause();
    else call.open();
    return call;
  }

  onWork(bytes: number): void {
    this.worked(bytes);
  }

  onDirty(): void {
    this.#options.onDirty(this);
  }

  onProgress(): void {
    this.wake();
  }

  onFault({ code, message }: ConnectionError): void {
    const kind =
      code === ERROR.enhanceYourCalm ? "it exceeded an HTTP/2 limit" : "it violated the HTTP/2 protocol";
    this.host.cut(this, kind, `${kind}: ${message}`);
  }

  onBug(error: unknown): void {
    this.shared.onBug(error);
  }

  /** Whether this connection's requests are piling up in memory. */
  get #areRequestsPilingUp(): boolean {
    return (
      this.isTight || this.longMessages.hasWaiting || this.#keptBytes > this.shared.limits.longMessagesBytes
    );
  }

  get #buffersTooMuch(): boolean {
    const { bufferedBytes, limits } = this.shared;
    return this.#keptBytes > BUFFERED_BYTES_MIN && bufferedBytes > limits.allBufferedBytes;
  }

  #setTight(isTight: boolean): void {
    if (isTight === this.isTight) return;
    this.isTight = isTight;
    this.#wideWindow.narrow();
    this.streams.resize(isTight ? TIGHT_WINDOW_BYTES : this.shared.limits.http2.windowBytes);
  }

  #isGrpc({ fields, method }: RequestHead): boolean {
    const type = headerValue(fields, "content-type") ?? "";
    if (method !== "POST" || (type !== "application/grpc" && !GRPC.test(type))) return false;
    // A web page can build a gRPC request too (C16). It is served as HTTP, where the node's routes refuse it.
    const isFromWebPage = this.#mayBeBrowser && headerValue(fields, "sec-fetch-site") !== null;
    return !isFromWebPage;
  }

  #refuse(stream: Stream, status: Status): null {
    this.worked(CALL_WORK_BYTES);
    this.streams.end(stream, trailersOf(status, false));
    return null;
  }

  #serveHttp(stream: Stream, head: RequestHead): StreamListener {
    this.worked(CALL_WORK_BYTES);
    // Until its handler starts, only the stream's window limits how much of this request's body is buffered.
    this.#wideWindow.narrow();
    const served = this.#options.jsonRoute(head.path);
    const isForGateway = served !== null;
    const onRequest = (request: IncomingMessage, response: ServerResponse): void => {
      const { refusal } = this.#options;
      if (refusal !== null)
        response.writeHead(403, { "content-type": "text/plain" }).end(`${refusal.message}\n`);
      else if (isForGateway) this.#serveJson(exchange, gatewayCallOf(this, request, response, served));
      // A rendered page stays in memory until the client reads it, and no other limit covers that memory. So abort the
      // response if the client already has too much unread data.
      else if (this.backlogBytes >= this.shared.limits.backlogBytes) response.destroy();
      else this.host.serveHttp(request, response);
    };
    const { socket, streams } = this;
    const { windowBytes } = this.shared.limits.http2;
    const exchange = new Http2Exchange(
      { socket, streams, windowBytes, mayStream: isForGateway, onRequest },
      stream,
      head,
    );
    this.nowMs = Math.max(this.nowMs, this.#http2.lastReadAtMs);
    this.#exchanges.set(exchange, null);
    exchange.response.once("close", () => {
      this.#exchanges.get(exchange)?.cancel(CANCELED);
      this.#exchanges.delete(exchange);
    });
    this.host.received(head.bytes);
    exchange.begin();
    return exchange;
  }

  #serveJson(exchange: Http2Exchange, call: GatewayCall | null): void {
    this.#exchanges.set(exchange, call);
    call?.start();
  }
}
