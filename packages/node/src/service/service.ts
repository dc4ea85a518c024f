// The interface between the node and its protocols. A protocol decodes a request, calls the service, and encodes the answer.
import type { Command, CommandResult } from "@raftkv/fsm";
import type {
  AuthChange,
  AuthQuery,
  AuthView,
  KeyRange,
  LeaderHint,
  Limits,
  MemberInfo,
  Reply,
  WireRequest,
} from "@raftkv/protocol";
import type { Change, KeyValue } from "@raftkv/store";
import type { Authenticator } from "../auth/authenticator.js";
import type { ReadNeed } from "../auth/authorize.js";
import type { Login } from "../auth/login.js";
import type { RequestRefusal } from "../base/refusals.js";
import type { ServingData } from "../group/serving.js";
import type { Logger } from "../log-lines/logger.js";
import type { ProtocolHandler } from "../net/protocol-handler.js";
import type { KeptAccount } from "../pace/kept-bytes.js";
import type { NodeOptions } from "../settings/options.js";
import type { LentRead } from "./reads/lent-read.js";
import type { NodeStatus } from "./status.js";

export type { KeptAccount, Logger, NodeStatus, RequestRefusal };

/** The current store and state machine. Do not keep them beyond the turn, since a snapshot may replace them (S10). */
export type ServiceData = Pick<ServingData, "store" | "machine">;

/** The node, as a protocol sees it. The getters are cheap enough to call for each request. */
export interface Service {
  readonly options: NodeOptions;
  readonly limits: Limits;
  readonly logger: Logger;
  readonly auth: Authenticator;
  /** Null until the cluster has formed. */
  readonly clusterId: string | null;
  readonly serverId: string;
  readonly term: number;
  /** The latest revision that this node has applied or has reported in the answer to a write. */
  readonly revision: number;
  /** Null while no leader is known. */
  readonly leader: (LeaderHint & { readonly serverId: string }) | null;
  readonly leads: boolean;
  /** Returns null if this node has no data or must not serve it. */
  data(): ServiceData | null;
  /** Returns the members that this node knows, or none before the cluster has formed. */
  members(): readonly MemberInfo[];
  /** Returns the public status (A3). `hash` is true to hash the whole store, or the revision to hash it at. */
  status(hash: boolean | number): Promise<NodeStatus>;
  /**
   * Passes a snapshot file to `write`, piece by piece. Resolves with null after the last piece, or with a refusal.
   * @throws the error of `write`, or an error if `write` stalls or the store fails.
   */
  saveSnapshot(write: (bytes: Uint8Array) => Promise<void>, login?: Login): Promise<RequestRefusal | null>;
  /** Registers a client, which gets the same share of the node as a native connection (C5, C7). */
  connect(client: ServiceClient): ServiceConnection;
  /** Stops the node because of a bug. */
  fail(error: unknown): void;
}

/** A protocol, as the node sees it. */
export interface Protocol {
  /** Receives the protocol's connections and HTTP requests from the client address. */
  readonly handler?: ProtocolHandler;
  leaderChanged?(): void;
  /** Called at each tick once the cluster has formed. `nowMs` is monotonic. */
  tick?(nowMs: number): void;
  /** Called after the answers and events of a batch, so that they can be sent together. Other answers get no such call. */
  flush?(): void;
}

/** A client's connection, as the node sees it. */
export interface ServiceClient {
  /** The bytes that were sent to the client but are still buffered. Its reads are refused while there are too many. */
  readonly unsentBytes: number;
  /** The account that the keys of its watches are charged to. The default is a new one. */
  readonly kept?: KeptAccount;
  /** Called with true when the client has used up its share. Stop reading from it until this is called with false. */
  onFull(isFull: boolean): void;
}

/**
 * Makes the requests of one client. Each request ends with exactly one callback, which may come before the method returns
 * and may not come after `close`. A deadline of 0 stands for the node's default.
 */
export interface ServiceConnection {
  /** Returns the same connection with the permissions of `login`. A new connection is anonymous. */
  as(login: Login): ServiceConnection;
  changeAuth(change: AuthChange): Promise<{ readonly authRevision: number } | RequestRefusal>;
  queryAuth(query: AuthQuery): Promise<AuthView | RequestRefusal>;
  /**
   * Has the leader execute a valid command at most once, waiting for a leader until the deadline. The command's bytes must
   * not change before the answer. After any refusal but OUTCOME_UNKNOWN it has had no effect. Reads and watches that begin
   * at this node after the answer see the write.
   */
  write(command: Command, deadlineMs: number, answer: WriteAnswer): void;
  query<Result>(read: Read<Result>): void;
  /** @deprecated Use `query`, which checks the leader's lease by itself. */
  read(read: LentRead): void;
  /** Sends a native request about leases or members to the leader. The request's id is ignored. */
  askLeader(request: WireRequest, onReply: (reply: Reply) => void): void;
  /** Opens a group of watches whose events go to one sink. */
  watches(sink: WatchSink): WatchGroup;
  /** Drops the requests that have not begun, and ends all watches. */
  close(): void;
}

export interface WriteAnswer {
  /** The result may be the state machine's refusal. It is never `notKept`, which arrives as OUTCOME_UNKNOWN. */
  done(result: CommandResult): void;
  refused(refusal: RequestRefusal): void;
}

export interface Read<Result> {
  /** The permission that the read needs. The default is root. */
  readonly needs?: ReadNeed | undefined;
  readonly linearizable: boolean;
  readonly deadlineMs: number;
  /** True for anything but the read of one key. Large reads queue behind those of other clients. */
  readonly isLarge: boolean;
  /** Reads without answering, since it runs again if the leader's lease expired meanwhile (R19). Store errors become refusals. */
  run(data: ServiceData): Result | Promise<Result>;
  /** Answers the client, and returns the approximate size of the answer. */
  send(result: Result): number;
  /** Frees a result that will not be sent. */
  discard?(result: Result): void;
  refused(refusal: RequestRefusal): void;
}

export interface WatchSpec {
  readonly range: KeyRange;
  /** The first revision to deliver, or 0 to start now. It may be the compaction floor itself. */
  readonly fromRevision: number;
  readonly wantPrevious: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
}

/** Watches that are notified in the same turn and agree on `wantPrevious` usually share one such object. */
export interface WatchEvent {
  readonly change: Change;
  /** Null if it is not wanted, did not exist, or is compacted. */
  readonly previous: KeyValue | null;
  /** A protocol can cache its encoding here for its other watches. It is null at first. */
  encoded: Uint8Array | null;
}

/** Receives the events of a group of watches. It is never called from within a method of `WatchGroup`. */
export interface WatchSink {
  /** While too many bytes are unsent, the watches get no events. They catch up from the store later (F6). */
  readonly unsentBytes: number;
  /** `moreOfRevision` means that the last event's revision continues in the next call for this watch. */
  tell(watchId: number, events: readonly WatchEvent[], moreOfRevision: boolean): void;
  /** The watch has ended because its next revision is compacted. */
  compacted(watchId: number, floor: number): void;
  /** The watch has ended because its user has lost the permission. */
  denied?(watchId: number, denial: RequestRefusal): void;
}

export interface WatchGroup {
  /** Returns a promise while a restarted node replays its log. Await it before `open`; it may resolve with a refusal (C10). */
  replay(): Promise<RequestRefusal | null> | null;
  /** Returns the current revision, or a refusal. The id must be unused in this group. */
  open(watchId: number, watch: WatchSpec): number | RequestRefusal;
  cancel(watchId: number): void;
  /** Returns the revision up to which the sink has all events of this watch, or null if there is no such watch. */
  seenThrough(watchId: number): number | null;
  /** Returns the revision that all watches have reached, or null while any of them is behind. */
  syncedRevision(): number | null;
  close(): void;
}
