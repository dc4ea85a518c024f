import { RaftKvError } from "@raftkv/protocol";
import type { Refusal, WatchEvents } from "@raftkv/protocol";
import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import { EventBatch } from "./event-batch.js";
import { backoffMs } from "../requests/backoff.js";
import { WatchCall } from "../calls/watch-call.js";
import type { WatchPlaces } from "../calls/watch-call.js";
import type { Connection } from "../transport/connection.js";
import type { Dispatcher } from "../requests/dispatcher.js";
import { closedError } from "../requests/outcome.js";
import { refusalError } from "../requests/pending-request.js";
import { wantedWaitMs } from "../requests/retry.js";
import { Setbacks } from "../requests/setbacks.js";
import type { WatchFeed } from "./watch-feed.js";
import { listenForOutages } from "./watch-outage.js";
import type { OutageListener } from "./watch-outage.js";

const PLACE_AGAIN_MS = { first: 10, last: 1_000 };

/** The registration of a watch on a node. */
interface Place {
  readonly feed: WatchFeed;
  /** The id in the watch's events. Each registration gets a new one, so that late events can be recognized. */
  watchId: number;
  /** The connection that serves the watch, or null. */
  connection: Connection | null;
  /** Whether the watch is unregistered until its consumer catches up. */
  isPaused: boolean;
  /** The number of consecutive failed registrations. */
  failures: number;
  readonly setbacks: Setbacks;
  timer: Timer | null;
  readonly owner: WatchOwner;
  readonly stopListening: () => void;
}

/** Receives the lifecycle events of a watch. */
export interface WatchOwner {
  readonly outages: OutageListener;
  /** Called each time a node registers the watch. */
  placed(revision: number): void;
  /** Called once. The error is null if the program closed the watch or the client. */
  ended(error: unknown): void;
}

/**
 * A client's watches. Each is registered on one node, and moves if that node is lost or stops being the leader. It then
 * resumes after the last complete revision that it received (F6).
 */
export class WatchSet implements WatchPlaces {
  readonly #dispatcher: Dispatcher;
  readonly #timeoutMs: number;
  readonly #unavailable: () => RaftKvError;
  readonly #places = new Map<WatchFeed, Place>();
  readonly #byWatchId = new Map<number, Place>();
  #lastWatchId = 0;
  #closed = false;

  /** @param unavailable returns the error that explains why no node is available. */
  constructor(dispatcher: Dispatcher, timeoutMs: number, unavailable: () => RaftKvError) {
    this.#dispatcher = dispatcher;
    this.#timeoutMs = timeoutMs;
    this.#unavailable = unavailable;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  add(feed: WatchFeed, owner: WatchOwner): void {
    const place: Place = {
      feed,
      watchId: 0,
      connection: null,
      isPaused: false,
      failures: 0,
      setbacks: new Setbacks(this, "a watch"),
      timer: null,
      owner,
      stopListening: listenForOutages(
        owner.outages,
        () => isServed(place),
        this.#timeoutMs,
        this.#unavailable,
      ),
    };
    this.#places.set(feed, place);
    // Ending quietly here would make a program that restarts its watch loop spin forever.
    if (this.#closed) this.end(feed, closedError());
    else this.#place(place);
  }

  /** Resumes a paused watch once its consumer has made enough room. */
  consumed(feed: WatchFeed): void {
    const place = this.#places.get(feed);
    if (place === undefined || !place.isPaused || !feed.hasRoom) return;
    place.isPaused = false;
    this.#place(place);
  }

  /** Ends a watch with `error`, or normally if `error` is null. */
  end(feed: WatchFeed, error: unknown): void {
    const place = this.#places.get(feed);
    if (place === undefined) return;
    this.#takeAway(place);
    if (place.timer !== null) clearTimeout(place.timer);
    place.stopListening();
    this.#places.delete(feed);
    feed.end(error);
    place.owner.ended(error);
  }

  sending(feed: WatchFeed): number {
    const place = this.#places.get(feed);
    this.#lastWatchId += 1;
    if (place === undefined) return this.#lastWatchId; // it has ended, so `placed` will cancel it
    this.#byWatchId.delete(place.watchId);
    place.watchId = this.#lastWatchId;
    this.#byWatchId.set(place.watchId, place);
    feed.restart();
    return place.watchId;
  }

  placed(feed: WatchFeed, connection: Connection, placed: { watchId: number; revision: number }): void {
    const place = this.#places.get(feed);
    if (place === undefined) {
      this.#dispatcher.cancelWatch(connection, placed.watchId);
      return;
    }
    place.connection = connection;
    place.failures = 0;
    place.setbacks.passed();
    feed.placed(placed.revision);
    place.owner.placed(placed.revision);
  }

  /** Moves the watches of a lost or superseded connection to another node. */
  left(connection: Connection): void {
    for (const place of this.#places.values()) {
      if (place.connection !== connection) continue;
      this.#takeAway(place);
      this.#place(place);
    }
  }

  watched(connection: Connection, events: WatchEvents): void {
    const batch = new EventBatch(events);
    for (const watchId of events.watchIds) this.#watched(connection, watchId, batch);
  }

  #watched(connection: Connection, watchId: number, events: EventBatch): void {
    const place = this.#byWatchId.get(watchId);
    if (place === undefined) {
      // The watch has moved or ended, and this node may not know that yet.
      this.#dispatcher.cancelWatch(connection, watchId);
      return;
    }
    place.feed.add(events);
    if (!place.feed.isFull) return;
    this.#takeAway(place);
    place.isPaused = true;
  }

  watchEnded(watchId: number, refusal: Refusal): void {
    const place = this.#byWatchId.get(watchId);
    if (place === undefined) return;
    const address = place.connection?.address ?? "the node";
    place.connection = null; // the node has already dropped the watch
    this.#takeAway(place);
    // Registering again triggers a login, and ends the watch if the login fails.
    if (refusal.code === "UNAUTHENTICATED") this.#place(place);
    else this.#refused(place, refusalError(refusal, address));
  }

  /** Ends all watches without an error, because the program closed the client (C4). */
  close(): void {
    this.#closed = true;
    for (const feed of this.#places.keys()) this.end(feed, null);
  }

  #place(place: Place): void {
    this.#dispatcher
      .submit(new WatchCall(place.feed, this), this.#timeoutMs, null)
      .catch((error: unknown) => this.#refused(place, error));
  }

  /** Retries the registration after a backoff, or ends the watch if the error is permanent. */
  #refused(place: Place, error: unknown): void {
    if (!this.#places.has(place.feed)) return;
    const ours = error instanceof RaftKvError ? error : null;
    // FUTURE_REVISION is retried, because a lagging node may not have reached the revision yet.
    if (ours === null || !(ours.retryable || ours.code === "FUTURE_REVISION")) {
      this.end(place.feed, error);
      return;
    }
    if (place.owner.outages.onDisconnected === null) place.setbacks.failed(ours);
    const delayMs = wantedWaitMs(ours) ?? backoffMs(place.failures, PLACE_AGAIN_MS);
    place.failures += 1;
    place.timer = setTimeout(() => {
      place.timer = null;
      this.#place(place);
    }, delayMs);
  }

  /** Unregisters a watch from its node, if it has one. */
  #takeAway(place: Place): void {
    this.#byWatchId.delete(place.watchId);
    if (place.connection !== null) this.#dispatcher.cancelWatch(place.connection, place.watchId);
    place.connection = null;
    place.watchId = 0;
  }
}

/** A paused watch counts as served. A watch on a leaderless node does not, because that node sees no changes. */
function isServed({ connection, isPaused }: Place): boolean {
  return isPaused || (connection !== null && !connection.isLeaderless);
}
