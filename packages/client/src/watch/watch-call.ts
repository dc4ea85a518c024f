import { Op, watchRequest } from "@raftkv/protocol";
import type { ErrorReply, Limits, RaftKvError, Reply, WireRequest } from "@raftkv/protocol";
import type { Connection } from "../transport/connection.js";
import type { Route } from "../transport/leader-finder.js";
import type { WatchFeed } from "./watch-feed.js";
import { rangeFault } from "../calls/call.js";
import type { Call } from "../calls/call.js";

/** Hooks for registering a watch. They are called synchronously, because events may directly follow the reply. */
export interface WatchRegistry {
  /** Called each time the request is sent. Returns a new watch id. */
  sending(feed: WatchFeed): number;
  registered(
    feed: WatchFeed,
    connection: Connection,
    registered: { readonly watchId: number; readonly revision: number },
  ): void;
}

/** Registers a watch on a node, starting at the first revision that the watch has not seen. */
export class WatchCall implements Call {
  readonly #feed: WatchFeed;
  readonly #registry: WatchRegistry;
  #watchId = 0;

  constructor(feed: WatchFeed, registry: WatchRegistry) {
    this.#feed = feed;
    this.#registry = registry;
  }

  get op(): typeof Op.watch {
    return Op.watch;
  }

  /** The "linearizable" route picks a node that can reach the leader. An isolated node would receive no new events. */
  get route(): Route {
    return "linearizable";
  }

  get isIdempotent(): boolean {
    return false;
  }

  get isWrite(): boolean {
    return false;
  }

  fault(limits: Limits): RaftKvError | null {
    return rangeFault(this.#feed.query.range, limits);
  }

  toWire(id: number, deadlineMs: number): WireRequest {
    const watchId = this.#registry.sending(this.#feed);
    this.#watchId = watchId;
    // Progress notifications advance the revision of a watch that receives no events. Without them, the watch could
    // have to resume at a revision that has been compacted.
    const { query, nextRevision: fromRevision } = this.#feed;
    return watchRequest(id, deadlineMs, { ...query, watchId, fromRevision, progress: true });
  }

  resultOf(reply: Exclude<Reply, ErrorReply>, connection: Connection): unknown {
    if (reply.op !== Op.watch) return undefined;
    const { revision } = reply;
    this.#registry.registered(this.#feed, connection, { watchId: this.#watchId, revision });
    return revision;
  }
}
