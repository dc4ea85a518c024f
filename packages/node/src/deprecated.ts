// Version 0.2.0 exported these names. Programs that use them must keep compiling.
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Command } from "@raftkv/fsm";
import type { AuthChange, AuthQuery, AuthView, Reply, WireRequest } from "@raftkv/protocol";
import type { Authenticator } from "./auth/authenticator.js";
import type { Login } from "./auth/login.js";
import type { AccessLevel } from "./auth/needs.js";
import type { ProtocolConnection, ProtocolHandler, ProtocolHost } from "./net/protocol-handler.js";
import type { LentRead } from "./service/reads/lent-read.js";
import type * as service from "./service/service.js";

export type { LentRead, ReadLeave } from "./service/reads/lent-read.js";
/** @deprecated Use `Service`. */
export type LentNode = service.Service;
/** @deprecated Use `ServiceConnection`. */
export interface LentConnection {
  as(login: Login): LentConnection;
  changeAuth(change: AuthChange): Promise<{ readonly authRevision: number } | service.RequestRefusal>;
  queryAuth(query: AuthQuery): Promise<AuthView | service.RequestRefusal>;
  write(command: Command, deadlineMs: number, answer: service.WriteAnswer): void;
  read(read: LentRead): void;
  askLeader(request: WireRequest, onReply: (reply: Reply) => void): void;
  watches(outlet: LentOutlet): LentWatches;
  close(): void;
}
/** @deprecated Use `ServiceClient`. */
export type LentClient = service.ServiceClient;
/** @deprecated Use `ServiceData`. */
export type LentData = service.ServiceData;
/** @deprecated Use `WatchSpec`. */
export type LentWatch = service.WatchSpec;
/** @deprecated Use `WatchEvent`. */
export type LentEvent = service.WatchEvent;
/** @deprecated Use `WatchSink`. */
export type LentOutlet = service.WatchSink;
/** @deprecated Use `WatchGroup`. */
export type LentWatches = service.WatchGroup;
/** @deprecated Use `Authenticator`. */
export type LentAuth = Authenticator;
/** @deprecated Use `AccessLevel`. */
export type Standing = AccessLevel;
/** @deprecated Use `ProtocolHandler`. */
export interface Guest extends ProtocolHandler {
  connect(socket: Socket, head: Buffer, host: GuestHost, refusal: string | null): void;
  isCall(request: IncomingMessage): boolean;
  call(request: IncomingMessage, response: ServerResponse, host: GuestHost): void;
  page(request: IncomingMessage, response: ServerResponse): boolean;
  health(query: URLSearchParams): Readonly<Record<string, string>>;
  callCounts(): Iterable<{ readonly method: string; readonly code: string; readonly count: number }>;
  goAway(): void;
}
/** @deprecated Use `ProtocolConnection`. */
export type GuestConnection = ProtocolConnection;
/** @deprecated Use `ProtocolHost`. */
export type GuestHost = ProtocolHost;
/** @deprecated Use `Protocol`. */
export interface Borrower {
  readonly guest?: Guest;
  leaderChanged(): void;
  tick(nowMs: number): void;
  flush(): void;
}
