import { simulator } from "@raftkv/base";
import { RaftKvError } from "@raftkv/protocol";
import type { Refusal, WatchEvents } from "@raftkv/protocol";
import { clearInterval, clearTimeout, setInterval, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import { EventBatch } from "./event-batch.js";
import { backoffMs, wantedWaitMs } from "../base/backoff.js";
import { WatchCall } from "./watch-call.js";
import type { WatchRegistry } from "./watch-call.js";
import type { Connection } from "../transport/connection.js";
import type { Dispatcher } from "../requests/dispatcher.js";
import { closedError } from "../requests/outcome.js";
import { refusalError } from "../requests/pending-request.js";
import { OutageWarning } from "../base/outage-warning.js";
import type { WatchFeed } from "./watch-feed.js";
import { listenForOutages } from "./watch-outage.js";
import type { OutageListener } from "./watch-outage.js";
import { willPass } from "../base/passing.js";

const BACKOFF_MS = { first: 10, last: 1_000 };
const CHECK_MS = 1_000;

/**
 * A watch is in one of four states: served by a node (`connection` is set), paused (`isPaused`), backing off (`timer`
 * is set), or else waiting for the reply to its registration.
 */
interface Registration {
  readonly feed: WatchFeed;
  /** The id in the watch's events. Each registration gets a new one, so that late events can be recognized. */
  watchId: number;
  /** The connection that serves the watch, or null. */
  connection: Connection | null;
  /** Whether the watch is unregistered until its consumer catches up. */
  isPaused: boolean;
  /** The number of consecutive failed registrations. */
  failures: number;
  /** Whether a node has ever registered the watch. */
  hasStarted: boolean;
  /** The quota or the login that the watch is waiting for, or null. */
  refusal: RaftKvError | null;
  readonly outageWarning: OutageWarning;
  timer: Timer | null;
  readonly owner: WatchOwner;
  readonly stopListening: () => void;
}

export interface WatchOwner {
  readonly outages: OutageListener;
  /** A watch inside another call waits out a refusal even at its start, and warns although it has a listener. */
  readonly isInner?: boolean;
  /** Called each time a node registers the watch. */
  registered(revision: number): void;
  /** Called once. The error is null if the program closed the watch or the client. */
  ended(error: unknown): void;
}

/**
 * A client's watches. Each watch is registered on one node, and moves if that node is lost or stops being the leader. A
 * watch that moves resumes after the last complete revision that it received (F6).
 */
export class WatchSet implements WatchRegistry {
  readonly #dispatcher: Pick<Dispatcher, "cancelWatch" | "submit">;
  readonly #timeoutMs: number;
  readonly #unavailable: () => RaftKvError;
  readonly #registrations = new Map<WatchFeed, Registration>();
  readonly #byWatchId = new Map<number, Registration>();
  #lastWatchId = 0;
  #checks: Timer | undefined;
  #closed = false;

  /** @param unavailable returns the error that explains why no node is available. */
  constructor(
    dispatcher: Pick<Dispatcher, "cancelWatch" | "submit">,
    timeoutMs: number,
    unavailable: () => RaftKvError,
  ) {
    this.#dispatcher = dispatcher;
    this.#timeoutMs = timeoutMs;
    this.#unavailable = unavailable;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  get isEmpty(): boolean {
    return this.#registrations.size === 0;
  }

  add(feed: WatchFeed, owner: WatchOwner): void {
    const watch: Registration = {
      feed,
      watchId: 0,
      connection: null,
      isPaused: false,
      failures: 0,
      hasStarted: false,
      refusal: null,
      outageWarning: new OutageWarning(this, "a watch"),
      timer: null,
      owner,
      stopListening: listenForOutages(
        owner.outages,
        () => isServed(watch),
        this.#timeoutMs,
        () => watch.refusal ?? this.#unavailable(),
        // The owner of a watch that is refused at its start may have a request to answer.
        () => watch.refusal !== null && !watch.hasStarted,
      ),
    };
    if (this.#registrations.size === 0) this.#checks = setInterval(() => this.#warnOfOutages(), CHECK_MS);
    this.#registrations.set(feed, watch);
    // A watch that is added to a closed client ends with an error. If it ended quietly, a program that restarts its
    // watch would spin forever.
    if (this.#closed) this.end(feed, closedError());
    else this.#register(watch);
  }

  /** Resumes a paused watch once its consumer has taken enough events. */
  consumed(feed: WatchFeed): void {
    const watch = this.#registrations.get(feed);
    if (watch === undefined || !watch.isPaused || !feed.hasCapacity) return;
    watch.isPaused = false;
    this.#register(watch);
  }

  /** Ends a watch with `error`, or normally if `error` is null. */
  end(feed: WatchFeed, error: unknown): void {
    const watch = this.#registrations.get(feed);
    if (watch === undefined) return;
    this.#unregister(watch);
    if (watch.timer !== null) clearTimeout(watch.timer);
    watch.stopListening();
    this.#registrations.delete(feed);
    if (this.#registrations.size === 0) clearInterval(this.#checks);
    feed.end(error);
    watch.owner.ended(error);
  }

  /** Called each time the request that registers a watch is sent. Returns the new watch id for that request. */
  sending(feed: WatchFeed): number {
    const watch = this.#registrations.get(feed);
    this.#lastWatchId += 1;
    if (watch === undefined) return this.#lastWatchId; // The watch has ended, so `registered` will cancel it.
    this.#byWatchId.delete(watch.watchId);
    watch.watchId = this.#lastWatchId;
    this.#byWatchId.set(watch.watchId, watch);
    feed.restart();
    return watch.watchId;
  }

  registered(
    feed: WatchFeed,
    connection: Connection,
    registered: { watchId: number; revision: number },
  ): void {
    const watch = this.#registrations.get(feed);
    if (watch === undefined) {
      this.#dispatcher.cancelWatch(connection, registered.watchId);
      return;
    }
    watch.connection = connection;
    watch.failures = 0;
    watch.hasStarted = true;
    watch.refusal = null;
    watch.outageWarning.passed();
    watch.owner.registered(feed.registered(registered.revision));
  }

  /** Moves the watches of a lost or superseded connection to another node. */
  left(connection: Connection): void {
    for (const watch of this.#registrations.values()) {
      if (watch.connection !== connection) continue;
      this.#unregister(watch);
      this.#register(watch);
    }
  }

  watched(connection: Connection, events: WatchEvents): void {
    const batch = new EventBatch(events);
    for (const watchId of events.watchIds) this.#addEvents(connection, watchId, batch);
  }

  #addEvents(connection: Connection, watchId: number, events: EventBatch): void {
    const watch = this.#byWatchId.get(watchId);
    if (watch === undefined) {
      // The watch has moved or ended, and this node may not know that yet.
      this.#dispatcher.cancelWatch(connection, watchId);
      return;
    }
    watch.feed.add(events);
    if (!watch.feed.isFull) return;
    this.#unregister(watch);
    simulator?.mark("a watch pauses for a slow reader");
    watch.isPaused = true;
  }

  watchEnded(watchId: number, refusal: Refusal): void {
    const watch = this.#byWatchId.get(watchId);
    if (watch === undefined) return;
    const address = watch.connection?.address ?? "the node";
    watch.connection = null; // the node has already dropped the watch
    this.#unregister(watch);
    // A lagging node also ends a watch at a revocation that has since been undone. Registering again makes the node
    // catch up, triggers a login if one is needed, and ends the watch if the denial still holds (A2).
    if (refusal.code === "UNAUTHENTICATED" || refusal.code === "PERMISSION_DENIED") this.#register(watch);
    else this.#refused(watch, refusalError(refusal, address));
  }

  /** Ends all watches without an error, because the program closed the client (C4). */
  close(): void {
    this.#closed = true;
    for (const feed of this.#registrations.keys()) this.end(feed, null);
  }

  /** A registration fails only at its deadline, and a watch on a node without a leader never does. */
  #warnOfOutages(): void {
    let cause: RaftKvError | undefined;
    for (const watch of this.#registrations.values()) {
      const { isOwn, onDisconnected } = watch.owner.outages;
      if (isServed(watch)) watch.outageWarning.passed();
      else if (onDisconnected === null || isOwn === true)
        watch.outageWarning.failed(watch.refusal ?? (cause ??= leaderless(watch) ?? this.#unavailable()));
    }
  }

  #register(watch: Registration): void {
    this.#dispatcher
      .submit(new WatchCall(watch.feed, this), this.#timeoutMs, null)
      .catch((error: unknown) => this.#refused(watch, error));
  }

  /** Retries the registration after a backoff, or ends the watch if the error is permanent. */
  #refused(watch: Registration, error: unknown): void {
    if (!this.#registrations.has(watch.feed)) return;
    const { isInner = false, outages } = watch.owner;
    // A watch cannot move on to another revision, but a lagging node may yet reach the one that it needs.
    if (!willPass(error, "stale") || error.code === "COMPACTED") return this.end(watch.feed, error);
    watch.refusal = error.retryable || error.code === "FUTURE_REVISION" ? null : error;
    if (watch.refusal !== null && !watch.hasStarted && !isInner) return this.end(watch.feed, error);
    if (outages.onDisconnected === null || (isInner && watch.refusal !== null))
      watch.outageWarning.failed(error);
    const delayMs = wantedWaitMs(error) ?? backoffMs(watch.failures, BACKOFF_MS);
    simulator?.mark("a watch's registration is retried");
    watch.failures += 1;
    watch.timer = setTimeout(() => {
      watch.timer = null;
      this.#register(watch);
    }, delayMs);
  }

  #unregister(watch: Registration): void {
    this.#byWatchId.delete(watch.watchId);
    if (watch.connection !== null) this.#dispatcher.cancelWatch(watch.connection, watch.watchId);
    watch.connection = null;
    watch.watchId = 0;
  }
}

const leaderless = ({ connection }: Registration): RaftKvError | null =>
  connection && new RaftKvError("UNAVAILABLE", `${connection.address} knows of no leader`);

/** A paused watch counts as served. A watch on a leaderless node does not, because that node sees no changes. */
function isServed({ connection, isPaused }: Registration): boolean {
  return isPaused || (connection !== null && !connection.isLeaderless);
}
