/** Adapts an HTTP/2 stream to `node:http`'s request and response, so the same handlers serve both HTTP versions. */
import { EventEmitter } from "node:events";
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import { queueMicrotask } from "@raftkv/base/timers";
import { ByteQueue } from "@raftkv/protocol";
import { encodeHeaders } from "../http2/header-encoder.js";
import type { RequestHead } from "../http2/request-head.js";
import type { Stream, StreamListener } from "../http2/stream.js";
import type { Streams } from "../http2/streams.js";

const NO_TRAILERS = Buffer.alloc(0);

export interface ExchangeHost {
  readonly socket: Socket;
  readonly streams: Streams;
  readonly windowBytes: number;
  /** Whether the body may be an unbounded sequence of requests. */
  readonly mayStream: boolean;
  onRequest(request: IncomingMessage, response: ServerResponse): void;
}

export class Http2Exchange implements StreamListener {
  readonly request: Request;
  readonly response: Response;
  readonly #host: ExchangeHost;
  readonly #stream: Stream;
  readonly #headBytes: number;
  /** Collects the unread body in one buffer, which avoids one object per frame when frames are tiny. */
  readonly #received = new ByteQueue();
  #isReadPending = false;
  hasBegun = false;

  constructor(host: ExchangeHost, stream: Stream, head: RequestHead) {
    this.#host = host;
    this.#stream = stream;
    this.#headBytes = head.bytes;
    this.request = new Request(host.socket, head, () => {
      this.#isReadPending = true;
      this.#feed();
    });
    this.response = new Response(this.request, host, stream);
  }

  get keptBytes(): number {
    return this.#headBytes + this.#received.capacity + this.request.readableLength;
  }

  /**
   * Starts the handler once the request's body has arrived, because some clients fail on an earlier response. The
   * handler starts sooner if the body is a stream of requests, or if the body has filled the flow-control window.
   */
  begin(): void {
    const { bodyBytesLeft, hasRequestEnded, receiveWindow } = this.#stream;
    const isStream = this.#host.mayStream && bodyBytesLeft === null;
    if (this.hasBegun || (!isStream && !hasRequestEnded && receiveWindow > 0)) return;
    this.hasBegun = true;
    this.#host.onRequest(
      this.request as unknown as IncomingMessage,
      this.response as unknown as ServerResponse,
    );
  }

  onData(bytes: Buffer, from: number, to: number): void {
    if (this.response.isHeldBack) {
      this.#received.clear();
      this.response.bodyWasDropped();
      return;
    }
    this.#received.append(bytes, from, to);
    this.#feed();
    this.begin();
  }

  onWritable(): void {
    this.response.emit("drain");
  }

  onReset(): void {
    this.response.destroy();
  }

  #feed(): void {
    if (!this.#isReadPending) return;
    const { streams, windowBytes } = this.#host;
    const stream = this.#stream;
    const piece = this.#received.view();
    this.#received.clear();
    // Refill the flow-control window once more than half of it is used.
    if (2 * stream.receiveWindow < windowBytes) streams.grant(stream, windowBytes);
    if (piece.length === 0 && !stream.hasRequestEnded) return;
    this.#isReadPending = false;
    this.request.push(piece.length === 0 ? null : piece);
  }
}

class Request extends Readable {
  readonly socket: Socket;
  readonly method: string;
  readonly url: string;
  readonly headers: Record<string, string> = Object.create(null) as Record<string, string>;

  constructor(socket: Socket, { fields, method, path }: RequestHead, read: () => void) {
    super({ read, highWaterMark: 1 });
    this.socket = socket;
    this.method = method;
    this.url = path;
    for (const { name, value } of fields) {
      const earlierValue = this.headers[name];
      // Repeated `if-*` headers are joined, because no precondition may be lost. Of other headers, the first counts.
      this.headers[name] =
        earlierValue !== undefined && name.startsWith("if-")
          ? `${earlierValue}, ${value}`
          : (earlierValue ?? value);
    }
  }
}

/** Writes directly to the connection's sender, so the bytes count toward the client's unread data. */
class Response extends EventEmitter {
  readonly req: Request;
  headersSent = false;
  writableEnded = false;
  destroyed = false;
  readonly #streams: Streams;
  readonly #stream: Stream;
  readonly #windowBytes: number;
  readonly #headers: OutgoingHttpHeaders = {};
  /** The writes of an error response, delayed until the request's body has ended. curl fails on an earlier response. */
  #delayedWrites: (() => unknown)[] | null = null;

  constructor(request: Request, { streams, windowBytes }: ExchangeHost, stream: Stream) {
    super();
    this.req = request;
    this.#streams = streams;
    this.#windowBytes = windowBytes;
    this.#stream = stream;
  }

  get writableLength(): number {
    return this.#stream.queuedBytes;
  }

  get isHeldBack(): boolean {
    return this.#delayedWrites !== null;
  }

  /** Lets the client finish sending a rejected request's body, and sends the delayed error once the body has ended. */
  bodyWasDropped(): void {
    const stream = this.#stream;
    if (2 * stream.receiveWindow < this.#windowBytes) this.#streams.grant(stream, this.#windowBytes);
    if (!stream.hasRequestEnded) return;
    const writes = this.#delayedWrites ?? [];
    this.#delayedWrites = null;
    for (const write of writes) write();
  }

  setHeader(name: string, value: string): void {
    this.#headers[name] = value;
  }

  writeHead(status: number, headers: OutgoingHttpHeaders = {}): this {
    // HTTP/2 forbids the `connection` header (RFC 9113, 8.2.2).
    const all = Object.entries({ ...this.#headers, ...headers }).filter(([name]) => name !== "connection");
    const texts = Object.fromEntries(all.map(([name, value]) => [name, String(value)]));
    this.headersSent = true;
    const stream = this.#stream;
    if (status >= 400 && stream.bodyBytesLeft !== null && !stream.hasRequestEnded) {
      this.#delayedWrites = [];
      this.bodyWasDropped();
    }
    this.#send(() => this.#streams.respond(stream, encodeHeaders({ ":status": String(status), ...texts })));
    return this;
  }

  write(chunk: string | Uint8Array): boolean {
    if (this.writableEnded || this.req.method === "HEAD" || chunk.length === 0) return true;
    const bytes = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
    return this.#send(() => this.#streams.write(this.#stream, bytes, false)) !== false;
  }

  end(chunk: string | Uint8Array = ""): void {
    if (this.writableEnded) return;
    this.write(chunk);
    this.writableEnded = true;
    this.#send(() => this.#streams.end(this.#stream, NO_TRAILERS));
    this.#close();
  }

  destroy(): void {
    this.#streams.abort(this.#stream);
    this.#close();
  }

  #send(write: () => unknown): unknown {
    return this.#delayedWrites === null ? write() : this.#delayedWrites.push(write);
  }

  #close(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.req.destroy();
    queueMicrotask(() => this.emit("close"));
  }
}
