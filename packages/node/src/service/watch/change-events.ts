import { EncodedEvent } from "@raftkv/protocol";
import { CompactedError } from "@raftkv/store";
import type { Change, KeyValue, Store } from "@raftkv/store";
import type { WatchEvent } from "../service.js";

/** What may be kept for other watches of the same changes. */
const KEPT_BYTES = 1024 * 1024;
/** What the numbers of a key take in an event, about. */
const COUNTERS_BYTES = 32;

/** What watches are told of changes, made once for all who watch them. Lives for one turn: it knows the store. */
export class ChangeEvents {
  readonly #store: Pick<Store, "get">;
  readonly #kept = new Map<Change, EncodedEvent>();
  readonly #keptWithPrevious = new Map<Change, EncodedEvent>();
  /** Those without what stood there before, and those with it; null until another protocol asks. */
  #decoded: readonly [Map<Change, WatchEvent>, Map<Change, WatchEvent>] | null = null;
  #keptBytes = 0;

  constructor(store: Pick<Store, "get">) {
    this.#store = store;
  }

  /** With what stood there before, if that is wanted and was there, unless history is compacted up to the change itself. */
  of(change: Change, wantPrevious: boolean): EncodedEvent {
    const kept = wantPrevious ? this.#keptWithPrevious : this.#kept;
    const known = kept.get(change);
    if (known !== undefined) return known;
    const event = encoded(change, wantPrevious ? this.#before(change) : null);
    this.#makeRoom(event.wire.bytes.length);
    kept.set(change, event);
    return event;
  }

  /** The same as an object, for another protocol. */
  decoded(change: Change, wantPrevious: boolean): WatchEvent {
    this.#decoded ??= [new Map(), new Map()];
    const kept = this.#decoded[wantPrevious ? 1 : 0];
    const known = kept.get(change);
    if (known !== undefined) return known;
    const event = { change, previous: wantPrevious ? this.#before(change) : null, encoded: null };
    this.#makeRoom(eventBytes(event));
    kept.set(change, event);
    return event;
  }

  #makeRoom(bytes: number): void {
    this.#keptBytes += bytes;
    if (this.#keptBytes <= KEPT_BYTES) return;
    for (const kept of [this.#kept, this.#keptWithPrevious, ...(this.#decoded ?? [])]) kept.clear();
    this.#keptBytes = 0;
  }

  /** As it stood just before the change, and not by the revision of its own put: that may be long compacted while the key was still there. */
  #before({ key, previousRevision, revision }: Change): KeyValue | null {
    if (previousRevision === 0) return null;
    try {
      return this.#store.get(key, { revision: revision - 1 });
    } catch (error) {
      if (error instanceof CompactedError) return null;
      throw error;
    }
  }
}

/** What an event takes once it is encoded, about. */
export function eventBytes({ change, previous }: WatchEvent): number {
  const before = previous === null ? 0 : previous.key.length + previous.value.length + COUNTERS_BYTES;
  return change.key.length + change.value.length + COUNTERS_BYTES + before;
}

function encoded(change: Change, previous: KeyValue | null): EncodedEvent {
  const { key, value, revision: modRevision, createRevision, version, lease } = change;
  return new EncodedEvent(
    change.kind === "delete"
      ? { kind: "delete", key, modRevision, previous }
      : { kind: "put", key, value, createRevision, modRevision, version, lease, previous },
  );
}
