import type { WatchEvent, WatchSink, WatchGroup, RequestRefusal } from "@raftkv/node";
import { queueMicrotask } from "@raftkv/protocol/timers";
import { COMPACTED, REQUEST_TOO_LARGE, statusOf } from "../api/errors.js";
import type { LocalMember } from "../api/local-member.js";
import { LOG_IN_AGAIN, PERMISSION_LOST, reasonOfDenial } from "./denials.js";
import type { Call, RequestListener } from "../grpc/call.js";
import { rangeOf } from "../kv/keys.js";
import { clamped } from "../kv/selection.js";
import { LeaseIds } from "../lease/lease-ids.js";
import { FILTER_TYPE } from "../wire/index.js";
import type { Id, Init, WatchCreateRequest, WatchRequest, WatchResponse } from "../wire/index.js";
import { encodedEvent, fragmentsOf } from "./event-responses.js";

/** In a response it means all watches of the stream, or one that was not created. */
const NO_WATCH = -1;
const FIRST_KEY = Uint8Array.of(0);
/** etcd gives a watch that keeps up one response a revision. More events at once show that it does not keep up. */
const SPLIT_EVENTS_MAX = 64;
/** History leaves in responses of about so many events; etcd's hold as many revisions. */
const HISTORY_EVENTS = 1_000;
/** Requests for progress that wait beyond these are dropped, as etcd drops all that it cannot answer at once. */
const PROGRESS_REQUESTS_MAX = 64;

export interface StreamHost {
  readonly member: LocalMember;
  /** The events that the watches of all streams hold. Beyond `bytesMax` none waits for more of its history (C7). */
  readonly held: { bytes: number; readonly bytesMax: number };
  /** The stream wants `notifyProgress` every so often. */
  notifies(stream: WatchStream): void;
  /** The stream wants `answerProgress` until that returns true. */
  asks(stream: WatchStream): void;
  closed(stream: WatchStream): void;
}

interface OpenWatch {
  readonly id: Id;
  /** What the node knows it by: an id may have 64 bits, and may be given again. */
  readonly number: number;
  /** As the client asked; 0 for "from now on". */
  readonly startRevision: number;
  /** Events up to this revision were history when it was created. */
  readonly createdRevision: number;
  readonly wantsFragments: boolean;
  readonly wantsProgress: boolean;
  /** It had an event since progress was last due. */
  hasSpoken: boolean;
  /** Encoded events that are not sent yet, and the revision of the last one. */
  held: Uint8Array[];
  heldRevision: number;
  heldBytes: number;
  /** That revision has more events to come, and a response holds whole revisions. */
  isMidRevision: boolean;
}

/** One call of `Watch`: its watches, and the order of all that they are told (F6). */
export class WatchStream implements RequestListener<WatchRequest>, WatchSink {
  readonly #host: StreamHost;
  readonly #call: Call<WatchResponse>;
  readonly #watches: WatchGroup;
  readonly #ids: LeaseIds;
  readonly #byId = new Map<Id, OpenWatch>();
  readonly #byNumber = new Map<number, OpenWatch>();
  /** Watches whose start revision was not reached when it was last looked at. */
  readonly #early = new Set<OpenWatch>();
  /** Watches whose held events are history, which leaves in large responses. */
  readonly #catchingUp = new Set<OpenWatch>();
  /** For each request for progress, the revision that its answer must have reached. */
  readonly #progressWanted: number[] = [];
  #nextId = 0;
  #nextNumber = 1;
  #isPaused = false;
  #isLookWanted = false;
  /** A new watch waits for this member to catch up, and the requests behind it wait too. */
  #isWaiting = false;
  /** It needed no login when it was opened, or had one. */
  readonly #wasAdmitted: boolean;

  constructor(host: StreamHost, call: Call<WatchResponse>) {
    this.#host = host;
    this.#call = call;
    this.#ids = new LeaseIds(host.member);
    this.#watches = host.member.linkOf(call).watches(this);
    this.#wasAdmitted = !host.member.node.auth.enabled || host.member.identityOf(call).proof === "token";
    call.onCancel = () => this.#close();
    // Only a request to create a watch can be large.
    call.onRefused = (status) =>
      this.#refuse(status === REQUEST_TOO_LARGE ? this.#keyTooLong : status.message);
    call.onDrain = () => {
      if (this.#isPaused && !this.#isWaiting) call.resume();
      this.#isPaused = false;
    };
  }

  get unsentBytes(): number {
    return this.#call.unsentBytes;
  }

  onRequest({ cancel_request, create_request, progress_request }: WatchRequest): void {
    this.#sendCaughtUp();
    if (create_request !== null) this.#createAfterReplay(create_request);
    else if (cancel_request !== null) this.#cancel(cancel_request.watch_id);
    else if (progress_request !== null && this.#progressWanted.length < PROGRESS_REQUESTS_MAX) {
      this.#progressWanted.push(this.#host.member.node.revision);
      if (!this.answerProgress()) this.#host.asks(this);
    }
  }

  /** The watches go on: a client of the gateway sends one request and then listens. */
  onEnd(): void {
    this.#sendCaughtUp();
  }

  tell(number: number, events: readonly WatchEvent[], moreOfRevision: boolean): void {
    const watch = this.#byNumber.get(number);
    if (watch === undefined) return;
    watch.hasSpoken = true;
    const splits = events.length <= SPLIT_EVENTS_MAX;
    for (const event of events) {
      const { revision } = event.change;
      if (splits && revision !== watch.heldRevision && revision > watch.createdRevision)
        this.#sendHeld(watch, watch.heldRevision);
      const encoded = encodedEvent(event, this.#ids);
      watch.held.push(encoded);
      watch.heldBytes += encoded.length;
      this.#host.held.bytes += encoded.length;
      watch.heldRevision = revision;
    }
    watch.isMidRevision = moreOfRevision;
    // Fragments wait too: clientv3 drops whatever comes for another watch between two of them.
    if (moreOfRevision) return;
    if (watch.heldRevision > watch.createdRevision) this.#sendHeld(watch, watch.heldRevision);
    else this.#sendAtEndOfTurn(watch);
  }

  compacted(number: number, floor: number): void {
    const watch = this.#byNumber.get(number);
    if (watch === undefined) return;
    if (!watch.isMidRevision) this.#sendHeld(watch, watch.heldRevision);
    this.#forget(watch);
    const header = this.#host.member.header(0);
    this.#call.send({ header, watch_id: watch.id, canceled: true, compact_revision: floor });
  }

  /**
   * clientv3 shows a reason only in the answer to a watch's creation, and takes a later "canceled" for a quiet end. So the stream ends:
   * the client opens it again and resumes its watches, and this one is refused then.
   */
  denied(number: number, refusal: Pick<RequestRefusal, "code" | "message">): void {
    const watch = this.#byNumber.get(number);
    if (watch === undefined) return;
    if (!watch.isMidRevision) this.#sendHeld(watch, watch.heldRevision);
    if (this.#endsForLogin(refusal.code)) return;
    this.#call.fail(PERMISSION_LOST);
    this.#close();
  }

  /**
   * Answers requests for progress, once every watch of the stream has been sent all events up to the revision of the answer: caches
   * serve reads by it. Returns whether none is left, and no history waits to be sent.
   */
  answerProgress(): boolean {
    this.#sendCaughtUp();
    if (this.#catchingUp.size > 0) return false;
    const wanted = this.#progressWanted;
    if (this.#byId.size === 0) wanted.length = 0;
    const revision = wanted.length === 0 ? null : this.#watches.syncedRevision();
    if (revision === null) return wanted.length === 0;
    while (revision >= (wanted[0] ?? Infinity)) {
      wanted.shift();
      // A client resumes all watches behind this revision, which must not take one back before its start.
      if (!this.#hasWatchFromBeyond(revision))
        this.#answer({ header: this.#host.member.header(revision), watch_id: NO_WATCH });
    }
    return wanted.length === 0;
  }

  /** Tells the watches that asked for it, and had no event since the last time, how far they are. Returns how many it looked at. */
  notifyProgress(): number {
    this.#sendCaughtUp();
    for (const watch of this.#byId.values()) {
      const isDue = watch.wantsProgress && !watch.hasSpoken && watch.held.length === 0 && !this.#isPaused;
      watch.hasSpoken = false;
      const revision = isDue ? (this.#watches.seenThrough(watch.number) ?? 0) : 0;
      const { member } = this.#host;
      const start = watch.startRevision || watch.createdRevision;
      const hasBegun = revision >= start && start <= member.node.revision;
      if (revision > 0 && hasBegun) this.#answer({ header: member.header(revision), watch_id: watch.id });
    }
    return this.#byId.size;
  }

  #create(request: WatchCreateRequest, hasWaited = false, behind: RequestRefusal | null = null): void {
    const { member } = this.#host;
    const key = request.key.length === 0 ? FIRST_KEY : request.key;
    const range = rangeOf({ key, range_end: request.range_end });
    const reason = this.#whyNot(request);
    if (range === null || reason !== null) {
      this.#refuse(range === null || reason === null ? "mvcc: watcher range is empty" : reason);
      return;
    }
    const number = this.#nextNumber++;
    const startRevision = clamped(request.start_revision);
    const opened = this.#watches.open(number, {
      range,
      fromRevision: startRevision,
      wantPrevious: request.prev_kv,
      noPut: request.filters.includes(FILTER_TYPE.NOPUT),
      noDelete: request.filters.includes(FILTER_TYPE.NODELETE),
    });
    if (typeof opened !== "number") {
      if (opened.code === "TOO_LARGE") this.#refuse(`raftkv: ${opened.message}`);
      else if (
        behind === null &&
        (opened.code === "UNAUTHENTICATED" || opened.code === "PERMISSION_DENIED")
      ) {
        if (!hasWaited) this.#createLater(request);
        else if (!this.#endsForLogin(opened.code))
          this.#refuse(reasonOfDenial(opened.code, member.identityOf(this.#call)));
      } else this.#breakOff(behind ?? opened);
      return;
    }
    const watch: OpenWatch = {
      id: request.watch_id === 0 ? this.#freeId() : request.watch_id,
      number,
      startRevision,
      createdRevision: opened,
      wantsFragments: request.fragment,
      wantsProgress: request.progress_notify,
      hasSpoken: false,
      held: [],
      heldRevision: 0,
      heldBytes: 0,
      isMidRevision: false,
    };
    this.#byId.set(watch.id, watch);
    this.#byNumber.set(number, watch);
    if (startRevision > opened) this.#early.add(watch);
    if (watch.wantsProgress) this.#host.notifies(this);
    this.#answer({ header: member.header(opened), watch_id: watch.id, created: true });
  }

  #refuse(cancel_reason: string): void {
    const header = this.#host.member.header();
    this.#answer({ header, watch_id: NO_WATCH, created: true, canceled: true, cancel_reason });
  }

  get #keyTooLong(): string {
    return `raftkv: a key has at most ${this.#host.member.node.limits.keyBytes} bytes`;
  }

  /** A restarted member stands at its checkpoint, and would tell writes that it has answered as new events (C10). */
  #createAfterReplay(request: WatchCreateRequest): void {
    const replay = this.#watches.replay();
    if (replay === null) this.#create(request);
    else this.#waitFor(replay, (late) => (late === null ? this.#create(request) : this.#breakOff(late)));
  }

  /** The leader may have acknowledged a permission that this member has yet to apply. */
  #createLater(request: WatchCreateRequest): void {
    this.#waitFor(this.#host.member.node.auth.catchUp(), (behind) => this.#create(request, true, behind));
  }

  #waitFor(caughtUp: Promise<RequestRefusal | null>, goOn: (behind: RequestRefusal | null) => void): void {
    this.#isWaiting = true;
    this.#call.pause();
    caughtUp
      .then((behind) => {
        this.#isWaiting = false;
        if (!this.#call.isOver) goOn(behind);
        return this.#isPaused || this.#isWaiting ? undefined : this.#call.resume();
      })
      .catch((error: unknown) => this.#host.member.node.fail(error));
  }

  /** Clients give a canceled watch up, but open a broken stream again at another member, unless they are told "no leader". */
  #breakOff(refusal: RequestRefusal): void {
    this.#call.fail(statusOf(refusal, true));
    this.#close();
  }

  /** A stream keeps the token that it was opened with. Clients open a broken one again with a new token, and resume its watches. */
  #endsForLogin(code: string): boolean {
    if (code !== "UNAUTHENTICATED" || !this.#wasAdmitted) return false;
    this.#call.fail(LOG_IN_AGAIN);
    this.#close();
    return true;
  }

  #whyNot({ key, range_end: end, start_revision: start, watch_id: id }: WatchCreateRequest): string | null {
    const { keyBytes } = this.#host.member.node.limits;
    if (start < 0) return COMPACTED.message;
    if (id !== 0 && this.#byId.has(id)) return "mvcc: duplicate watch ID provided on the WatchStream";
    return Math.max(key.length, end.length) > keyBytes ? this.#keyTooLong : null;
  }

  #freeId(): number {
    while (this.#byId.has(this.#nextId)) this.#nextId += 1;
    return this.#nextId++;
  }

  /** As in etcd, the cancellation of a watch that is not there has no answer. */
  #cancel(id: Id): void {
    const watch = this.#byId.get(id);
    if (watch === undefined) return;
    this.#watches.cancel(watch.number);
    this.#forget(watch);
    this.#answer({ header: this.#host.member.header(), watch_id: id, canceled: true });
  }

  #hasWatchFromBeyond(revision: number): boolean {
    for (const watch of this.#early) {
      if (watch.startRevision > revision) return true;
      this.#early.delete(watch);
    }
    return false;
  }

  /** History leaves when the node has noted how far the watch has come, since its header tells that. */
  #sendAtEndOfTurn(watch: OpenWatch): void {
    this.#catchingUp.add(watch);
    if (this.#isLookWanted) return;
    this.#isLookWanted = true;
    queueMicrotask(() => {
      this.#isLookWanted = false;
      this.#sendCaughtUp();
      if (this.#catchingUp.size > 0) this.#host.asks(this);
    });
  }

  #sendCaughtUp(): void {
    if (this.#catchingUp.size === 0) return;
    const { held } = this.#host;
    for (const watch of this.#catchingUp) {
      const seen = this.#watches.seenThrough(watch.number) ?? 0;
      const hasRoom = watch.held.length < HISTORY_EVENTS && held.bytes <= held.bytesMax;
      if (hasRoom && seen < watch.createdRevision) continue;
      this.#catchingUp.delete(watch);
      if (watch.isMidRevision) continue;
      // etcd names its latest revision here. Some clients resume behind it, so it is never one whose events are still to come.
      this.#sendHeld(watch, Math.max(watch.heldRevision, seen));
    }
  }

  #sendHeld(watch: OpenWatch, revision: number): void {
    const { held, id } = watch;
    if (held.length === 0) return;
    this.#release(watch);
    const { member } = this.#host;
    const header = member.header(revision);
    if (!watch.wantsFragments) {
      this.#call.send({ header, watch_id: id, events: held });
      return;
    }
    const fragments = fragmentsOf(held, member.node.options.etcdRequestBytes);
    for (const [at, events] of fragments.entries())
      this.#call.send({ header, watch_id: id, events, fragment: at < fragments.length - 1 });
  }

  /** A client that asks without reading is not listened to (C7). */
  #answer(response: Init<WatchResponse>): void {
    if (this.#call.send(response) || this.#isPaused) return;
    this.#isPaused = true;
    this.#call.pause();
  }

  #release(watch: OpenWatch): void {
    this.#host.held.bytes -= watch.heldBytes;
    watch.heldBytes = 0;
    watch.held = [];
  }

  #forget(watch: OpenWatch): void {
    this.#release(watch);
    this.#byId.delete(watch.id);
    this.#byNumber.delete(watch.number);
    this.#early.delete(watch);
    this.#catchingUp.delete(watch);
  }

  #close(): void {
    this.#watches.close();
    for (const watch of this.#byId.values()) this.#forget(watch);
    this.#host.closed(this);
  }
}
