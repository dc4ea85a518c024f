import { simulator, tunable } from "@raftkv/base";
import type { WatchEvent, WatchSink, WatchGroup, RequestRefusal } from "@raftkv/node";
import { queueMicrotask } from "@raftkv/base/timers";
import { COMPACTED, REQUEST_TOO_LARGE, statusOf } from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import { LOG_IN_AGAIN, PERMISSION_LOST, reasonOfDenial } from "./denials.js";
import type { Call, RequestListener } from "../calls/call.js";
import { rangeOf } from "../kv/keys.js";
import { clamped } from "../kv/selection.js";
import { LeaseIds } from "../api/lease-ids.js";
import { FILTER_TYPE } from "../wire/index.js";
import type { Id, Init, WatchCreateRequest, WatchRequest, WatchResponse } from "../wire/index.js";
import { encodedEvent, fieldBytesOf, fragmentsOf } from "./event-responses.js";
import { LongRevision, PAUSING_BYTES } from "./long-revision.js";
import type { Measured, WatchFilter } from "./long-revision.js";

/** In a response, this ID refers to all watches of the stream, or to a watch that could not be created. */
const NO_WATCH = -1;
const FIRST_KEY = Uint8Array.of(0);
/** Like etcd, we send one response per revision, unless `tell` delivers more than this many events at once. */
const SPLIT_EVENTS_MAX = tunable(64, [1, 4]);
/** Historical events are sent in batches of about this many. etcd uses a similar batch size. */
const HISTORY_EVENTS = tunable(1_000, [1, 8]);
/** A watch holds at most this much of an incomplete revision. It reads a longer one twice (see `LongRevision`). */
const REVISION_BYTES_MAX = tunable(1024 * 1024, [1, 100]);
/** Progress requests beyond this many are dropped. Clients tolerate that, because etcd also drops some. */
const PROGRESS_REQUESTS_MAX = 64;
/** A stream remembers this many compacted watches, because many clients never cancel them (C7). */
const COMPACTED_IDS_MAX = 1_024;

export interface StreamHost {
  readonly member: LocalMember;
  /** The size of the events buffered by all streams. Above `bytesMax`, history is sent without batching (C7). */
  readonly held: { bytes: number; readonly bytesMax: number };
  /** Registers the stream for periodic `notifyProgress` calls. */
  wantsNotify(stream: WatchStream): void;
  /** Registers the stream for `answerProgress` calls until that method returns true. */
  wantsAnswer(stream: WatchStream): void;
  closed(stream: WatchStream): void;
}

interface OpenWatch {
  readonly id: Id;
  /** The node's own number for the watch. The client's `id` is unsuitable, since it has 64 bits and may be reused. */
  readonly number: number;
  /** The start revision that the client requested, or 0 to start from the current revision. */
  readonly startRevision: number;
  /** The store's revision when the watch was created. Events up to this revision are historical. */
  readonly createdRevision: number;
  readonly filter: WatchFilter;
  readonly wantsFragments: boolean;
  readonly wantsProgress: boolean;
  /** Whether the watch has had an event since the last progress interval. */
  hadEvent: boolean;
  /** The encoded events that have not been sent yet. `heldRevision` is the revision of the last one. */
  held: Uint8Array[];
  heldRevision: number;
  heldBytes: number;
  /** Whether `heldRevision` has more events to come. A response must contain only whole revisions. */
  isMidRevision: boolean;
  /** The index in `held` at which `heldRevision` begins, and the size of its events in a response. */
  revisionAt: number;
  revisionBytes: number;
  /** It is set while the events of a long revision are only counted. */
  measured: Measured | null;
}

/**
 * One `Watch` call. It manages the stream's watches and the order of their responses (F6). The client's requests arrive
 * at `onRequest`, the node calls `tell`, `compacted` and `denied`, and the host calls the two progress methods.
 *
 * Events are encoded into their watch's `held` buffer. New events are sent as soon as their revision is complete.
 * Historical events, which the store had before the watch was created, are sent in batches by `#sendCaughtUp`.
 *
 * A progress response promises that every event up to its revision has been sent. The node's `WatchGroup` knows how far
 * it has delivered events to `tell`: `seenThrough` gives that revision for one watch, and `syncedRevision` for all of
 * them, or null while any is behind.
 *
 * A watch leaves the `WatchGroup` after a revision that is too long to hold, and returns once `LongRevision` has sent
 * it. The stream's other watches and responses wait meanwhile.
 *
 * Requests are paused while a long revision is sent, once `#answer` finds that the client is not reading responses, and while a new watch waits for
 * this member to catch up.
 */
export class WatchStream implements RequestListener<WatchRequest>, WatchSink {
  readonly #host: StreamHost;
  readonly #call: Call<WatchResponse>;
  readonly #watches: WatchGroup;
  readonly #ids: LeaseIds;
  readonly #byId = new Map<Id, OpenWatch>();
  readonly #byNumber = new Map<number, OpenWatch>();
  /** The watches that have ended as compacted. As in etcd, canceling one of them is still answered. */
  readonly #compactedIds = new Set<Id>();
  /** The watches whose start revision was still in the future when last checked. */
  readonly #notStarted = new Set<OpenWatch>();
  /** The watches that are buffering historical events to send them in large batches. */
  readonly #catchingUp = new Set<OpenWatch>();
  /** For each pending progress request, the minimum revision that its response must report. */
  readonly #progressWanted: number[] = [];
  /** The long revisions that have been measured. The first is being sent. */
  readonly #longQueue: LongRevision[] = [];
  /** These responses wait for the end of that revision. */
  readonly #deferred: Init<WatchResponse>[] = [];
  #nextId = 0;
  #nextNumber = 1;
  #isSendScheduled = false;
  /** Besides a long revision, these are the reasons for which the requests are paused. */
  #isBackpressured = false;
  #isAwaitingCatchUp = false;
  /** Whether the stream was opened with a valid token or while authentication was off. */
  readonly #wasAdmitted: boolean;

  constructor(host: StreamHost, call: Call<WatchResponse>) {
    this.#host = host;
    this.#call = call;
    this.#ids = new LeaseIds(host.member);
    this.#watches = host.member.linkOf(call).watches(this);
    this.#wasAdmitted = !host.member.node.auth.enabled || host.member.identityOf(call).proof === "token";
    call.onCancel = () => this.#close();
    // Only a create request can be large enough to be rejected.
    call.onRefused = (status) =>
      this.#refuse(status === REQUEST_TOO_LARGE ? this.#keyTooLong : status.message);
    call.onDrain = () => {
      this.#isBackpressured = false;
      this.#resumeRequests();
    };
  }

  get unsentBytes(): number {
    return this.#call.unsentBytes + (this.#longQueue.length > 0 ? PAUSING_BYTES : 0);
  }

  onRequest({ cancel_request, create_request, progress_request }: WatchRequest): void {
    this.#sendCaughtUp();
    if (create_request !== null) this.#createAfterReplay(create_request);
    else if (cancel_request !== null) this.#cancel(cancel_request.watch_id);
    else if (progress_request !== null && this.#progressWanted.length < PROGRESS_REQUESTS_MAX) {
      this.#progressWanted.push(this.#host.member.node.revision);
      if (!this.answerProgress()) this.#host.wantsAnswer(this);
    }
  }

  /** Handles the end of the requests. The watches stay open, because a gateway client sends one and then listens. */
  onEnd(): void {
    this.#sendCaughtUp();
  }

  /** Takes a watch's next events. With `moreOfRevision`, the last event's revision continues in the next call. */
  tell(number: number, events: readonly WatchEvent[], moreOfRevision: boolean): void {
    const watch = this.#byNumber.get(number);
    if (watch === undefined) return;
    watch.hadEvent = true;
    const splitsByRevision = events.length <= SPLIT_EVENTS_MAX;
    for (const event of events) {
      const { revision } = event.change;
      if (watch.measured?.revision === revision) {
        watch.measured.bytes += fieldBytesOf(encodedEvent(event, this.#ids));
        continue;
      }
      if (watch.measured !== null) return this.#queueLong(watch, watch.measured);
      const beginsNewRevision = revision !== watch.heldRevision && revision > watch.createdRevision;
      if (splitsByRevision && beginsNewRevision) this.#sendBuffered(watch, watch.heldRevision);
      this.#buffer(watch, event);
    }
    watch.isMidRevision = moreOfRevision;
    // Send nothing until the revision is complete, even if fragments are allowed. A revision's fragments must be sent
    // back to back, because etcd's Go client would drop another watch's response that arrived between them.
    if (moreOfRevision) return this.#measureIfLong(watch);
    if (watch.measured !== null) return this.#queueLong(watch, watch.measured);
    if (watch.heldRevision > watch.createdRevision) this.#sendBuffered(watch, watch.heldRevision);
    else this.#sendAtEndOfTurn(watch);
  }

  /** Sends the watch's earlier revisions, and drops the events of a current one that has grown too long. */
  #measureIfLong(watch: OpenWatch): void {
    const { filter, heldRevision: revision, id: watchId, revisionBytes: bytes, wantsFragments } = watch;
    if (watch.measured !== null || bytes <= Math.min(REVISION_BYTES_MAX, this.#watches.unsentBytesMax))
      return;
    watch.held.length = watch.revisionAt;
    this.#sendBuffered(watch, revision - 1);
    this.#clearBuffer(watch);
    watch.measured = { watchId, filter, wantsFragments, revision, bytes };
  }

  #queueLong(watch: OpenWatch, measured: Measured): void {
    watch.measured = null;
    watch.isMidRevision = false;
    this.#watches.cancel(watch.number);
    this.#catchingUp.delete(watch);
    this.#call.pause();
    const stream = { call: this.#call, member: this.#host.member, ids: this.#ids };
    // Both steps would run within a delivery of events, which must not open watches.
    const long = new LongRevision(stream, measured, (refusal) =>
      queueMicrotask(() => this.#longEnded(watch, measured.revision + 1, refusal)),
    );
    long.isWaiting = this.#longQueue.push(long) > 1;
    queueMicrotask(() => long.open());
  }

  #longEnded(watch: OpenWatch, fromRevision: number, refusal: RequestRefusal | null): void {
    if (this.#call.isOver) return;
    const opened =
      refusal ?? this.#watches.open(watch.number, { ...watch.filter, fromRevision, isResumed: true });
    if (typeof opened !== "number") return this.#failStream({ ...opened, code: "UNAVAILABLE" });
    this.#longQueue.shift();
    for (const response of this.#deferred.splice(0)) this.#call.send(response);
    const [next] = this.#longQueue;
    if (next === undefined) this.#resumeRequests();
    else next.isWaiting = false;
  }

  #resumeRequests(): void {
    if (!this.#isBackpressured && !this.#isAwaitingCatchUp && this.#longQueue.length === 0)
      this.#call.resume();
  }

  #send(response: Init<WatchResponse>): boolean {
    if (this.#longQueue.length === 0) return this.#call.send(response);
    this.#deferred.push(response);
    return true;
  }

  compacted(number: number, floor: number): void {
    const watch = this.#byNumber.get(number);
    if (watch === undefined) return;
    if (!watch.isMidRevision) this.#sendBuffered(watch, watch.heldRevision);
    this.#forget(watch);
    const [oldest = NO_WATCH] = this.#compactedIds.add(watch.id);
    if (this.#compactedIds.size > COMPACTED_IDS_MAX) this.#compactedIds.delete(oldest);
    const header = this.#host.member.header(0);
    this.#send({ header, watch_id: watch.id, canceled: true, compact_revision: floor });
  }

  /**
   * Handles a watch that has lost its permission, by failing the whole stream. clientv3 would hide the reason if only
   * this running watch were canceled. Instead it reopens the stream, and reports why the watch cannot be recreated.
   */
  denied(number: number, refusal: Pick<RequestRefusal, "code" | "message">): void {
    const watch = this.#byNumber.get(number);
    if (watch === undefined) return;
    if (!watch.isMidRevision) this.#sendBuffered(watch, watch.heldRevision);
    if (this.#failForLogin(refusal.code)) return;
    this.#call.fail(PERMISSION_LOST);
    this.#close();
  }

  /**
   * Answers pending progress requests. A revision is reported only after every watch has been sent all events up to
   * that revision, because client caches rely on this guarantee. Returns true if nothing remains pending.
   */
  answerProgress(): boolean {
    this.#sendCaughtUp();
    if (this.#catchingUp.size > 0 || this.#longQueue.length > 0) return false;
    const wanted = this.#progressWanted;
    // A stream without watches has no progress to report, so its requests are dropped.
    if (this.#byId.size === 0) wanted.length = 0;
    const revision = wanted.length === 0 ? null : this.#watches.syncedRevision();
    simulator?.mark("a progress request waits for a watch's history", revision === null && wanted.length > 0);
    if (revision === null) return wanted.length === 0;
    while (revision >= (wanted[0] ?? Infinity)) {
      wanted.shift();
      // After a reconnect, a client resumes all its watches from the last reported revision. A watch that asked to
      // start at a later revision would then get events from before its start, so skip the response if one exists.
      if (!this.#hasWatchStartingAfter(revision))
        this.#answer({ header: this.#host.member.header(revision), watch_id: NO_WATCH });
    }
    return wanted.length === 0;
  }

  /** Sends progress notifications to the idle watches that requested them. Returns the number of watches checked. */
  notifyProgress(): number {
    if (this.#longQueue.length > 0) return 0;
    this.#sendCaughtUp();
    for (const watch of this.#byId.values()) {
      const isIdle = !watch.hadEvent && watch.held.length === 0;
      watch.hadEvent = false;
      if (watch.wantsProgress && isIdle && !this.#isBackpressured) this.#sendProgress(watch);
    }
    return this.#byId.size;
  }

  #sendProgress(watch: OpenWatch): void {
    const { member } = this.#host;
    const revision = this.#watches.seenThrough(watch.number) ?? 0;
    const start = watch.startRevision || watch.createdRevision;
    const hasBegun = revision >= start && start <= member.node.revision;
    if (revision > 0 && hasBegun) this.#answer({ header: member.header(revision), watch_id: watch.id });
  }

  /** Creates the watch after log replay. Otherwise a restarted member would report old writes as new events (C10). */
  #createAfterReplay(request: WatchCreateRequest): void {
    const replay = this.#watches.replay();
    if (replay === null) this.#create(request);
    else this.#waitFor(replay, (late) => (late === null ? this.#create(request) : this.#failStream(late)));
  }

  /**
   * Opens a watch, or tells the client why not. A watch that is denied is tried once more after this member has caught
   * up. `hasWaited` marks that second attempt, and `lagError` is set if the catch-up failed.
   */
  #create(request: WatchCreateRequest, hasWaited = false, lagError: RequestRefusal | null = null): void {
    const key = request.key.length === 0 ? FIRST_KEY : request.key;
    const range = rangeOf({ key, range_end: request.range_end });
    if (range === null) return this.#refuse("mvcc: watcher range is empty");
    const reason = this.#validate(request);
    if (reason !== null) return this.#refuse(reason);

    const number = this.#nextNumber++;
    const filter = {
      // The bounds are copied, because they would pin the request's buffer for the watch's lifetime (C7).
      range: { start: Uint8Array.from(range.start), end: range.end && Uint8Array.from(range.end) },
      wantPrevious: request.prev_kv,
      noPut: request.filters.includes(FILTER_TYPE.NOPUT),
      noDelete: request.filters.includes(FILTER_TYPE.NODELETE),
    };
    const opened = this.#watches.open(number, { ...filter, fromRevision: clamped(request.start_revision) });
    if (typeof opened === "number") this.#register(request, { number, filter }, opened);
    else this.#onNotOpened(request, opened, hasWaited, lagError);
  }

  /** `#refuse` rejects only this watch. Failing the stream ends all its watches, and makes the client reopen it. */
  #onNotOpened(
    request: WatchCreateRequest,
    refusal: RequestRefusal,
    hasWaited: boolean,
    lagError: RequestRefusal | null,
  ): void {
    const { code, message } = refusal;
    if (code === "TOO_LARGE" || code === "QUOTA_EXCEEDED") return this.#refuse(`raftkv: ${message}`);
    if (lagError !== null) return this.#failStream(lagError);
    const isDenied = code === "UNAUTHENTICATED" || code === "PERMISSION_DENIED";
    if (!isDenied) return this.#failStream(refusal);
    if (!hasWaited) return this.#createLater(request);
    if (this.#failForLogin(code)) return;
    this.#refuse(reasonOfDenial(code, this.#host.member.identityOf(this.#call)));
  }

  /** Records a watch that the node has opened at the revision `opened`, and confirms it to the client. */
  #register(
    request: WatchCreateRequest,
    { filter, number }: Pick<OpenWatch, "filter" | "number">,
    opened: number,
  ): void {
    const { member } = this.#host;
    const startRevision = clamped(request.start_revision);
    const watch: OpenWatch = {
      id: request.watch_id === 0 ? this.#freeId() : request.watch_id,
      number,
      startRevision,
      createdRevision: opened,
      filter,
      wantsFragments: request.fragment,
      wantsProgress: request.progress_notify,
      hadEvent: false,
      held: [],
      heldRevision: 0,
      heldBytes: 0,
      isMidRevision: false,
      revisionAt: 0,
      revisionBytes: 0,
      measured: null,
    };
    this.#byId.set(watch.id, watch);
    this.#byNumber.set(number, watch);
    if (startRevision > opened) this.#notStarted.add(watch);
    // `opened` can be ahead of the store (C10), and no pending progress request may report an earlier revision (E2).
    for (const [at, wanted] of this.#progressWanted.entries())
      this.#progressWanted[at] = Math.max(wanted, opened);
    if (watch.wantsProgress) this.#host.wantsNotify(this);
    this.#answer({ header: member.header(opened), watch_id: watch.id, created: true });
  }

  #refuse(cancel_reason: string): void {
    const header = this.#host.member.header();
    this.#answer({ header, watch_id: NO_WATCH, created: true, canceled: true, cancel_reason });
  }

  get #keyTooLong(): string {
    return `raftkv: a key must be at most ${this.#host.member.node.limits.keyBytes} bytes`;
  }

  /** Retries after catching up, since the leader may have granted a permission that is not yet applied here. */
  #createLater(request: WatchCreateRequest): void {
    this.#waitFor(this.#host.member.node.auth.catchUp(), (lagError) => this.#create(request, true, lagError));
  }

  #waitFor(caughtUp: Promise<RequestRefusal | null>, proceed: (error: RequestRefusal | null) => void): void {
    this.#isAwaitingCatchUp = true;
    this.#call.pause();
    caughtUp
      .then((lagError) => {
        this.#isAwaitingCatchUp = false;
        if (!this.#call.isOver) proceed(lagError);
        // `proceed` may have paused the requests again, for either reason.
        return this.#resumeRequests();
      })
      .catch((error: unknown) => this.#host.member.node.fail(error));
  }

  /**
   * Fails the stream so that the client reopens it. Clients give up on "no leader", so `statusOf` is told that a leader
   * exists.
   */
  #failStream(refusal: RequestRefusal): void {
    this.#call.fail(statusOf(refusal, true));
    this.#close();
  }

  /** Fails the stream if its token is no longer valid. The client then resumes its watches with a new token. */
  #failForLogin(code: string): boolean {
    if (code !== "UNAUTHENTICATED" || !this.#wasAdmitted) return false;
    this.#call.fail(LOG_IN_AGAIN);
    this.#close();
    return true;
  }

  #validate({ key, range_end: end, start_revision: start, watch_id: id }: WatchCreateRequest): string | null {
    const { keyBytes } = this.#host.member.node.limits;
    if (start < 0) return COMPACTED.message;
    if (id !== 0 && this.#byId.has(id)) return "mvcc: duplicate watch ID provided on the WatchStream";
    return Math.max(key.length, end.length) > keyBytes ? this.#keyTooLong : null;
  }

  #freeId(): number {
    while (this.#byId.has(this.#nextId)) this.#nextId += 1;
    return this.#nextId++;
  }

  /** As in etcd, canceling an unknown watch gets no response. */
  #cancel(id: Id): void {
    const watch = this.#byId.get(id);
    const wasCompacted = this.#compactedIds.delete(id);
    if (watch !== undefined) {
      this.#watches.cancel(watch.number);
      this.#forget(watch);
    } else if (!wasCompacted) return;
    this.#answer({ header: this.#host.member.header(), watch_id: id, canceled: true });
  }

  #hasWatchStartingAfter(revision: number): boolean {
    for (const watch of this.#notStarted) {
      if (watch.startRevision > revision) return true;
      this.#notStarted.delete(watch);
    }
    return false;
  }

  /**
   * Sends the buffered history in a microtask. The response's header reports `seenThrough`, which the node updates only
   * after `tell` has returned.
   */
  #sendAtEndOfTurn(watch: OpenWatch): void {
    this.#catchingUp.add(watch);
    if (this.#isSendScheduled) return;
    this.#isSendScheduled = true;
    queueMicrotask(() => {
      this.#isSendScheduled = false;
      this.#sendCaughtUp();
      if (this.#catchingUp.size > 0) this.#host.wantsAnswer(this);
    });
  }

  /** Sends the buffered history of each watch that has reached its `createdRevision`, or whose buffer is full. */
  #sendCaughtUp(): void {
    if (this.#catchingUp.size === 0) return;
    const { held } = this.#host;
    for (const watch of this.#catchingUp) {
      const seen = this.#watches.seenThrough(watch.number) ?? 0;
      const canHoldMore = watch.held.length < HISTORY_EVENTS && held.bytes <= held.bytesMax;
      if (canHoldMore && seen < watch.createdRevision) continue;
      this.#catchingUp.delete(watch);
      if (watch.isMidRevision) continue;
      // The header carries the revision that this watch has reached. Unlike etcd, we do not report the store's latest
      // revision, because a client that resumed from there would skip the events that have not been sent yet.
      this.#sendBuffered(watch, Math.max(watch.heldRevision, seen));
    }
  }

  #sendBuffered(watch: OpenWatch, revision: number): void {
    const { held, id } = watch;
    if (held.length === 0) return;
    this.#clearBuffer(watch);
    const { member } = this.#host;
    const header = member.encodedHeader(revision);
    if (!watch.wantsFragments) {
      this.#send({ header, watch_id: id, events: held });
      return;
    }
    const fragments = fragmentsOf(held, member.node.options.etcdRequestBytes);
    simulator?.mark("a watch response is sent in fragments", fragments.length > 1);
    for (const [at, events] of fragments.entries())
      this.#send({ header, watch_id: id, events, fragment: at < fragments.length - 1 });
  }

  /** Sends a response, and stops reading requests while the client is not reading responses (C7). */
  #answer(response: Init<WatchResponse>): void {
    if (this.#send(response) || this.#isBackpressured) return;
    this.#isBackpressured = true;
    this.#call.pause();
  }

  #buffer(watch: OpenWatch, event: WatchEvent): void {
    const encoded = encodedEvent(event, this.#ids);
    if (event.change.revision !== watch.heldRevision) {
      watch.revisionAt = watch.held.length;
      watch.revisionBytes = 0;
    }
    watch.revisionBytes += fieldBytesOf(encoded);
    watch.held.push(encoded);
    watch.heldBytes += encoded.length;
    this.#host.held.bytes += encoded.length;
    watch.heldRevision = event.change.revision;
  }

  #clearBuffer(watch: OpenWatch): void {
    this.#host.held.bytes -= watch.heldBytes;
    watch.heldBytes = 0;
    watch.held = [];
  }

  #forget(watch: OpenWatch): void {
    this.#clearBuffer(watch);
    this.#byId.delete(watch.id);
    this.#byNumber.delete(watch.number);
    this.#notStarted.delete(watch);
    this.#catchingUp.delete(watch);
  }

  #close(): void {
    this.#watches.close();
    for (const long of this.#longQueue) long.close();
    for (const watch of this.#byId.values()) this.#forget(watch);
    this.#host.closed(this);
  }
}
