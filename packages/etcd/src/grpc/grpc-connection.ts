import type { Socket } from "node:net";
import type { GuestHost } from "@raftkv/node";
import { Http2Connection } from "../http2/connection.js";
import type { Http2Events } from "../http2/connection.js";
import { ERROR } from "../http2/errors.js";
import type { ConnectionError } from "../http2/errors.js";
import { encodeHeaders } from "../http2/header-encoder.js";
import { headerValue } from "../http2/header-field.js";
import type { RequestHead } from "../http2/request-head.js";
import type { Stream, StreamListener } from "../http2/stream.js";
import type { Streams } from "../http2/streams.js";
import { GrpcCall } from "./grpc-call.js";
import { LongMessages } from "./long-messages.js";
import { trailersOf } from "./response-headers.js";
import { UNSHARED_WORK_BYTES } from "./served-call.js";
import { ServedConnection } from "./served-connection.js";
import type { Shared } from "./served-connection.js";
import type { ServedRoute } from "./served-route.js";
import { SERVER_STOPPED, STATUS } from "./status.js";
import type { Status } from "./status.js";
import { timeoutMsOf } from "./timeout.js";

/** A connection may have so many calls, however many the others have. */
const CALLS_MIN = 64;
const TOO_MANY_CALLS: Status = { code: STATUS.resourceExhausted, message: "etcdserver: too many requests" };
const GRPC = /^application\/grpc(?:$|[+;])/i;
const NOT_GRPC_HEADERS = encodeHeaders({ ":status": "415", "content-type": "text/plain" });
const NOT_GRPC_TEXT = Buffer.from("HTTP/2 is for gRPC here: pages and JSON are served over HTTP/1.1\n");
const NOT_GRPC_TRAILERS = encodeHeaders({ "grpc-status": String(STATUS.invalidArgument) });

export interface GrpcConnectionOptions {
  readonly shared: Shared;
  readonly host: GuestHost;
  /** By their paths. */
  readonly routes: ReadonlyMap<string, ServedRoute>;
  /** Every call ends with this, unless it is null. */
  readonly refusal: Status | null;
  /** It has frames that wait for `flush`. */
  readonly onDirty: (connection: GrpcConnection) => void;
}

/** Makes calls of the requests on one connection of HTTP/2. */
export class GrpcConnection extends ServedConnection implements Http2Events {
  readonly streams: Streams;
  readonly longMessages: LongMessages;
  readonly #options: GrpcConnectionOptions;
  readonly #http2: Http2Connection;
  /** By its calls: requests that were not handed over, and long headers. */
  #keptBytes = 0;

  constructor(socket: Socket, options: GrpcConnectionOptions) {
    super(socket, options.shared, options.host);
    const { limits } = options.shared;
    this.#options = options;
    this.#http2 = new Http2Connection(socket, limits.http2, options.shared.streams, this);
    this.streams = this.#http2.streams;
    this.longMessages = new LongMessages(limits.longMessagesBytes);
  }

  get unsentBytes(): number {
    return this.socket.destroyed ? 0 : this.#http2.unsentBytes;
  }

  get partialBytes(): number {
    return this.socket.destroyed ? 0 : this.#keptBytes + this.#http2.partialBytes;
  }

  protected get backlogBytes(): number {
    return this.#http2.backlogBytes;
  }

  start(head: Buffer): void {
    this.socket.setNoDelay(true);
    this.#http2.start(head);
  }

  flush(): void {
    this.#http2.flush();
  }

  kept(grownBytes: number): void {
    this.#keptBytes += grownBytes;
    if (grownBytes > 0) this.host.received(grownBytes);
  }

  override hold(isHeld: boolean): void {
    super.hold(isHeld);
    this.#http2.hold(isHeld);
  }

  override look(nowMs: number, wasAsleep: boolean, silenceMs: number): void {
    super.look(nowMs, wasAsleep, silenceMs);
    const why = this.#http2.look(nowMs, wasAsleep, silenceMs);
    if (why !== null) this.drop(why);
  }

  override goAway(): void {
    this.#http2.goAway(SERVER_STOPPED.message);
    super.goAway();
  }

  onRequest(stream: Stream, head: RequestHead): StreamListener | null {
    const { limits, streams } = this.shared;
    if (this.streams.size > CALLS_MIN && streams.open > limits.allCalls)
      return this.#refuse(stream, TOO_MANY_CALLS);
    const type = headerValue(head.fields, "content-type") ?? "";
    if (head.method !== "POST" || (type !== "application/grpc" && !GRPC.test(type)))
      return this.#notGrpc(stream, head);
    const { refusal, routes } = this.#options;
    if (refusal !== null) return this.#refuse(stream, refusal);
    const served = routes.get(head.path);
    if (served === undefined)
      return this.#refuse(stream, { code: STATUS.unimplemented, message: `unknown method ${head.path}` });
    const timeoutMs = timeoutMsOf(headerValue(head.fields, "grpc-timeout"));
    if (Number.isNaN(timeoutMs))
      return this.#refuse(stream, { code: STATUS.internal, message: "malformed grpc-timeout" });
    this.nowMs = Math.max(this.nowMs, this.#http2.heardAtMs);
    const call = new GrpcCall(this, stream, head, served, this.nowMs + timeoutMs);
    this.began(call);
    call.open();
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
      code === ERROR.enhanceYourCalm ? "it passed a limit of HTTP/2" : "it broke the rules of HTTP/2";
    this.host.cut(this, kind, `${kind}: ${message}`);
  }

  onBug(error: unknown): void {
    this.shared.onBug(error);
  }

  #refuse(stream: Stream, status: Status): null {
    this.worked(UNSHARED_WORK_BYTES);
    this.streams.end(stream, trailersOf(status, false));
    return null;
  }

  /** Answers when the request has ended or has filled its window. Some clients take an earlier answer for a failure. */
  #notGrpc(stream: Stream, { method }: RequestHead): StreamListener {
    this.worked(UNSHARED_WORK_BYTES);
    const onData = (): void => {
      if (!stream.hasRequestEnded && stream.receiveWindow > 0) return;
      this.streams.respond(stream, NOT_GRPC_HEADERS);
      if (method !== "HEAD") this.streams.write(stream, NOT_GRPC_TEXT, false);
      this.streams.end(stream, NOT_GRPC_TRAILERS);
    };
    return { onData, onWritable() {}, onReset() {} };
  }
}
