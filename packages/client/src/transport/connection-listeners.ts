// A connection has two listeners. It calls neither from within a call into the connection, except `down` from `fail`.
import type {
  LeaderHint,
  MemberAddress,
  RaftKvError,
  Refusal,
  Reply,
  WatchEvents,
  Welcome,
} from "@raftkv/protocol";
import type { Connection } from "./connection.js";

/** Gets what a node sends in answer to requests and watches. */
export interface Requester {
  replied(connection: Connection, replies: readonly Reply[]): void;
  watched(connection: Connection, events: WatchEvents): void;
  watchEnded(watchId: number, refusal: Refusal): void;
  /** Null without a user. A connection opens when this has resolved for it, whatever came of the login. */
  readonly logIn: ((connection: Connection) => Promise<unknown>) | null;
  /** The ticket for a hello; null if there is none. A connection whose node takes it needs no `logIn`. */
  ticket(): string | null;
  /** A connection that was congested takes requests again. */
  roomAgain(): void;
}

/** Hears which nodes can be reached, and which one leads. */
export interface TopologyListener {
  /** The node has welcomed the client. This comes first, and once. */
  opened(connection: Connection, welcome: Welcome): void;
  leaderChanged(connection: Connection, leader: LeaderHint | null): void;
  membersChanged(connection: Connection, members: readonly MemberAddress[]): void;
  /** The last request in flight has its reply, so the connection may be dropped if it is spare. */
  idle(connection: Connection): void;
  /** This comes last, and once, even without `opened` before it. It never comes after `close`. */
  down(connection: Connection, error: RaftKvError): void;
}
