/** How a service gets its calls, by gRPC and through the JSON gateway alike. No callback here runs within a method of `Call`. */
import type { Socket } from "node:net";
import type { KeptAccount } from "@raftkv/node";
import type { Method } from "../wire/method.js";
import type { Encoded, Init } from "../wire/schema.js";
import type { Status } from "./status.js";

/** One object stands for a connection as long as that lives, so it can be the key of a map. */
export interface Connection {
  /** `host:port` */
  readonly remote: string;
  /** For its addresses and, if it is a `TLSSocket`, the client's certificate. Services neither read nor write it. */
  readonly socket: Socket;
  /** What was sent on all of its calls and is still in this process. */
  readonly unsentBytes: number;
  /** It counts what its calls and their watches keep. */
  readonly kept: KeptAccount;
  /** The services keep their own things here; null at first. */
  context: unknown;
  /** While it is full, none of its requests is handed over, and its client soon has to wait. Pings and cancels go on. */
  setFull(isFull: boolean): void;
  /** Calls back once, after all of its calls were canceled. */
  whenClosed(listener: () => void): void;
}

/** Once a call is over, its methods do nothing. */
export interface Call<Response> {
  readonly connection: Connection;
  readonly isGateway: boolean;
  /** The services keep their own things here; null at first. */
  context: unknown;
  /** By `performance.now()` of our timers; `Infinity` if the client named none. The transport ends the call then. */
  readonly deadlineMs: number;
  readonly isOver: boolean;
  /** The size of its latest request, as protobuf. */
  readonly requestBytes: number;
  /** What was sent on it and waits for the client to read. */
  readonly unsentBytes: number;
  /** The call ended, and not by its handler: the client canceled or left, the deadline passed, a request was bad, or the node stops. */
  onCancel: (() => void) | null;
  /** There is room again after `send` returned false. */
  onDrain: (() => void) | null;
  /** A request of a stream was dropped, for its size or for want of room. Without this the call ends with the status. */
  onRefused: ((status: Status) => void) | null;
  /** The value of a header, by its name in lower case. */
  metadata(name: string): string | null;
  /** Sends the only or last response and ends the call. It is encoded before this returns. */
  reply(response: Init<Response> | Encoded): void;
  /** The same for a response whose encoding is these pieces in a row. They are not copied, and must stay as they are. */
  replyInPieces(pieces: readonly Uint8Array[]): void;
  /** Begins the only response, of so many bytes, and returns what sends its pieces, with the result of `send`. `end` follows the last. */
  beginInPieces(bytes: number): (piece: Uint8Array) => boolean;
  /** Sends one response of a stream. False: it was taken, but the next should wait for `onDrain`. */
  send(response: Init<Response> | Encoded): boolean;
  /** Ends a stream with success, behind what was sent. */
  end(): void;
  /** Ends the call with an error, behind what was sent. */
  fail(status: Status): void;
  /** No request of this stream is handed over until `resume`, and the client soon has to wait. */
  pause(): void;
  resume(): void;
}

/** Takes the requests of a duplex call. */
export interface RequestListener<Request> {
  onRequest(request: Request): void;
  /** The client sends no more. The call goes on until the handler ends it. */
  onEnd(): void;
}

export type Handler<Request, Response> = (request: Request, call: Call<Response>) => void;
export type DuplexHandler<Request, Response> = (call: Call<Response>) => RequestListener<Request>;

export type Route =
  | { readonly method: Method; readonly handle: Handler<unknown, unknown>; readonly open: null }
  | { readonly method: Method; readonly handle: null; readonly open: DuplexHandler<unknown, unknown> };

/** A handler that throws fails its call: with the status of a `StatusError`, else as an internal error, which is logged. */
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
