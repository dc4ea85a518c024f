import { decode, isOneKey } from "@raftkv/fsm";
import type { Command, Op } from "@raftkv/fsm";
import { parseChunkKey } from "@raftkv/protocol";
import type { KeyRange } from "@raftkv/protocol";
import type { Store } from "@raftkv/store";
import { logIndex } from "raft-ts";
import type { Frame, LogIndex } from "raft-ts";

/** So many bytes of entries are decoded at one time, a millisecond or two (C5). */
const LOOK_BYTES_MAX = 256 * 1024;
/** Commands that change no key and make no revision unreadable. */
const HARMLESS: ReadonlySet<(Command | Op)["kind"]> = new Set([
  "leaseGrant",
  "leaseKeepAlive",
  "sessionOpen",
  "sessionKeepAlive",
  "sessionClose",
  "hashCheck",
  "hashPart",
] as const);
/** Commands that change only the chunks of streams. */
const OF_STREAMS: ReadonlySet<(Command | Op)["kind"]> = new Set([
  "append",
  "streamChange",
  "streamUpkeep",
] as const);

/** A get or a range. Of these the answer depends on a known part of the state. */
export interface ReadSubject {
  /** The key of a get. */
  readonly key?: Uint8Array;
  /** 0: the latest. */
  readonly revision: number;
}

export interface UnappliedEntriesOptions {
  /** Null while there is none to read. */
  readonly store: () => Pick<Store, "applied" | "revision" | "get"> | null;
  /** This must be `Applies.commitIndex`, since the core's says nothing about the entries that the log holds now. */
  readonly commitIndex: () => LogIndex;
  /** See `LogWriter.cached`. */
  readonly cached: (from: LogIndex, to: LogIndex, maxBytes: number) => readonly Frame[] | null;
}

/**
 * Tells which reads need not wait for the committed entries that the store has not applied yet (R28).
 *
 * Another node may have applied those entries, and told any client of them. So a read may pass them only if its answer is the same
 * before and after them: a get of a key that none of them can change, or a read of a revision that is there. A range or a transaction at
 * the latest revision never is, since it tells that revision, and the caller may go on to read other keys at it. Those pass only by the word of
 * all members: see `AppliedSurvey`.
 */
export class UnappliedEntries {
  readonly #options: UnappliedEntriesOptions;
  /** What the store had applied at the last tick; -1 before the first. */
  #appliedIndex = -1;
  /** Of the entries behind that. */
  #changes = new PossibleChanges(0);

  constructor(options: UnappliedEntriesOptions) {
    this.#options = options;
  }

  /** Called at each tick at which reads wait. Entries are looked at only while the store stands still, as it does for a large deletion. */
  tick(): boolean {
    const appliedIndex = this.#options.store()?.applied.index ?? -1;
    if (appliedIndex === this.#appliedIndex) return true;
    this.#appliedIndex = appliedIndex;
    this.#changes = new PossibleChanges(appliedIndex);
    return false;
  }

  /** Returns a test for the reads that were granted `index`, valid in this turn; null when none of them may go yet. */
  passing(index: LogIndex): ((subject: ReadSubject | null) => boolean) | null {
    if (this.#appliedIndex < 0) return null;
    const store = this.#options.store();
    if (store?.applied.index !== this.#appliedIndex) return null;
    // The applier tells of a batch at its end, and the long entry may stand in the middle of one.
    if (index <= this.#appliedIndex) return () => true;
    if (!this.#lookUpTo(index)) return null;
    const changes = this.#changes;
    return (subject) => {
      if (subject === null || changes.isUnknown) return false;
      const { key, revision } = subject;
      if (revision !== 0) return revision <= store.revision && !changes.compacts;
      if (key === undefined || changes.has(key)) return false;
      return !changes.endsLeases || !changes.endsLease(leaseOf(store, key));
    };
  }

  /** False when the entries up to `index` are not all known yet. */
  #lookUpTo(index: LogIndex): boolean {
    const changes = this.#changes;
    if (index <= changes.lastIndex) return true;
    // What a follower has beyond its commit index may be another leader's entries.
    if (index > this.#options.commitIndex()) return false;
    const frames = this.#options.cached(logIndex(changes.lastIndex + 1), logIndex(index + 1), LOOK_BYTES_MAX);
    for (const frame of frames ?? []) changes.add(frame);
    return index <= changes.lastIndex;
  }
}

/** Null when the key cannot be read. The read then waits, and meets the same error in its turn. */
function leaseOf(store: Pick<Store, "get">, key: Uint8Array): number | null {
  try {
    return store.get(key)?.lease ?? 0;
  } catch {
    return null;
  }
}

/** The keys that some entries may change, whichever way their conditions turn out. */
class PossibleChanges {
  lastIndex: number;
  /** One of them has effects that are not followed here. */
  isUnknown = false;
  compacts = false;
  readonly #keys = new Set<string>();
  readonly #ranges: KeyRange[] = [];
  readonly #revoked = new Set<number>();
  #expires = false;
  #changesChunks = false;

  constructor(behind: number) {
    this.lastIndex = behind;
  }

  add({ bodyFrom, end, index, kind, source }: Frame): void {
    this.lastIndex = index;
    if (kind !== "command") return;
    try {
      this.#addCommand(decode(source.subarray(bodyFrom, end)).command);
    } catch {
      // The applier reports what is wrong with it (F4).
      this.isUnknown = true;
    }
  }

  /** Whether one of them names the key. */
  has(key: Uint8Array): boolean {
    const isIn = ({ end, start }: KeyRange): boolean =>
      Buffer.compare(start, key) <= 0 && (end === null || Buffer.compare(key, end) < 0);
    if (this.#changesChunks && parseChunkKey(key) !== null) return true;
    return this.#keys.has(nameOf(key)) || this.#ranges.some(isIn);
  }

  get endsLeases(): boolean {
    return this.#expires || this.#revoked.size > 0;
  }

  /** Whether a key with this lease may be deleted with it. A key gets another lease only from an entry that names it. */
  endsLease(lease: number | null): boolean {
    return lease === null || this.#revoked.has(lease) || (lease !== 0 && this.#expires);
  }

  #addCommand(command: Command | Op): void {
    if (command.kind === "put" || command.kind === "increment") this.#keys.add(nameOf(command.key));
    else if (command.kind === "delete") this.#addRange(command.range);
    else if (command.kind === "txn")
      for (const op of [...command.then, ...command.else]) this.#addCommand(op);
    else if (command.kind === "leaseRevoke") this.#revoked.add(command.lease);
    else if (command.kind === "expire") for (const key of command.keys) this.#keys.add(nameOf(key));
    else if (OF_STREAMS.has(command.kind)) this.#changesChunks = true;
    else if (command.kind === "compact") this.compacts = true;
    else if (command.kind === "clock") this.#expires = true;
    else if (command.kind !== "get" && !HARMLESS.has(command.kind)) this.isUnknown = true;
  }

  /** Keeps copies, since the log reuses the memory of its entries. */
  #addRange(range: KeyRange): void {
    const { end, start } = range;
    if (isOneKey(range)) this.#keys.add(nameOf(start));
    else this.#ranges.push({ start: Buffer.from(start), end: end === null ? null : Buffer.from(end) });
  }
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1");
}
