import { byteString } from "@raftkv/protocol";
import { isSingleKey } from "@raftkv/base";
import type { KeyRange, WatchRequest } from "@raftkv/protocol";
import type { Change } from "@raftkv/store";
import type { Login } from "../../auth/login.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { KeptAccount } from "../../scheduling/kept-bytes.js";
import type { ChangeEvents } from "./change-events.js";
import { spanOf } from "./watch-index.js";
import type { WatchedKeys } from "./watch-index.js";

/** Events are sent in pieces of about this size, with a check for backpressure after each piece. */
const PIECE_BYTES = 256 * 1024;
/** However many clients share a small memory, each may have this much unsent. */
export const UNSENT_BYTES_MIN = 16 * 1024;

export interface EventSink {
  /** The bytes that are still buffered in this process because the client has not read them. */
  readonly unsentBytes: number;
  /** The login that new watches run under. Absent for an anonymous client. */
  readonly login?: Login;
  /** The memory account that the watches' keys are charged to. */
  readonly kept?: KeptAccount;
  /** Called when one of the sink's watches begins or ends. */
  watched?(change: 1 | -1): void;
}

export type WatchParameters = Omit<WatchRequest, "op" | "requestId" | "deadlineMs">;

/** The part of a watch that depends on its protocol. */
export interface EventForm<Event = unknown> {
  /** True if the watch may start at the compaction floor itself. */
  readonly takesFloor: boolean;
  eventOf(change: Change, events: ChangeEvents, wantPrevious: boolean): Event;
  bytesOf(event: Event): number;
  /** Sends events. `moreOfRevision` means that the last transaction continues in the next call. */
  tell(events: readonly Event[], moreOfRevision: boolean): void;
  /** Reports that no event at or below `revision` will follow. */
  progress(revision: number): void;
  compacted(floor: number, message: string): void;
  denied(denial: RequestRefusal): void;
}

/**
 * A `live` watcher is up to date, and gets events as entries are applied. A `behind` watcher is replaying history from
 * the store. A `blocked` watcher is behind and paused, because its client is not reading.
 */
export type WatcherState = "live" | "behind" | "blocked" | "ended";

/** One watch: its filter and its position. It buffers no events, so a slow watch uses no extra memory (F6). */
export class Watcher {
  readonly watchId: number;
  readonly sink: EventSink;
  readonly login: Login | undefined;
  readonly keys: WatchedKeys;
  readonly keptBytes: number;
  readonly wantsProgress: boolean;
  readonly #form: EventForm;
  readonly #wantsPut: boolean;
  readonly #wantsDelete: boolean;
  readonly #wantPrevious: boolean;
  readonly #unsentBytesMax: () => number;
  state: WatcherState = "live";
  /** The revision of the first undelivered change, and its index in that revision. Not updated while live. */
  #revision: number;
  #indexInRevision = 0;
  /** The latest revision that the client has received in an event or a progress mark. */
  #reportedRevision: number;
  #hasSent = false;

  /**
   * @param request its `fromRevision` is the first revision to deliver, and must not be 0.
   * @param unsentBytesMax the watcher is paused while its sink has more unsent bytes than this.
   */
  constructor(request: WatchParameters, sink: EventSink, form: EventForm, unsentBytesMax: () => number) {
    const { fromRevision } = request;
    this.#form = form;
    this.watchId = request.watchId;
    this.sink = sink;
    this.login = sink.login;
    this.keys = keysOf(request.range);
    this.keptBytes = keptBytesOf(request.range);
    this.wantsProgress = request.progress;
    this.#wantsPut = !request.noPut;
    this.#wantsDelete = !request.noDelete;
    this.#wantPrevious = request.wantPrevious;
    this.#unsentBytesMax = unsentBytesMax;
    this.#revision = fromRevision;
    this.#reportedRevision = fromRevision - 1;
  }

  get revision(): number {
    return this.#revision;
  }

  get range(): KeyRange {
    return spanOf([this]);
  }

  get takesFloor(): boolean {
    return this.#form.takesFloor;
  }

  get isFull(): boolean {
    return this.sink.unsentBytes > this.#unsentBytesMax();
  }

  mustWait(changeEvents: ChangeEvents): boolean {
    return this.isFull || (this.#wantPrevious && changeEvents.isSpent);
  }

  /** Returns true if the change is at or after the watcher's position and of a wanted kind. Keys are not checked. */
  takes(change: Change): boolean {
    return !this.hasSeen(change) && (change.kind === "put" ? this.#wantsPut : this.#wantsDelete);
  }

  hasSeen({ revision, sub }: Change): boolean {
    return revision < this.#revision || (revision === this.#revision && sub < this.#indexInRevision);
  }

  get indexInRevision(): number {
    return this.#indexInRevision;
  }

  /** Sets the position: every change before `revision` and `sub` has been delivered. */
  seenBefore(revision: number, sub = 0): void {
    this.#revision = revision;
    this.#indexInRevision = sub;
  }

  /**
   * Sends `changes[from, to)` in order, and returns the index of the first unsent change. A result below `to` means
   * that the sink is full or the turn is spent. Delivery must resume there, possibly in the middle of a transaction.
   */
  deliver(changes: readonly Change[], changeEvents: ChangeEvents, from = 0, to = changes.length): number {
    const pieceBytes = Math.min(PIECE_BYTES, Math.max(UNSENT_BYTES_MIN, this.#unsentBytesMax()));
    let piece: unknown[] = [];
    let bytes = 0;
    let revision = 0;
    for (let at = from; at < to; at += 1) {
      const change = changes[at] as Change;
      const event = this.#form.eventOf(change, changeEvents, this.#wantPrevious);
      const size = this.#form.bytesOf(event);
      if (piece.length > 0 && bytes + size > pieceBytes) {
        this.#send(piece, revision, change.revision === revision);
        if (this.mustWait(changeEvents)) return at;
        piece = [];
        bytes = 0;
      }
      piece.push(event);
      bytes += size;
      revision = change.revision;
    }
    if (piece.length > 0) this.#send(piece, revision, changes[to]?.revision === revision);
    return to;
  }

  /** Sends a progress mark for `revision`, unless the client already has that revision or is not reading. */
  sendProgress(revision: number): void {
    if (revision <= this.#reportedRevision || this.isFull) return;
    this.#reportedRevision = revision;
    this.#form.progress(revision);
  }

  /** Returns whether any event was sent since the last call. */
  takeHasSent(): boolean {
    const hasSent = this.#hasSent;
    this.#hasSent = false;
    return hasSent;
  }

  compacted(floor: number, message: string): void {
    this.#form.compacted(floor, message);
  }

  denied(denial: RequestRefusal): void {
    this.#form.denied(denial);
  }

  #send(piece: readonly unknown[], revision: number, moreOfRevision: boolean): void {
    this.#hasSent = true;
    this.#reportedRevision = revision;
    this.#form.tell(piece, moreOfRevision);
  }
}

export function keptBytesOf(range: KeyRange): number {
  return range.start.length + (isSingleKey(range) ? 0 : (range.end?.length ?? 0));
}

function keysOf(range: KeyRange): WatchedKeys {
  const start = byteString(range.start);
  if (isSingleKey(range)) return { kind: "key", name: start };
  return { kind: "range", start, end: range.end === null ? null : byteString(range.end) };
}
