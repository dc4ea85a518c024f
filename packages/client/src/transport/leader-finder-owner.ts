import type { RaftKvError } from "@raftkv/protocol";
import type { Connection } from "./connection.js";

/** Hears from the leader finder when requests and watches must go elsewhere, or can go at last. */
export interface LeaderFinderOwner {
  /** Requests that found no node may find one now. */
  tryAgain(): void;
  /** The connection broke. Its requests stay in `connection.inFlight`, and will get no reply. */
  lost(connection: Connection, error: RaftKvError): void;
  /** No address leads to the cluster any more. */
  gone(error: RaftKvError): void;
  /** Another node leads. This one may learn that late or never, so its requests may never be answered. */
  superseded(connection: Connection): void;
  /** The pool drops the connection, which has nothing in flight. */
  left(connection: Connection): void;
}
