// The protocol's code sees requests and replies in these forms, whichever kind of server delivers them.

export type ReplyHeaders = Readonly<Record<string, string>>;

export interface Incoming {
  /** The server's own object, for `authorize`. */
  readonly original: object;
  readonly method: string;
  /** The path and query, still percent-encoded. */
  readonly target: string;
  /** The scheme and host to which the client sent the request. */
  readonly origin: string;
  /** Aborted when the client goes away. */
  readonly signal: AbortSignal;
  /** Takes a name in lower case. */
  header(name: string): string | null;
  /** Returns null if something else has already consumed the body. */
  body(): AsyncIterable<Uint8Array> | Iterable<Uint8Array> | null;
}

export interface Reply {
  readonly status: number;
  readonly headers: ReplyHeaders;
  /** A generator supplies server-sent events, and never throws. It runs only as fast as the client reads. */
  readonly body: Uint8Array | AsyncGenerator<Uint8Array, void, undefined> | null;
}

export interface Responder {
  /** How long a reader of server-sent events may accept no data before its connection is cut. */
  readonly stallMs: number;
  readonly isClosed: boolean;
  /** Never rejects. */
  respond(request: Incoming): Promise<Reply>;
}
