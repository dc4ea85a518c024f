import { asBuffer, simulator, tunable } from "@raftkv/base";
import type { PlacedPut } from "./memory/change-memory.js";
import { invariant } from "./bytes/errors.js";
import type { Change, KeyValue } from "./record/key-value.js";
import { UNNOTED } from "./disk/packs/pack-notes.js";
import { keyValueOf, valued } from "./read/range.js";
import { attachedKey } from "./record/record-keys.js";
import type { Stamp } from "./record/stamp.js";
import type { StoreParts } from "./store-parts.js";
import { isDeletion } from "./record/version.js";
import type { CheckpointMarks } from "./record/version.js";

/** The parts of the store that a batch changes. Nothing else changes them while the batch is open. */
export interface BatchTarget extends Omit<StoreParts, "database" | "pins" | "scanValueBytesMax"> {
  readonly marks: CheckpointMarks;
  /** The keys whose tombstones the collector is about to remove. A write must take its key out of this set. */
  readonly collectable: Set<string>;
  /** Called with the net change in the number of keys attached to a lease. */
  readonly onLeaseKeys: (lease: number, change: number) => void;
}

/** Counts some of the store's keys. */
export interface KeyMeter {
  covers(put: PlacedPut): boolean;
  /** Called before each change of a covered key. A null `value` deletes it, and `batch` is null if the key is new. */
  changing(key: Uint8Array, value: Uint8Array | null, batch: MutationBatch | null): void;
}

const NOTHING = Buffer.alloc(0);
/**
 * If an entry wrote more than this many changes in advance (see `writeAhead`), `takeChanges` returns null. The change
 * listener then reads the changes from the store a few at a time, so that the event loop is not blocked (C5).
 */
const NOTED_CHANGES_MAX = tunable(4_096, [4]);

/**
 * Applies log entries to the store. Each operation takes effect in memory immediately, so an entry sees the effects of
 * earlier entries. The changes also go straight into the write queue, so a batch cannot be aborted. If the caller
 * cannot complete a batch, the store must fail (F4).
 *
 * Between beginning a batch and handing it over, the caller may await only `Store.writeAhead`.
 */
export class MutationBatch {
  /** The time and author of the next changes. It may be set only after `Store.allowStamps` (S16). */
  stamp: Stamp | null = null;
  meter: KeyMeter | null = null;
  readonly #target: BatchTarget;
  /** The store's position, or a private copy of it between `writeAhead` and `beginEntry`. */
  #position: BatchTarget["position"];
  /** The net change in each lease's key count from the changes written ahead. */
  readonly #pendingLeaseKeys = new Map<number, number>();
  /** The index of the next change within its revision. */
  #sub = 0;
  /** Whether the current transaction has allocated its revision. */
  #hasRevision = false;
  /** The store's revision before this batch, or null if the changes are not to be reported. */
  #reportAfterRevision: number | null = null;

  constructor(target: BatchTarget) {
    this.#target = target;
    this.#position = target.position;
  }

  /**
   * Lets the caller write the next entry's changes over many event-loop turns, before the entry begins (C5). The
   * changes stay invisible until `beginEntry`, because readers ignore revisions above the store's current revision.
   */
  writeAhead(): void {
    this.#position = { ...this.#target.position };
    this.beginTransaction();
  }

  /**
   * Begins the log entry at `index`. All of its changes share the next revision. An entry without changes advances only
   * the applied index (F2).
   */
  beginEntry(index: number, term: number): void {
    const { position } = this.#target;
    invariant(index === position.index + 1, "entries are applied in order and without gaps");
    invariant(term >= position.term, "terms never go back in the log (§5.4)");
    position.index = index;
    position.term = term;
    if (this.#position === position) this.beginTransaction();
    else this.#publishWrittenAhead();
  }

  /** Begins a group of changes that share a revision. Direct writes call this instead of `beginEntry`. */
  beginTransaction(): void {
    this.#sub = 0;
    this.#hasRevision = false;
  }

  /** The store's revision, including the changes made by this batch so far. */
  get revision(): number {
    return this.#target.position.revision;
  }

  /** Reads a key, including this batch's changes. The returned key and value are copies. */
  get(key: Uint8Array): KeyValue | null {
    const bytes = asBuffer(key);
    const latest = this.#target.latest.get(bytes);
    return latest === null || isDeletion(latest) ? null : valued(this.#target, latest, Buffer.from(bytes));
  }

  /** Like `get`, but returns an empty value. */
  peek(key: Uint8Array): KeyValue | null {
    const bytes = asBuffer(key);
    const latest = this.#target.latest.get(bytes);
    return latest === null || isDeletion(latest) ? null : keyValueOf(latest, bytes, NOTHING);
  }

  /** Returns the length of a key plus that of its value, or null if the key is absent. It reads no large value. */
  sizeOf(key: Uint8Array): number | null {
    const bytes = asBuffer(key);
    const latest = this.#target.latest.get(bytes);
    if (latest === null || isDeletion(latest)) return null;
    if (latest.valueStart >= 0) return key.length + latest.valueEnd - latest.valueStart;
    return key.length + (latest.omittedBytes || this.#target.history.valueOf(latest, bytes).length);
  }

  /** Sets a key and attaches it to `lease` (0 for none). Returns the revision of the put. */
  put(key: Uint8Array, value: Uint8Array, lease = 0): number {
    return this.putPlaced(placed(key, value), lease);
  }

  /** Like `put`, for a key and value that are ranges of larger buffers. Both are copied. */
  putPlaced(put: PlacedPut, lease: number): number {
    if (this.meter?.covers(put) === true) this.#meterPut(put, this);
    this.#target.latest.lookUpBefore(put);
    return this.#change(put, true, lease);
  }

  /**
   * A faster `putPlaced` for a new key without a lease. `Store.isBlank` must have shown that the key has no record, and
   * the key must not have been written since. Numbered keys, such as stream chunks, skip the lookup and the key index.
   */
  putNew(put: PlacedPut): number {
    if (this.meter?.covers(put) === true) this.#meterPut(put, null);
    this.#target.latest.lookUpNew(put);
    return this.#change(put, true, 0);
  }

  /** Deletes a key. Does nothing and returns false if the key is absent or `ifLease` returns false for its lease. */
  delete(key: Uint8Array, ifLease?: (lease: number) => boolean): boolean {
    const deletion = placed(key, NOTHING);
    const { latest } = this.#target;
    // The meter reads first, because no other lookup may come between `lookUpBefore` and the change.
    if (this.meter?.covers(deletion) === true && ifLease?.(this.peek(key)?.lease ?? 0) !== false)
      this.meter.changing(key, null, this);
    latest.lookUpBefore(deletion);
    if (latest.before.version === 0) return false;
    if (ifLease !== undefined && !ifLease(latest.before.lease)) return false;
    this.#change(deletion, false, 0);
    return true;
  }

  /**
   * Raises the compaction floor, so that reads below `floor` fail (S8). Older history is garbage-collected in the
   * background. Compaction does not use a revision.
   */
  compact(floor: number): void {
    const { position } = this.#target;
    invariant(
      floor > position.floor && floor <= position.revision,
      "a new floor is above the old one and not above the revision",
    );
    position.floor = floor;
  }

  /** Sets whether `takeChanges` reports the changes from now on. */
  noteChanges(noted: boolean): void {
    this.#reportAfterRevision = noted ? this.revision : null;
  }

  /** Returns the batch's changes in order, or null if they are not to be reported. */
  takeChanges(): Change[] | null {
    const from = this.#reportAfterRevision;
    this.#reportAfterRevision = null;
    if (from === null) return null;
    return this.#target.memtables.changes.flatMap((memory) => memory.changesSince(from + 1));
  }

  /** Raises the revision in an entry that changes no key. The skipped revisions are recorded as empty. */
  raiseRevision(revision: number): void {
    const { emptyRevisions, position } = this.#target;
    invariant(!this.#hasRevision, "the revision is raised by an entry that changes no key");
    invariant(
      revision > position.revision && Number.isSafeInteger(revision),
      "a raised revision is a safe integer above the current one",
    );
    emptyRevisions.add(position.revision + 1, revision);
    position.revision = emptyRevisions.raisedTo = revision;
  }

  #meterPut(put: PlacedPut, batch: this | null): void {
    const key = put.keySource.subarray(put.keyFrom, put.keyTo);
    this.meter?.changing(key, put.valueSource.subarray(put.valueFrom, put.valueTo), batch);
  }

  /** Atomically makes the changes that were written ahead visible. */
  #publishWrittenAhead(): void {
    const { onLeaseKeys, position } = this.#target;
    position.revision = this.#position.revision;
    position.keys = this.#position.keys;
    this.#position = position;
    for (const [lease, change] of this.#pendingLeaseKeys) onLeaseKeys(lease, change);
    this.#pendingLeaseKeys.clear();
    if (this.#sub > NOTED_CHANGES_MAX) this.#reportAfterRevision = null;
  }

  /** The caller must have loaded the version that this change replaces into `latest.before`. */
  #change(put: PlacedPut, isPut: boolean, lease: number): number {
    const { latest, memtables, queue, marks, collectable } = this.#target;
    const position = this.#position;
    // The first change allocates the revision.
    if (!this.#hasRevision) position.revision += 1;

    this.#hasRevision = true;
    if (collectable.size > 0) collectable.delete(nameOf(put));
    const { lease: leaseBefore, modRevision: revisionBefore, version: versionBefore } = latest.before;
    latest.add(
      put,
      { modRevision: position.revision, sub: this.#sub, isPut, lease, stamp: this.stamp },
      marks,
    );
    const { last } = memtables.appended;
    // Tell the garbage collector which version this change replaces. A replaced deletion is reported as 0 (none),
    // because the collector removes deletions separately.
    const superseded = versionBefore > 0 ? revisionBefore : 0;
    queue.change(last, position.revision, this.#sub, isPut ? superseded : UNNOTED);
    simulator?.ledger?.changed(this, put, isPut, lease, versionBefore);
    this.#sub += 1;
    if (leaseBefore !== lease)
      this.#moveLease(last.bytes.subarray(last.keyFrom, last.headerFrom), leaseBefore, lease);
    position.keys += (isPut ? 1 : 0) - (versionBefore > 0 ? 1 : 0);
    return position.revision;
  }

  #moveLease(key: Buffer, from: number, to: number): void {
    const { queue } = this.#target;
    if (from !== 0) {
      queue.delete(attachedKey(from, key));
      this.#leaseKeysChanged(from, -1);
    }
    if (to !== 0) {
      queue.attach(to, attachedKey(to, key));
      this.#leaseKeysChanged(to, 1);
    }
  }

  #leaseKeysChanged(lease: number, change: number): void {
    const { onLeaseKeys, position } = this.#target;
    if (this.#position === position) onLeaseKeys(lease, change);
    else this.#pendingLeaseKeys.set(lease, (this.#pendingLeaseKeys.get(lease) ?? 0) + change);
  }
}

function nameOf({ keySource, keyFrom, keyTo }: PlacedPut): string {
  return asBuffer(keySource).toString("latin1", keyFrom, keyTo);
}

function placed(key: Uint8Array, value: Uint8Array): PlacedPut {
  return {
    keySource: key,
    keyFrom: 0,
    keyTo: key.length,
    valueSource: value,
    valueFrom: 0,
    valueTo: value.length,
  };
}
