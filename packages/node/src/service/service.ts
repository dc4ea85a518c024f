// The interface between the node and its protocols, which decode requests, call the service and encode replies.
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
import type { KeptAccount } from "../scheduling/kept-bytes.js";
import type { NodeOptions } from "../settings/node-options.js";
import type { NodeStatus } from "./status.js";
import type { PendingCall } from "./time-left.js";
import type { MemberVitals } from "./vitals/vitals.js";

export type { KeptAccount, Logger, MemberVitals, NodeStatus, RequestRefusal };

/** The current store and state machine. Do not keep them across event-loop turns: a snapshot may replace them (S10). */
export type ServiceData = Pick<ServingData, "store" | "machine">;

/** The node's interface for protocols. The getters are cheap enough to call for every request. */
export interface Service {
  readonly options: NodeOptions;
  readonly limits: Limits;
  readonly logger: Logger;
  readonly auth: Authenticator;
  /** Null until the cluster has formed. */
  readonly clusterId: string | null;
  readonly serverId: string;
  readonly term: number;
  /** The latest revision that this node has applied or has returned in the reply to a write. */
  readonly revision: number;
  /** Null while no leader is known. */
  readonly leader: (LeaderHint & { readonly serverId: string }) | null;
  readonly leads: boolean;
  /** Returns null if this node has no data or must not serve it. */
  data(): ServiceData | null;
  /** Returns the members that this node knows of, or an empty list before the cluster has formed. */
  members(): readonly MemberInfo[];
  /**
   * Returns the status. Its error messages do not reveal stored keys (A3).
   * @param hash true to hash the whole store, or the revision at which to hash it.
   */
  status(hash: boolean | number): Promise<NodeStatus>;
  /**
   * Asks every member for its vitals, and resolves within half a second, with this node first. It needs no leader.
   * Each call sends a message to every member, so share one call among many clients.
   * @param seconds how far back the samples of activity should go. A member keeps ten minutes.
   */
  vitals(seconds: number): Promise<readonly MemberVitals[]>;
  /**
   * Passes a snapshot file to `write`, piece by piece. Resolves with null after the last piece, or with a refusal.
   * @throws the error of `write`, or an error if `write` stalls or the store fails.
   */
  saveSnapshot(write: (bytes: Uint8Array) => Promise<void>, login?: Login): Promise<RequestRefusal | null>;
  /** Registers a client. Its requests are limited and scheduled like those of a native connection (C5, C7). */
  connect(client: ServiceClient): ServiceConnection;
  /** Stops the node because of a bug. */
  fail(error: unknown): void;
}

/** The hooks through which the node calls a protocol. */
export interface Protocol {
  /** Receives the protocol's connections and HTTP requests from the client address. */
  readonly handler?: ProtocolHandler;
  leaderChanged?(): void;
  /** Called about every 10 to 150 ms once the cluster has formed. `nowMs` is monotonic. */
  tick?(nowMs: number): void;
  /**
   * Called after all replies and events of an applied batch have been passed to the protocol, so that the protocol can
   * send them together. It is not called after replies that are produced outside a batch.
   */
  flush?(): void;
}

/** The node's view of one client connection, implemented by the protocol. */
export interface ServiceClient {
  /** The client's name in the history, such as the name of the protocol. */
  readonly name?: string;
  /** The bytes still buffered for sending to the client. The client's reads are refused while this is too high. */
  readonly unsentBytes: number;
  /** The memory account for the keys of the client's watches. Defaults to a new account. */
  readonly kept?: KeptAccount;
  /** Called with true when the client has too many requests in progress. Stop reading until called with false. */
  onFull(isFull: boolean): void;
}

/**
 * Executes one client's requests. Each request completes with exactly one callback, which may run before the method
 * returns. After `close`, the callback may never run. A deadline of 0 means the node's default.
 */
export interface ServiceConnection {
  /** Returns the same connection with the permissions of `login`. A new connection is anonymous. */
  as(login: Login): ServiceConnection;
  changeAuth(
    change: AuthChange,
    call?: PendingCall,
  ): Promise<{ readonly authRevision: number } | RequestRefusal>;
  queryAuth(query: AuthQuery, call?: PendingCall): Promise<AuthView | RequestRefusal>;
  /**
   * Validates a command, and executes it on the leader at most once, waiting for a leader until the deadline. Do not
   * modify the command's bytes before the answer. Any refusal except OUTCOME_UNKNOWN means that the write had no
   * effect. Reads and watches that start on this node after the answer see the write.
   */
  write(command: Command, deadlineMs: number, answer: WriteAnswer, call?: PendingCall): void;
  query<Result>(read: Read<Result>, call?: PendingCall): void;
  /** Sends a native request about leases or members to the leader. The request's id is ignored. */
  askLeader(request: WireRequest, onReply: (reply: Reply) => void, call?: PendingCall): void;
  /** Opens a group of watches whose events go to one sink. */
  watches(sink: WatchSink): WatchGroup;
  /** Drops the requests that have not started, and cancels all watches. */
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
  /**
   * Reads the data. It must not reply, because it is run again if the leader lease expires meanwhile (R19). If it
   * throws because a revision is compacted or in the future, `refused` is called.
   */
  run(data: ServiceData): Result | Promise<Result>;
  /** Answers the client, and returns the approximate size of the answer. */
  send(result: Result): number;
  /** Frees a result that will not be sent. */
  discard?(result: Result): void;
  refused(refusal: RequestRefusal): void;
}

export interface WatchSpec {
  readonly range: KeyRange;
  /** The first revision to deliver, or 0 to start now. The oldest allowed revision is the compaction floor. */
  readonly fromRevision: number;
  readonly wantPrevious: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  /** @internal The watch continues one that was cancelled in this turn, so no quota or compaction refuses it. */
  readonly isResumed?: boolean;
}

/** An event of a watch. One event object is often shared by several watches. */
export interface WatchEvent {
  readonly change: Change;
  /** The key's previous version, or null if it was not requested, did not exist or has been compacted. */
  readonly previous: KeyValue | null;
  /** Initially null. A protocol can cache the encoded event here for its other watches. */
  encoded: Uint8Array | null;
}

/** Receives the events of a group of watches. It is never called from within a method of `WatchGroup`. */
export interface WatchSink {
  /** While too many bytes are unsent, the watches get no events. They catch up from the store later (F6). */
  readonly unsentBytes: number;
  /** `moreOfRevision` means that the last event's revision continues in the next call for this watch. */
  tell(watchId: number, events: readonly WatchEvent[], moreOfRevision: boolean): void;
  /** The watch has been cancelled because its next revision is compacted. */
  compacted(watchId: number, floor: number): void;
  /** The watch has been cancelled because its user lost read permission. */
  denied?(watchId: number, denial: RequestRefusal): void;
}

export interface WatchGroup {
  /** @internal The sink gets no events while it has more unsent bytes. The limit falls when memory is short. */
  readonly unsentBytesMax: number;
  /** Returns a promise while a restarted node replays its log, otherwise null. Await it before `open` (C10). */
  replay(): Promise<RequestRefusal | null> | null;
  /** Returns the current revision, or a refusal. The id must be unused in this group. */
  open(watchId: number, watch: WatchSpec): number | RequestRefusal;
  cancel(watchId: number): void;
  /** Returns the revision up to which this watch has delivered every event, or null for an unknown watch. */
  seenThrough(watchId: number): number | null;
  /** Returns the revision up to which all watches have delivered every event, or null while any watch is behind. */
  syncedRevision(): number | null;
  close(): void;
}
