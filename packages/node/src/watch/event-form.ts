import { ERRORS, encodeWatchEnd, encodeWatchProgress } from "@raftkv/protocol";
import type { EncodedEvent } from "@raftkv/protocol";
import type { Change } from "@raftkv/store";
import type { RequestRefusal } from "../group/writes/log-proposal.js";
import type { ChangeEvents } from "./change-events.js";
import type { WatchOutlet } from "./watcher.js";

/** How the client of one watch is told things: the part of a watch that depends on the protocol. */
export interface EventForm<Event = unknown> {
  /** Whether the watch may still be told the revision up to which history is compacted. */
  readonly takesFloor: boolean;
  eventOf(change: Change, events: ChangeEvents, wantPrevious: boolean): Event;
  bytesOf(event: Event): number;
  /** `moreOfRevision`: the last transaction goes on in the next call. */
  tell(events: readonly Event[], moreOfRevision: boolean): void;
  /** Nothing at or below `revision` will follow. */
  progress(revision: number): void;
  compacted(floor: number, message: string): void;
  denied(denial: RequestRefusal): void;
}

/** The form of the node's own protocol. */
export class WireForm implements EventForm<EncodedEvent> {
  readonly takesFloor = false;
  readonly #watchId: number;
  readonly #outlet: WatchOutlet;

  constructor(watchId: number, outlet: WatchOutlet) {
    this.#watchId = watchId;
    this.#outlet = outlet;
  }

  eventOf(change: Change, events: ChangeEvents, wantPrevious: boolean): EncodedEvent {
    return events.of(change, wantPrevious);
  }

  bytesOf(event: EncodedEvent): number {
    return event.wire.bytes.length;
  }

  tell(events: readonly EncodedEvent[], moreOfRevision: boolean): void {
    this.#outlet.tell(this.#watchId, events, moreOfRevision);
  }

  progress(revision: number): void {
    this.#outlet.send(encodeWatchProgress(this.#watchId, revision));
  }

  denied({ code, message }: RequestRefusal): void {
    this.#outlet.send(encodeWatchEnd(this.#watchId, { code, message, retryable: false }, {}));
  }

  compacted(floor: number, message: string): void {
    const { retryable } = ERRORS.COMPACTED;
    const refusal = { code: "COMPACTED", message, retryable } as const;
    this.#outlet.send(encodeWatchEnd(this.#watchId, refusal, { floor }));
  }
}
