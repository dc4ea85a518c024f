import { asBuffer } from "./bytes/bytes.js";
import type { PlacedPut } from "./memory/change-memory.js";
import { invariant } from "./bytes/errors.js";
import type { EmptyRevisions } from "./check/empty-revisions.js";
import type { History } from "./read/history.js";
import { changeOf } from "./record/key-value.js";
import type { Change, KeyValue } from "./record/key-value.js";
import type { LatestVersions } from "./memory/latest-versions.js";
import { UNNOTED } from "./disk/pack-notes.js";
import type { Position } from "./record/position.js";
import { keyValueOf, valued } from "./read/range.js";
import { attachedKey } from "./record/record-keys.js";
import type { Memtables } from "./memory/memtable.js";
import { isDeletion } from "./record/version.js";
import type { CheckpointMarks } from "./record/version.js";
import type { WriteQueue } from "./disk/write-queue.js";

/** The parts of the store that a batch changes. Nothing else changes them while the batch is open. */
export interface BatchTarget {
  readonly emptyRevisions: EmptyRevisions;
  readonly latest: LatestVersions;
  readonly memtables: Memtables;
  readonly queue: WriteQueue;
  readonly history: History;
  readonly marks: CheckpointMarks;
  readonly leaving: Set<string>;
  /** Called with the net number of keys that were attached to a lease. */
  readonly onLeaseKeys: (lease: number, change: number) => void;
  /** The store's position, moved on by the batch. */
  readonly position: { -readonly [Field in keyof Position]: Position[Field] };
}

const NOTHING = Buffer.alloc(0);
/**
 * An entry with more changes is not reported to the listener, which reads them from the store in short turns
 * (C5).
 */
const NOTED_CHANGES_MAX = 4_096;

/**
 * Entries of the log on their way into the store. Each operation takes effect in memory as it is called, so an entry
 * sees what the entries before it did, and the changes go straight into the LevelDB batch that the queue is filling.
 * There is no way back: a batch that was begun is handed over, or the store fails (F4).
 *
 * All in one turn, but for what is written ahead: nothing may be awaited between `begin` and handing over.
 */
export class MutationBatch {
  readonly #target: BatchTarget;
  /** The position that changes advance: the store's own, or a copy while they are written ahead. */
  #position: BatchTarget["position"];
  /** The net number of keys that the changes written ahead attach to each lease. */
  readonly #leaseKeys = new Map<number, number>();
  #sub = 0;
  #changedInEntry = false;
  /** The revision before the batch's first one, if a listener wants its changes. */
  #notedFrom: number | null = null;

  constructor(target: BatchTarget) {
    this.#target = target;
    this.#position = target.position;
  }

  /**
   * The changes from here on belong to the next entry, and may take many turns (C5). Readers ignore revisions
   * above the store's, so they see none of them until that entry is begun.
   */
  writeAhead(): void {
    this.#position = { ...this.#target.position };
    this.beginTransaction();
  }

  /**
   * Begins the entry `index` of the log. Its first change takes the next revision, all its changes share that; an
   * entry without a change moves the applied index alone (F2).
   */
  beginEntry(index: number, term: number): void {
    const { position } = this.#target;
    invariant(index === position.index + 1, "entries are applied in order and without gaps");
    invariant(term >= position.term, "terms never go back in the log (§5.4)");
    position.index = index;
    position.term = term;
    if (this.#position === position) this.beginTransaction();
    else this.#showAhead();
  }

  /** Begins a direct write: changes that share a revision, without an entry of the log. */
  beginTransaction(): void {
    this.#sub = 0;
    this.#changedInEntry = false;
  }

  /** The revision of the store with everything so far in it. */
  get revision(): number {
    return this.#target.position.revision;
  }

  /** A key as the batch stands now, with everything so far in it; null when it is not there. Key and value are copies: a session may keep them for long. */
  get(key: Uint8Array): KeyValue | null {
    const bytes = asBuffer(key);
    const latest = this.#target.latest.get(bytes);
    return latest === null || isDeletion(latest) ? null : valued(this.#target, latest, Buffer.from(bytes));
  }

  /** As `get`, with an empty value. */
  peek(key: Uint8Array): KeyValue | null {
    const bytes = asBuffer(key);
    const latest = this.#target.latest.get(bytes);
    return latest === null || isDeletion(latest) ? null : keyValueOf(latest, bytes, NOTHING);
  }

  /** Sets a key and attaches it to a lease, 0 for none. Returns the revision at which it stands. */
  put(key: Uint8Array, value: Uint8Array, lease = 0): number {
    return this.putPlaced(placed(key, value), lease);
  }

  /** As `put`, for a key and a value that lie within larger buffers. Both are copied. */
  putPlaced(put: PlacedPut, lease: number): number {
    this.#target.latest.lookUpBefore(put);
    return this.#change(put, true, lease);
  }

  /**
   * As `putPlaced`, without a lease, for a key that `Store.isBlank` has found blank and that nobody has written since.
   * A stream's chunk is then looked up nowhere, and takes no room in the index.
   */
  putNew(put: PlacedPut): number {
    this.#target.latest.lookUpNew(put);
    return this.#change(put, true, 0);
  }

  /** Deletes a key. False, and no revision is taken, when it is not there, or `ifLease` rejects its lease. */
  delete(key: Uint8Array, ifLease?: (lease: number) => boolean): boolean {
    const deleted = placed(key, NOTHING);
    const { latest } = this.#target;
    latest.lookUpBefore(deleted);
    if (latest.before.version === 0) return false;
    if (ifLease !== undefined && !ifLease(latest.before.lease)) return false;
    this.#change(deleted, false, 0);
    return true;
  }

  /**
   * Raises the compaction floor: from here on a read of a revision before `floor` fails (S8). What that makes useless is
   * collected in the background. Takes no revision.
   */
  compact(floor: number): void {
    const { position } = this.#target;
    invariant(floor > position.floor && floor <= position.revision, "the floor rises, up to the revision");
    position.floor = floor;
  }

  /** Says whether this batch's changes are to be reported to a listener. */
  noteChanges(noted: boolean): void {
    this.#notedFrom = noted ? this.revision : null;
  }

  /** Returns the batch's changes in order; null if they are not to be reported. */
  takeChanges(): Change[] | null {
    const from = this.#notedFrom;
    this.#notedFrom = null;
    if (from === null) return null;
    const changes: Change[] = [];
    for (const version of this.#target.memtables.since(from + 1))
      changes.push(changeOf(version, Buffer.from(version.key, "latin1")));
    return changes;
  }

  /** Takes a revision for a transaction, even if it changes no key. */
  takeRevision(): void {
    if (this.#changedInEntry) return;
    this.#changedInEntry = true;
    this.#position.revision += 1;
    this.#target.emptyRevisions.add(this.#position.revision, this.#position.revision);
  }

  /** Raises the revision to `revision`, in an entry that changes no key. The revisions up to it stay empty. */
  raiseRevision(revision: number): void {
    const { emptyRevisions, position } = this.#target;
    invariant(!this.#changedInEntry, "the revision is raised by an entry that changes no key");
    invariant(revision > position.revision && Number.isSafeInteger(revision), "the revision rises");
    emptyRevisions.add(position.revision + 1, revision);
    position.revision = revision;
  }

  /** Makes the changes that were written ahead take effect, in one step. */
  #showAhead(): void {
    const { onLeaseKeys, position } = this.#target;
    position.revision = this.#position.revision;
    position.keys = this.#position.keys;
    this.#position = position;
    for (const [lease, change] of this.#leaseKeys) onLeaseKeys(lease, change);
    this.#leaseKeys.clear();
    if (this.#sub > NOTED_CHANGES_MAX) this.#notedFrom = null;
  }

  /** The caller has looked up the version that this change replaces. */
  #change(put: PlacedPut, isPut: boolean, lease: number): number {
    const { latest, memtables, queue, marks, leaving } = this.#target;
    const position = this.#position;
    if (!this.#changedInEntry) position.revision += 1;
    else if (this.#sub === 0) this.#target.emptyRevisions.dropLast();
    this.#changedInEntry = true;
    if (leaving.size > 0) leaving.delete(nameOf(put));
    const { lease: leaseBefore, modRevision: revisionBefore, version: versionBefore } = latest.before;
    latest.add(put, { modRevision: position.revision, sub: this.#sub, isPut, lease }, marks);
    const { last } = memtables.appended;
    // The collection removes a replaced deletion on its own account.
    const superseded = versionBefore > 0 ? revisionBefore : 0;
    queue.change(last, position.revision, this.#sub, isPut ? superseded : UNNOTED);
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
    else this.#leaseKeys.set(lease, (this.#leaseKeys.get(lease) ?? 0) + change);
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
