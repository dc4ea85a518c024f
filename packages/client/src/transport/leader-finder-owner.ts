import type { RaftKvError } from "@raftkv/protocol";
import type { Connection } from "./connection.js";

/** The callbacks through which `LeaderFinder` reroutes requests and watches. */
export interface LeaderFinderOwner {
  /** Returns whether the client is free of watches and leases, which need to hear of a failure at once. */
  isIdle(): boolean;
  /** Called when a node may have become available for waiting requests. */
  tryAgain(): void;
  /** Called when a connection breaks. Its requests are still in `connection.inFlight` and will get no reply. */
  lost(connection: Connection, error: RaftKvError): void;
  /** Called when no known address leads to the cluster anymore. */
  gone(error: RaftKvError): void;
  /** Called when a node may never answer its requests, for example because it does not know of the new leader. */
  superseded(connection: Connection): void;
  /** Called when the leader of a new term becomes known. */
  elected(): void;
  /** Called when the pool drops an idle connection. */
  left(connection: Connection): void;
}
