// Version 0.2.0 exported these names. Programs that use them must keep compiling.
import type { Authenticator } from "./auth/authenticator.js";
import type { AccessLevel } from "./auth/needs.js";
import type { ProtocolConnection, ProtocolHandler, ProtocolHost } from "./net/protocol-handler.js";
import type * as service from "./service/service.js";

export type { LentRead, ReadLeave } from "./service/reads/lent-read.js";
/** @deprecated Use `Service`. */
export type LentNode = service.Service;
/** @deprecated Use `ServiceConnection`. */
export type LentConnection = Omit<service.ServiceConnection, "query" | "as"> & {
  as(login: Parameters<service.ServiceConnection["as"]>[0]): LentConnection;
};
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
export type Guest = Required<Omit<ProtocolHandler, "isAnswering">> & ProtocolHandler;
/** @deprecated Use `ProtocolConnection`. */
export type GuestConnection = ProtocolConnection;
/** @deprecated Use `ProtocolHost`. */
export type GuestHost = ProtocolHost;
/** @deprecated Use `Protocol`. */
export interface Borrower extends Required<Omit<service.Protocol, "handler">> {
  readonly guest?: Guest;
}
