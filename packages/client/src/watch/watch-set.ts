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

/** The node that serves a watch, and the state of its placing. */
interface Place {
  readonly feed: WatchFeed;
  /** The id in its events. It changes at each placing, so that no late event is taken for a new one. */
  watchId: number;
  /** Null while no node serves it. */
  connection: Connection | null;
  /** It was taken from its node, until its consumer has caught up. */
  isPaused: boolean;
  /** Counts the tries in a row at which no node took it. */
  failures: number;
  readonly setbacks: Setbacks;
  timer: Timer | null;
  readonly owner: WatchOwner;
  readonly stopListening: () => void;
}

/** Hears from the set what becomes of a watch. */
export interface WatchOwner {
  readonly outages: OutageListener;
  /** Called each time that a node takes the watch. */
  placed(revision: number): void;
  /** Called once. The error is null if the program closed the watch or the client. */
  ended(error: unknown): void;
}

/**
 * A client's watches. Each is on one node, and moves to another when that one is lost, or leads no more; it goes on
 * behind the last whole revision that it saw (F6).
 */
export class WatchSet implements WatchPlaces {
  readonly #dispatcher: Dispatcher;
  readonly #timeoutMs: number;
  readonly #unavailable: () => RaftKvError;
  readonly #places = new Map<WatchFeed, Place>();
  readonly #byWatchId = new Map<number, Place>();
  #lastWatchId = 0;
  #closed = false;

  /** `unavailable`: why no node serves, with what every endpoint said. */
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
    // A program that watches again whenever its loop ends would spin if this one ended quietly too.
    if (this.#closed) this.end(feed, closedError());
    else this.#place(place);
  }

  /** The consumer took something. */
  consumed(feed: WatchFeed): void {
    const place = this.#places.get(feed);
    if (place === undefined || !place.isPaused || !feed.hasRoom) return;
    place.isPaused = false;
    this.#place(place);
  }

  /** Ends a watch with `error`, or without one if that is null. */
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
    if (place === undefined) return this.#lastWatchId; // it ended meanwhile, and is cancelled once it is placed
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

  /** Nothing more comes over this connection, or nothing that one should wait for: go on elsewhere. */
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
      // The watch has left this node, which may not know that yet.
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
    place.connection = null; // nothing is left there to cancel
    this.#takeAway(place);
    // Placing it again logs in, or ends it if that cannot be done.
    if (refusal.code === "UNAUTHENTICATED") this.#place(place);
    else this.#refused(place, refusalError(refusal, address));
  }

  /** Ends all watches without an error, since the program has asked for it (C4). */
  close(): void {
    this.#closed = true;
    for (const feed of this.#places.keys()) this.end(feed, null);
  }

  #place(place: Place): void {
    this.#dispatcher
      .submit(new WatchCall(place.feed, this), this.#timeoutMs, null)
      .catch((error: unknown) => this.#refused(place, error));
  }

  /** No node serves the watch now. It is placed again in a moment, unless that cannot help. */
  #refused(place: Place, error: unknown): void {
    if (!this.#places.has(place.feed)) return;
    const ours = error instanceof RaftKvError ? error : null;
    // A node that is behind has not seen the revision yet.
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

  /** Takes a watch off its node, if it has one. */
  #takeAway(place: Place): void {
    this.#byWatchId.delete(place.watchId);
    if (place.connection !== null) this.#dispatcher.cancelWatch(place.connection, place.watchId);
    place.connection = null;
    place.watchId = 0;
  }
}

/** A paused watch counts as served. A node that has lost the leader keeps its watches, but sees no changes. */
function isServed({ connection, isPaused }: Place): boolean {
  return isPaused || (connection !== null && !connection.isLeaderless);
}
