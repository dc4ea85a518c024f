/**
 * Gives a stream of HTTP/2 the form of a request and a response of `node:http`, as far as the pages and the gateway use those. So both are
 * written once, for either version of HTTP.
 */
import { EventEmitter } from "node:events";
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import { queueMicrotask } from "@raftkv/protocol/timers";
import { ByteQueue } from "../http2/byte-queue.js";
import { encodeHeaders } from "../http2/header-encoder.js";
import type { RequestHead } from "../http2/request-head.js";
import type { Stream, StreamListener } from "../http2/stream.js";
import type { Streams } from "../http2/streams.js";

const NO_TRAILERS = Buffer.alloc(0);

export interface ExchangeHost {
  readonly socket: Socket;
  readonly streams: Streams;
  readonly windowBytes: number;
  /** Its body may be a row of requests without end. */
  readonly mayStream: boolean;
  /** The request may be answered now. */
  onRequest(request: IncomingMessage, response: ServerResponse): void;
}

export class Http2Exchange implements StreamListener {
  readonly request: Request;
  readonly response: Response;
  readonly #host: ExchangeHost;
  readonly #stream: Stream;
  readonly #headBytes: number;
  /** The body gathers here until it is wanted, so that a thousand tiny frames are not a thousand objects. */
  readonly #received = new ByteQueue();
  #isWanted = false;
  hasBegun = false;

  constructor(host: ExchangeHost, stream: Stream, head: RequestHead) {
    this.#host = host;
    this.#stream = stream;
    this.#headBytes = head.bytes;
    this.request = new Request(host.socket, head, () => {
      this.#isWanted = true;
      this.#feed();
    });
    this.response = new Response(this.request, host, stream);
  }

  get keptBytes(): number {
    return this.#headBytes + this.#received.capacity + this.request.readableLength;
  }

  /** A short body is waited for unless it may be a stream, since some clients take an answer that overtakes it for a failure. */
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
    if (!this.#isWanted) return;
    const { streams, windowBytes } = this.#host;
    const stream = this.#stream;
    const piece = this.#received.view();
    this.#received.clear();
    if (2 * stream.receiveWindow < windowBytes) streams.grant(stream, windowBytes);
    if (piece.length === 0 && !stream.hasRequestEnded) return;
    this.#isWanted = false;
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
    for (const { name, value } of fields) this.headers[name] ??= value;
  }
}

/** The bytes of a response go to the connection's sender at once, where they are counted with all that the client has not read. */
class Response extends EventEmitter {
  readonly req: Request;
  headersSent = false;
  writableEnded = false;
  destroyed = false;
  readonly #streams: Streams;
  readonly #stream: Stream;
  readonly #windowBytes: number;
  readonly #headers: OutgoingHttpHeaders = {};
  /** A refusal waits here for the end of a body of known length: curl reports a broken stream in its place otherwise. */
  #heldBack: (() => unknown)[] | null = null;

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
    return this.#heldBack !== null;
  }

  /** Asks for the rest of a refused request, or sends the refusal behind it. */
  bodyWasDropped(): void {
    const stream = this.#stream;
    if (2 * stream.receiveWindow < this.#windowBytes) this.#streams.grant(stream, this.#windowBytes);
    if (!stream.hasRequestEnded) return;
    const acts = this.#heldBack ?? [];
    this.#heldBack = null;
    for (const act of acts) act();
  }

  setHeader(name: string, value: string): void {
    this.#headers[name] = value;
  }

  writeHead(status: number, headers: OutgoingHttpHeaders = {}): this {
    // HTTP/2 forbids this header (RFC 9113, 8.2.2).
    const all = Object.entries({ ...this.#headers, ...headers }).filter(([name]) => name !== "connection");
    const texts = Object.fromEntries(all.map(([name, value]) => [name, String(value)]));
    this.headersSent = true;
    const stream = this.#stream;
    if (status >= 400 && stream.bodyBytesLeft !== null && !stream.hasRequestEnded) {
      this.#heldBack = [];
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

  #send(act: () => unknown): unknown {
    return this.#heldBack === null ? act() : this.#heldBack.push(act);
  }

  #close(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.req.destroy();
    queueMicrotask(() => this.emit("close"));
  }
}
