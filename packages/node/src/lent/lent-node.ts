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
import type { ReadNeed } from "../auth/judge-read.js";
import type { Login } from "../auth/login.js";
import type { LentAuth } from "./lent-auth.js";
import type { ServingData } from "../client/serving.js";
import type { Guest } from "../door/guest.js";
import type { ReadLeave } from "../group/pending-reads.js";
import type { RequestRefusal } from "../group/writes/log-proposal.js";
import type { NodeStatus } from "../http/status.js";
import type { Logger } from "../log-lines/logger.js";
import type { KeptAccount } from "../pace/kept-bytes.js";
import type { NodeOptions } from "../settings/options.js";

export type { KeptAccount, Logger, NodeStatus, ReadLeave, RequestRefusal };

/** The store and the state machine of this moment. They are not kept over a turn, since a snapshot may take their place (S10). */
export type LentData = Pick<ServingData, "store" | "machine">;

/** What a node lends to another protocol on its client address. The getters are cheap enough for each request. */
export interface LentNode {
  readonly options: NodeOptions;
  readonly limits: Limits;
  readonly logger: Logger;
  readonly auth: LentAuth;
  /** Null until the cluster has formed. */
  readonly clusterId: string | null;
  readonly serverId: string;
  readonly term: number;
  /** The latest revision that this node has applied, or has answered a write with. */
  readonly revision: number;
  /** Null while no leader is known. */
  readonly leader: (LeaderHint & { readonly serverId: string }) | null;
  readonly leads: boolean;
  /** Null when this node has nothing to show, or must not show it. */
  data(): LentData | null;
  /** The members as this node knows them; none before the cluster has formed. */
  members(): readonly MemberInfo[];
  /** Indexes, alarms and more, as anybody may hear them (A3). `hash` true reads the whole store; a number names the revision to hash. */
  status(hash: boolean | number): Promise<NodeStatus>;
  /**
   * Hands the pieces of a snapshot file to `write`, each when the last one's promise has resolved. Resolves with null behind the
   * last one, or with the reason why none is saved now. `login` is who asks, by default nobody.
   * @throws what `write` throws, and an error when it takes nothing for too long or the store fails.
   */
  saveSnapshot(write: (bytes: Uint8Array) => Promise<void>, login?: Login): Promise<RequestRefusal | null>;
  /** One client: it gets the same share of the node as a connection of the node's own protocol (C5, C7). */
  connect(client: LentClient): LentConnection;
  /** Ends the node because of a bug. */
  fail(error: unknown): void;
}

/** The other protocol, as the node sees it. */
export interface Borrower {
  /** It gets the connections and requests that are in its protocol. */
  readonly guest?: Guest;
  /** Another member leads, or none does. */
  leaderChanged(): void;
  /** Called each tick once the cluster has formed; `nowMs` is monotonic. */
  tick(nowMs: number): void;
  /** The answers and events of a batch were given: this is the moment to send them. Those given at other times have no such call. */
  flush(): void;
}

/** A client's connection, as the node sees it. */
export interface LentClient {
  /** Bytes that were sent to the client and are still in this process. With too many its reads are refused. */
  readonly unsentBytes: number;
  /** It counts the keys of the client's watches. Without it the client gets a new one. */
  readonly kept?: KeptAccount;
  /** True: requests wait for the client's share, and nothing more should be read from it until this is called with false. */
  onFull(isFull: boolean): void;
}

/**
 * Makes the requests of one client. Each ends by exactly one call of its callbacks, which may come before the method returns, and
 * need not come after `close`. A deadline of 0 is the node's own.
 */
export interface LentConnection {
  /** The same connection, with its requests made and judged as this login's. Those of a connection itself are nobody's. */
  as(login: Login): LentConnection;
  changeAuth(change: AuthChange): Promise<{ readonly authRevision: number } | RequestRefusal>;
  queryAuth(query: AuthQuery): Promise<AuthView | RequestRefusal>;
  /**
   * Has the leader carry out a valid command, at most once, and waits for a leader until the deadline. Its bytes must not change
   * until the answer. OUTCOME_UNKNOWN is the only refusal behind which it may have taken effect. Reads and watches that begin at this
   * node after the answer find it done.
   */
  write(command: Command, deadlineMs: number, answer: WriteAnswer): void;
  read(read: LentRead): void;
  /** Asks the leader about leases or members, as the node's own clients do. The request's number is of no account. */
  askLeader(request: WireRequest, onReply: (reply: Reply) => void): void;
  /** Opens a set of watches whose events leave by one way. */
  watches(outlet: LentOutlet): LentWatches;
  /** Drops what has not begun, and ends all watches. */
  close(): void;
}

export interface WriteAnswer {
  /** The result may be the state machine's refusal. It is never `notKept`, which comes as OUTCOME_UNKNOWN. */
  done(result: CommandResult): void;
  refused(refusal: RequestRefusal): void;
}

export interface LentRead {
  /** What the reader must be allowed, judged in the turn of `run`. If it is absent, the read is for root. */
  readonly needs?: ReadNeed;
  readonly linearizable: boolean;
  readonly deadlineMs: number;
  /** True for all but the read of one key: it takes turns with the ranges of other clients. */
  readonly isLarge: boolean;
  /**
   * Reads, then asks `leave.holds()`, and answers only if it does (R19). Returns the approximate bytes of the answer, or null when
   * the leave did not hold: it is run once more then. If the store closes or fails under it, it throws that error and is refused.
   */
  run(data: LentData, leave: ReadLeave): number | null | Promise<number | null>;
  refused(refusal: RequestRefusal): void;
}

export interface LentWatch {
  readonly range: KeyRange;
  /** The first revision whose events are wanted; 0 for what comes from now on. It may be the compaction floor itself. */
  readonly fromRevision: number;
  readonly wantPrevious: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
}

/** A change as watches get it. Watches that are told in the same turn and agree on `wantPrevious` mostly get the same object. */
export interface LentEvent {
  readonly change: Change;
  /** Null when it is not wanted, was not there, or is compacted. */
  readonly previous: KeyValue | null;
  /** The borrower keeps its encoding here for the other watches; null at first. */
  encoded: Uint8Array | null;
}

/** Where the events of a set of watches go. It is never called from within a method of `LentWatches`. */
export interface LentOutlet {
  /** With too many of these the watches get no more, and catch up from the store later (F6). */
  readonly unsentBytes: number;
  /** `moreOfRevision`: the last event's revision goes on in the next call for this watch. */
  tell(watchId: number, events: readonly LentEvent[], moreOfRevision: boolean): void;
  /** The watch has ended, since what it had still to see is compacted. */
  compacted(watchId: number, floor: number): void;
  /** The watch has ended, since its user may not read its keys any more. */
  denied?(watchId: number, denial: RequestRefusal): void;
}

export interface LentWatches {
  /** Null unless the node is still applying its log after a start. Then `open` should wait for the promise, which may give a refusal (C10). */
  replay(): Promise<RequestRefusal | null> | null;
  /** Returns the revision behind which a watch from now on begins, or why there is no watch. The id is free in this set. */
  open(watchId: number, watch: LentWatch): number | RequestRefusal;
  /** Nothing more is told of it, and its id is free. */
  cancel(watchId: number): void;
  /** The outlet has all events of this watch up to the returned revision; null when there is no such watch. */
  seenThrough(watchId: number): number | null;
  /** The outlet has all events of all watches up to the returned revision, and none beyond; null while some watch is behind. */
  syncedRevision(): number | null;
  close(): void;
}
