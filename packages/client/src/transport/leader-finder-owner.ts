import type { RaftKvError, Refusal, Reply, WatchEvents } from "@raftkv/protocol";
import type { Connection } from "./connection.js";

/** Whom the leader finder tells what. */
export interface LeaderFinderOwner {
  /** Requests that found nobody may find somebody now. */
  tryAgain(): void;
  replied(connection: Connection, replies: readonly Reply[]): void;
  /** What was in flight there stays in `connection.inFlight`, and gets no answer any more. */
  lost(connection: Connection, error: RaftKvError): void;
  /** One more try has shown that no address leads to the cluster any more. */
  gone(error: RaftKvError): void;
  /** Another node leads, and this one knows of it last or not at all: it may never answer what only the leader can. */
  superseded(connection: Connection): void;
  /** It is being left, with nothing in flight. */
  left(connection: Connection): void;
  watched(connection: Connection, events: WatchEvents): void;
  watchEnded(watchId: number, refusal: Refusal): void;
}
