/** The services' view of a gRPC or JSON gateway call. No method of `Call` invokes a callback synchronously. */
import type { Socket } from "node:net";
import type { KeptAccount } from "@raftkv/node";
import type { Method } from "../wire/method.js";
import type { Encoded, Init } from "../wire/schema.js";
import type { Status } from "../wire/status.js";

/** A client connection. The object stays the same for the connection's lifetime, so it can be a map key. */
export interface Connection {
  readonly remote: string;
  /** Use the socket only for its addresses and TLS client certificate, never for reading or writing. */
  readonly socket: Socket;
  /** The number of response bytes, over all calls, that are still buffered in this process. */
  readonly unsentBytes: number;
  /** Accounts for the memory that the connection's calls and watches retain. */
  readonly kept: KeptAccount;
  /** A slot for the services' own state, initially null. */
  context: unknown;
  /** While the connection is marked as full, no requests are dispatched. Pings and cancellations still work. */
  setFull(isFull: boolean): void;
  /** Calls the listener once when the connection closes, after all its calls have been canceled. */
  whenClosed(listener: () => void): void;
}

/** One call. After the call has ended, its methods do nothing. */
export interface Call<Response> {
  readonly connection: Connection;
  readonly isGateway: boolean;
  /** A slot for the services' own state, initially null. */
  context: unknown;
  /** The `performance.now()` time at which the transport cancels the call, or `Infinity` if there is no deadline. */
  readonly deadlineMs: number;
  readonly isOver: boolean;
  /** The protobuf size of the latest request. */
  readonly requestBytes: number;
  /** The number of response bytes that are waiting for the client to read them. */
  readonly unsentBytes: number;
  /** Called if the transport ends the call: on a cancel, a disconnect, a deadline, a bad request or a shutdown. */
  onCancel: (() => void) | null;
  /** Called when sending can resume after `send` returned false. */
  onDrain: (() => void) | null;
  /** Called when a request is dropped for its size or for lack of memory. If null, the call fails instead. */
  onRefused: ((status: Status) => void) | null;
  /** Returns the value of a request header. `name` must be in lower case. */
  metadata(name: string): string | null;
  /** Sends the final response and ends the call. The response is encoded before this method returns. */
  reply(response: Init<Response> | Encoded): void;
  /** Like `reply`, for a response that is already encoded. The pieces are not copied and must not be modified. */
  replyInPieces(pieces: readonly Uint8Array[]): void;
  /** Starts a response of `bytes` bytes. Pass each piece to the returned function, and send nothing else meanwhile. */
  beginInPieces(bytes: number): (piece: Uint8Array) => boolean;
  /** Sends one response on a stream. If it returns false, wait for `onDrain` before sending the next. */
  send(response: Init<Response> | Encoded): boolean;
  /** Ends the call successfully, after any responses that are still queued. */
  end(): void;
  /** Ends the call with an error, after any responses that are still queued. */
  fail(status: Status): void;
  /** Stops dispatching this stream's requests until `resume`. Flow control then blocks the client. */
  pause(): void;
  resume(): void;
}

export interface RequestListener<Request> {
  onRequest(request: Request): void;
  /** Called when the client has sent its last request. The call continues until the handler ends it. */
  onEnd(): void;
}

export type Handler<Request, Response> = (request: Request, call: Call<Response>) => void;
export type DuplexHandler<Request, Response> = (call: Call<Response>) => RequestListener<Request>;

export type Route =
  | { readonly method: Method; readonly handle: Handler<unknown, unknown>; readonly open: null }
  | { readonly method: Method; readonly handle: null; readonly open: DuplexHandler<unknown, unknown> };

/** If the handler throws a `StatusError`, the call fails with it. Other errors are logged and reported as internal. */
export function route<Request, Response>(
  method: Method<Request, Response, "unary" | "serverStream">,
  handle: NoInfer<Handler<Request, Response>>,
): Route {
  return { method, handle: handle as Handler<unknown, unknown>, open: null };
}

export function duplexRoute<Request, Response>(
  method: Method<Request, Response, "duplex">,
  open: NoInfer<DuplexHandler<Request, Response>>,
): Route {
  return { method, handle: null, open };
}
