import type { RequestRefusal, WatchEvent, WatchGroup, WatchSink } from "@raftkv/node";
import type { LeaseIds } from "../api/lease-ids.js";
import type { LocalMember } from "../api/local-member.js";
import type { Call } from "../calls/call.js";
import { WatchResponse, encode } from "../wire/index.js";
import type { Id } from "../wire/index.js";
import { encodedEvent, fieldBytesOf, fragmentsOf } from "./event-responses.js";

export type WatchFilter = Omit<Parameters<WatchGroup["open"]>[1], "fromRevision">;

/** A revision whose events were counted and dropped, because they are too large to hold. */
export interface Measured {
  readonly watchId: Id;
  readonly filter: WatchFilter;
  readonly wantsFragments: boolean;
  readonly revision: number;
  /** The sum of `fieldBytesOf` over its events. */
  bytes: number;
}

/** A sink adds this to its unsent bytes to get no events. The sum still shows the node whether the client reads. */
export const PAUSING_BYTES = 2 ** 50;

const HISTORY_CHANGED = {
  code: "UNAVAILABLE",
  message: "a large revision was compacted or denied while it was sent: open the stream again",
} as const;

/**
 * Reads a measured revision again, and sends it as fast as the client reads it (C7). It is still one response, or one
 * run of fragments, so the stream must send nothing else until `onEnd` (E2). After a refusal the response is
 * incomplete, and the stream must fail.
 */
export class LongRevision implements WatchSink {
  readonly #call: Call<WatchResponse>;
  readonly #member: LocalMember;
  readonly #ids: LeaseIds;
  readonly #measured: Measured;
  readonly #onEnd: (refusal: RequestRefusal | null) => void;
  readonly #group: WatchGroup;
  #sendPiece: ((piece: Uint8Array) => boolean) | null = null;
  #bytesLeft: number;
  /** While this is set, the revision is only held against compaction, because an earlier one is being sent. */
  isWaiting = true;

  constructor(
    { call, ids, member }: { call: Call<WatchResponse>; member: LocalMember; ids: LeaseIds },
    measured: Measured,
    onEnd: (refusal: RequestRefusal | null) => void,
  ) {
    this.#call = call;
    this.#member = member;
    this.#ids = ids;
    this.#measured = measured;
    this.#onEnd = onEnd;
    this.#bytesLeft = measured.bytes;
    this.#group = member.linkOf(call).watches(this);
  }

  get unsentBytes(): number {
    return this.#call.unsentBytes + (this.isWaiting ? PAUSING_BYTES : 0);
  }

  open(): void {
    const { filter, revision } = this.#measured;
    const opened = this.#group.open(1, { ...filter, fromRevision: revision, isResumed: true });
    if (typeof opened !== "number") this.#end(opened);
  }

  tell(_number: number, all: readonly WatchEvent[], moreOfRevision: boolean): void {
    const own = all.filter(({ change }) => change.revision === this.#measured.revision);
    const events = own.map((event) => encodedEvent(event, this.#ids));
    for (const event of events) this.#bytesLeft -= fieldBytesOf(event);
    const isLast = own.length < all.length || !moreOfRevision;
    // A compaction takes the previous values away, and the response would then not have the length that it has announced.
    if (isLast ? this.#bytesLeft !== 0 : this.#bytesLeft <= 0) return this.#end(HISTORY_CHANGED);
    if (this.#measured.wantsFragments) this.#sendFragments(events, isLast);
    else (this.#sendPiece ??= this.#begin())(encode(WatchResponse, { events }));
    if (isLast) this.#end(null);
  }

  compacted(): void {
    this.#end(HISTORY_CHANGED);
  }

  denied(): void {
    this.#end(HISTORY_CHANGED);
  }

  close(): void {
    this.#group.close();
  }

  get #head() {
    return { header: this.#member.header(this.#measured.revision), watch_id: this.#measured.watchId };
  }

  #begin(): (piece: Uint8Array) => boolean {
    const head = encode(WatchResponse, this.#head);
    const sendPiece = this.#call.beginInPieces(head.length + this.#measured.bytes);
    sendPiece(head);
    return sendPiece;
  }

  #sendFragments(events: readonly Uint8Array[], isLast: boolean): void {
    const fragments = fragmentsOf(events, this.#member.node.options.etcdRequestBytes);
    for (const [at, some] of fragments.entries())
      this.#call.send({ ...this.#head, events: some, fragment: !isLast || at < fragments.length - 1 });
  }

  #end(refusal: RequestRefusal | null): void {
    this.close();
    this.#onEnd(refusal);
  }
}
