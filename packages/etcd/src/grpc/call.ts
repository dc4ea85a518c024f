/** How a service gets its calls, by gRPC and through the JSON gateway alike. No callback here runs within a method of `Call`. */
import type { Socket } from "node:net";
import type { Method } from "../wire/method.js";
import type { Encoded, Init } from "../wire/schema.js";
import type { Status } from "./status.js";

/** One object stands for a connection as long as that lives, so it can be the key of a map. */
export interface Connection {
  /** `host:port` */
  readonly remote: string;
  /** For its addresses and, if it is a `TLSSocket`, the client's certificate. Services neither read nor write it. */
  readonly socket: Socket;
  /** The client is behind with reading. Work that makes large replies should wait for `whenDrained`. */
  readonly isBacklogged: boolean;
  /** Calls back once, when it is no longer backlogged; never if it closes first. */
  whenDrained(listener: () => void): void;
  /** Calls back once, after all of its calls were canceled. */
  whenClosed(listener: () => void): void;
}

/** Once a call is over, its methods do nothing. */
export interface Call<Response> {
  readonly connection: Connection;
  readonly isGateway: boolean;
  /** By `performance.now()` of our timers; `Infinity` if the client named none. The transport ends the call then. */
  readonly deadlineMs: number;
  readonly isOver: boolean;
  /** The call ended, and not by its handler: the client canceled or left, the deadline passed, a request was bad, or the node stops. */
  onCancel: (() => void) | null;
  /** There is room again after `send` returned false. */
  onDrain: (() => void) | null;
  /** The value of a header, by its name in lower case. */
  metadata(name: string): string | null;
  /** Sends the only or last response and ends the call. It is encoded before this returns. */
  reply(response: Init<Response> | Encoded): void;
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
  return { method, handle: null, open: open as DuplexHandler<unknown, unknown> };
}
