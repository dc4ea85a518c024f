import { isSingleKey } from "@raftkv/protocol";
import type { KeyRange, WatchRequest } from "@raftkv/protocol";
import type { Change } from "@raftkv/store";
import type { Login } from "../../auth/login.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { KeptAccount } from "../../pace/kept-bytes.js";
import type { ChangeEvents } from "./change-events.js";
import type { WatchedKeys } from "./watch-index.js";

/** Events go out in pieces of about so many bytes; after each it is looked whether the client reads them. */
const PIECE_BYTES = 256 * 1024;

/** The way by which the events of some watches leave. */
export interface EventSink {
  /** What was sent and is still in this process, since the client does not read it. */
  readonly unsentBytes: number;
  /** Whose watches begin now; nobody's if it is absent. */
  readonly login?: Login;
  /** It counts the keys of the watches. */
  readonly kept?: KeptAccount;
}

/** What a watch asks for. */
export type WatchParameters = Omit<WatchRequest, "op" | "requestId" | "deadlineMs">;

/** The part of a watch that depends on its protocol. */
export interface EventForm<Event = unknown> {
  /** True if the watch may start at the compaction floor itself. */
  readonly takesFloor: boolean;
  eventOf(change: Change, events: ChangeEvents, wantPrevious: boolean): Event;
  bytesOf(event: Event): number;
  /** `moreOfRevision` means that the last transaction continues in the next call. */
  tell(events: readonly Event[], moreOfRevision: boolean): void;
  /** Reports that no event at or below `revision` will follow. */
  progress(revision: number): void;
  compacted(floor: number, message: string): void;
  denied(denial: RequestRefusal): void;
}

/**
 * Where a watch stands. `live`: it has seen all that was told, and is told what comes as it is applied. `behind`: it is
 * read to from the store. `blocked`: as behind, but its client does not read. `ended`: it gets nothing any more.
 */
export type WatcherState = "live" | "behind" | "blocked" | "ended";

/** One watch: which changes it wants, where it stands, and what its client was told. Costs the same however slow it is (F6). */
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
  readonly #unsentBytesMax: number;
  state: WatcherState = "live";
  /** The first change that it has not seen, unless it is live: everything before it was seen then, and maybe more. */
  #revision: number;
  #sub = 0;
  /** Its client knows that nothing at or below this will follow, or has a part of it. */
  #promised: number;
  /** Something was sent since this was last asked. */
  #spoke = false;

  /**
   * @param request its `fromRevision` is the first revision that it is to see, never 0.
   * @param unsentBytesMax how much may be unsent of its sink before it gets no more.
   */
  constructor(request: WatchParameters, sink: EventSink, form: EventForm, unsentBytesMax: number) {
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
    this.#promised = fromRevision - 1;
  }

  get revision(): number {
    return this.#revision;
  }

  get range(): KeyRange {
    const { keys } = this;
    const [start, end] = keys.kind === "key" ? [keys.name, `${keys.name}\0`] : [keys.start, keys.end];
    return { start: Buffer.from(start, "latin1"), end: end === null ? null : Buffer.from(end, "latin1") };
  }

  /** See `EventForm`. */
  get takesFloor(): boolean {
    return this.#form.takesFloor;
  }

  /** Too much of what was sent to its client is unread. */
  get isFull(): boolean {
    return this.sink.unsentBytes > this.#unsentBytesMax;
  }

  /** Whether it is to see a change. Not which were left out on the way to it: that is for whoever calls. */
  takes({ kind, revision, sub }: Change): boolean {
    if (revision < this.#revision || (revision === this.#revision && sub < this.#sub)) return false;
    return kind === "put" ? this.#wantsPut : this.#wantsDelete;
  }

  /** It has seen everything before this. */
  seenBefore(revision: number, sub = 0): void {
    this.#revision = revision;
    this.#sub = sub;
  }

  /**
   * Sends changes that it takes, those in [from, to), in order. Returns up to where: the sink is full when that is not `to`, and it
   * has to go on there, maybe in the middle of a transaction.
   */
  deliver(changes: readonly Change[], changeEvents: ChangeEvents, from = 0, to = changes.length): number {
    let piece: unknown[] = [];
    let bytes = 0;
    let revision = 0;
    for (let at = from; at < to; at += 1) {
      const change = changes[at] as Change;
      const event = this.#form.eventOf(change, changeEvents, this.#wantPrevious);
      const size = this.#form.bytesOf(event);
      if (piece.length > 0 && bytes + size > PIECE_BYTES) {
        this.#send(piece, revision, change.revision === revision);
        if (this.isFull) return at;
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

  /** Promises that nothing at or below `revision` will follow, if its client does not know that. */
  promise(revision: number): void {
    if (revision <= this.#promised || this.isFull) return;
    this.#promised = revision;
    this.#form.progress(revision);
  }

  /** Whether anything was sent since the last call. */
  takeSpoke(): boolean {
    const spoke = this.#spoke;
    this.#spoke = false;
    return spoke;
  }

  /** What it has still to see was compacted. */
  compacted(floor: number, message: string): void {
    this.#form.compacted(floor, message);
  }

  /** Its user may not read its keys any more. */
  denied(denial: RequestRefusal): void {
    this.#form.denied(denial);
  }

  #send(piece: readonly unknown[], revision: number, moreOfRevision: boolean): void {
    this.#spoke = true;
    this.#promised = revision;
    this.#form.tell(piece, moreOfRevision);
  }
}

export function keptBytesOf(range: KeyRange): number {
  return range.start.length + (isSingleKey(range) ? 0 : (range.end?.length ?? 0));
}

function keysOf(range: KeyRange): WatchedKeys {
  const start = latin1(range.start);
  if (isSingleKey(range)) return { kind: "key", name: start };
  return { kind: "range", start, end: range.end === null ? null : latin1(range.end) };
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}
