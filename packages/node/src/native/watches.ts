import {
  ERRORS,
  Op,
  encodeWatchEnd,
  encodeWatchProgress,
  watchCancelReply,
  watchReply,
} from "@raftkv/protocol";
import type { WireEvent, PackedFrame, WatchCancelRequest, WatchRequest } from "@raftkv/protocol";
import type { Authority } from "../auth/authority.js";
import { BEHIND } from "../auth/refusals.js";
import type { RequestRefusal } from "../base/refusals.js";
import type { AnsweredWrites } from "../service/forward/answered-writes.js";
import { expiryOf } from "../service/time-left.js";
import type { EventForm, EventSink } from "../service/watch/watcher.js";
import type { Watches } from "../service/watch/watches.js";
import type { Requester } from "./requester.js";

export interface NativeSink extends EventSink, Pick<Requester, "closed" | "answer" | "refused"> {
  /** `moreOfRevision` means that the last transaction continues in the next call. */
  tell(watchId: number, events: readonly WireEvent[], moreOfRevision: boolean): void;
  /** Sends a frame after all earlier replies and events. */
  send(frame: PackedFrame): void;
  /** Returns a refusal if the client's user has all the watches that its quota allows. */
  whyNoWatch?(): RequestRefusal | null;
}

export interface NativeWatchesOptions {
  readonly authority: Pick<Authority, "catchUp" | "isConfirmed">;
  readonly watches: Watches;
  readonly replay: AnsweredWrites["replay"];
  readonly limits: { readonly watchesPerConnection: number };
  readonly requestTimeoutMs: number;
  readonly onFailed: (error: unknown) => void;
}

/** Serves the native protocol's watch requests through the node's `Watches`. */
export class NativeWatches {
  readonly #options: NativeWatchesOptions;
  /** Each promise settles once the connection's waiting watch requests have been answered. */
  readonly #queueTails = new WeakMap<NativeSink, Promise<void>>();

  constructor(options: NativeWatchesOptions) {
    this.#options = options;
  }

  /**
   * Opens or cancels a watch. A request to open a watch waits in two cases:
   * - If the watch would be denied, this member first catches up with the leader. Its permissions may be outdated, and
   *   clients treat a denial as final. Unless a leader confirms the catch-up, it gets the retryable `BEHIND` instead.
   * - If the watch starts now (`fromRevision` is 0), a restarted member first replays its log. Otherwise the watch
   *   would deliver the replayed writes as new events.
   *
   * The connection's later watch requests wait as well, so that they stay in order.
   */
  serve(request: WatchRequest | WatchCancelRequest, sink: NativeSink): void {
    const { onFailed, watches } = this.#options;
    const earlierRequests = this.#queueTails.get(sink);
    const isDenied = (): boolean =>
      request.op === Op.watch && watches.denialOf(request.range, sink.login) !== null;
    const isFromNow = request.op === Op.watch && request.fromRevision === 0;
    // `replay` is null if there is nothing to wait for.
    const replay = isFromNow ? this.#options.replay(expiryOf(request.deadlineMs, this.#options)) : null;
    if (earlierRequests === undefined && replay === null && !isDenied()) {
      this.#serveNow(request, sink);
      return;
    }
    // A watch may become denied while it waits. No leader has confirmed that denial, so it gets `BEHIND` too.
    const catchUp = isDenied() ? this.#catchUp() : BEHIND;
    // `catchUp` and `replay` each give null if they succeeded, and otherwise the refusal to send.
    const queueTail: Promise<void> = Promise.all([earlierRequests, catchUp, replay])
      .then(([, unconfirmedRefusal, replayRefusal]) => {
        if (this.#queueTails.get(sink) === queueTail) this.#queueTails.delete(sink);
        if (replayRefusal !== null) return sink.refused(request.requestId, replayRefusal);
        if (unconfirmedRefusal !== null && isDenied())
          return sink.refused(request.requestId, unconfirmedRefusal);
        return this.#serveNow(request, sink);
      })
      .catch(onFailed);
    this.#queueTails.set(sink, queueTail);
  }

  async #catchUp(): Promise<RequestRefusal | null> {
    const { authority } = this.#options;
    await authority.catchUp();
    return authority.isConfirmed ? null : BEHIND;
  }

  #serveNow(request: WatchRequest | WatchCancelRequest, sink: NativeSink): void {
    if (sink.closed) return;
    const { watches } = this.#options;
    const { requestId, watchId } = request;
    if (request.op === Op.watchCancel) {
      // Cancelling succeeds even if the node has already ended the watch.
      watches.cancel(watchId, sink);
      sink.answer(watchCancelReply(requestId), 0);
      return;
    }
    const refusal =
      watches.whyNot() ??
      watches.denialOf(request.range, sink.login) ??
      this.#idRefusal(watchId, sink) ??
      sink.whyNoWatch?.() ??
      watches.whyNoRoom(request.range, sink);
    if (refusal !== null) {
      sink.refused(requestId, refusal);
      return;
    }
    sink.answer(watchReply(requestId, watches.publishedRevision), 0);
    watches.begin(request, sink, wireForm(watchId, sink));
  }

  #idRefusal(watchId: number, sink: NativeSink): RequestRefusal | null {
    const openWatches = this.#options.watches.openAt(sink);
    const { watchesPerConnection: limit } = this.#options.limits;
    if (openWatches === undefined) return null;
    if (openWatches.size >= limit)
      return { code: "TOO_LARGE", message: `${limit} watches are open on this connection`, limit };
    if (!openWatches.has(watchId)) return null;
    return { code: "INVALID_ARGUMENT", message: `watch ${watchId} is open on this connection already` };
  }
}

function wireForm(watchId: number, sink: NativeSink): EventForm<WireEvent> {
  return {
    takesFloor: false,
    eventOf: (change, events, wantPrevious) => events.of(change, wantPrevious),
    bytesOf: (event) => event.bytes,
    tell: (events, moreOfRevision) => sink.tell(watchId, events, moreOfRevision),
    progress: (revision) => sink.send(encodeWatchProgress(watchId, revision)),
    denied: ({ code, message }) =>
      sink.send(encodeWatchEnd(watchId, { code, message, retryable: false }, {})),
    compacted(floor, message) {
      const refusal = { code: "COMPACTED", message, retryable: ERRORS.COMPACTED.retryable } as const;
      sink.send(encodeWatchEnd(watchId, refusal, { floor }));
    },
  };
}
