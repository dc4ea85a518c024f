// The two listeners of a connection. They are never called synchronously, except that `Connection.fail` calls `down`.
import type {
  LeaderHint,
  MemberAddress,
  RaftKvError,
  Refusal,
  Reply,
  WatchEvents,
  Welcome,
  SessionPlace,
  WireRequest,
} from "@raftkv/protocol";
import type { Connection } from "./connection.js";

export interface DialTarget {
  readonly address: string;
  /** The cluster that the node must belong to, or null for any. */
  readonly clusterId: string | null;
  readonly isRelayed: boolean;
}

/** Receives a node's replies and watch events. */
export interface Requester {
  replied(connection: Connection, replies: readonly Reply[]): void;
  watched(connection: Connection, events: WatchEvents): void;
  watchEnded(watchId: number, refusal: Refusal): void;
  /** Null if the client has no user. The connection opens once this resolves, even if the login failed. */
  readonly logIn: ((connection: Connection) => Promise<unknown>) | null;
  /** Returns the ticket to send in the hello, or null. If the node accepts the ticket, `logIn` is skipped. */
  ticket(): string | null;
  /** Called when a congested connection can take requests again. */
  roomAgain(): void;
}

/** Receives news about which nodes are reachable and which one is the leader. */
export interface TopologyListener {
  /** Called once when the handshake completes, before `leaderChanged` and `membersChanged`. */
  opened(connection: Connection, welcome: Welcome): void;
  leaderChanged(connection: Connection, leader: LeaderHint | null): void;
  membersChanged(connection: Connection, members: readonly MemberAddress[]): void;
  /** Called when the last in-flight request is answered, so that a spare connection can be dropped. */
  idle(connection: Connection): void;
  /** Called at most once when the connection fails, even if it never opened. It is not called after `close`. */
  down(connection: Connection, error: RaftKvError): void;
}

export interface FrameSession {
  readonly header: SessionPlace;
}

/** What a connection needs to know of a request. */
export interface Outgoing {
  readonly id: number;
  readonly call: {
    readonly op: number;
    readonly isWrite: boolean;
    readonly isOutsideSessions?: boolean;
  };
  readonly session: FrameSession | null;
  readonly isRepeatable: boolean;
  connection: Connection | null;
  toWire(now: number): WireRequest;
}
