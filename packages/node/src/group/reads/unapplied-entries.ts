import { byteString, parseChunkKey } from "@raftkv/protocol";
import { decode } from "@raftkv/fsm";
import { isSingleKey, simulator, tunable } from "@raftkv/base";
import type { Command, Op } from "@raftkv/fsm";
import type { KeyRange } from "@raftkv/protocol";
import type { Store } from "@raftkv/store";
import { logIndex } from "raft-ts";
import type { Frame, LogIndex } from "raft-ts";

/** The most bytes of entries decoded at a time, which takes a millisecond or two (C5). */
const DECODE_BYTES_MAX = tunable(256 * 1024, [1, 256]);
/** Commands that change no key and make no revision unreadable. */
const HARMLESS: ReadonlySet<(Command | Op)["kind"]> = new Set([
  "get",
  "leaseGrant",
  "leaseKeepAlive",
  "sessionOpen",
  "sessionKeepAlive",
  "sessionClose",
  "hashCheck",
  "hashPart",
] as const);

/** The part of the state on which a get or range read depends. */
export interface ReadSubject {
  /** The key of a get. */
  readonly key?: Uint8Array;
  /** The revision to read, or 0 for the latest. */
  readonly revision: number;
}

export interface UnappliedEntriesOptions {
  /** Returns null while the store is unavailable. */
  readonly store: () => Pick<Store, "applied" | "revision" | "get"> | null;
  /** Returns the applier's commit index, not the core's, which may refer to entries that are not in the log yet. */
  readonly commitIndex: () => LogIndex;
  readonly cached: (from: LogIndex, to: LogIndex, maxBytes: number) => readonly Frame[] | null;
}

/**
 * Determines which reads need not wait for committed entries that the store has not applied yet (R28).
 *
 * Another node may already have applied those entries and answered clients, so a read may bypass the entries only if
 * they cannot change its result. Two kinds of read qualify: a get of a key that the entries do not touch, and a read at
 * an existing revision. A range or transaction at the latest revision never qualifies, because its reply tells the
 * client which revision is the latest, and any write changes that. Such reads rely on `AppliedSurvey` instead.
 */
export class UnappliedEntries {
  readonly #options: UnappliedEntriesOptions;
  /** The store's applied index at the last tick, or -1 before the first. */
  #appliedIndex = -1;
  /** The possible effects of the entries after `#appliedIndex`. */
  #changes = new PossibleChanges(0);

  constructor(options: UnappliedEntriesOptions) {
    this.#options = options;
  }

  /** Returns whether the store has made no progress since the last tick. Reads bypass entries only while that is so. */
  tick(): boolean {
    const appliedIndex = this.#options.store()?.applied.index ?? -1;
    if (appliedIndex === this.#appliedIndex) return true;
    this.#appliedIndex = appliedIndex;
    this.#changes = new PossibleChanges(appliedIndex);
    return false;
  }

  /** Returns a predicate that says whether a read with read index `index` may be served now, or null if none may. */
  passing(index: LogIndex): ((subject: ReadSubject | null) => boolean) | null {
    if (this.#appliedIndex < 0) return null;
    const store = this.#options.store();
    if (store?.applied.index !== this.#appliedIndex) return null;
    // The store may already have reached `index`, because the applier only reports at the end of a batch.
    if (index <= this.#appliedIndex) return () => true;
    if (!this.#decodeUpTo(index)) return null;
    const changes = this.#changes;
    return (subject) => {
      if (subject === null) return false;
      simulator?.mark("R28: a read waits for an entry with unknown effects", changes.isUnknown);
      if (changes.isUnknown) return false;
      const { key, revision } = subject;
      if (revision !== 0) {
        const isReadable = revision <= store.revision && !changes.compacts;
        simulator?.mark("R28: a read at a revision is answered early", isReadable);
        simulator?.mark("R28: a read waits for its revision", revision > store.revision);
        simulator?.mark("R28: a read at a revision waits for a compaction", changes.compacts);
        return isReadable;
      }
      simulator?.mark("R28: a get waits for a change of its key", key !== undefined && changes.has(key));
      if (key === undefined || changes.has(key)) return false;
      simulator?.mark("R28: a get is answered early", !changes.endsLeases);
      if (!changes.endsLeases) return true;
      const endsOwnLease = changes.endsLease(leaseOf(store, key));
      simulator?.mark("R28: a get passes the end of another key's lease", !endsOwnLease);
      simulator?.mark("R28: a get waits for the end of its key's lease", endsOwnLease);
      return !endsOwnLease;
    };
  }

  /** Decodes the entries up to `index`. Returns false if some are not available yet. */
  #decodeUpTo(index: LogIndex): boolean {
    const changes = this.#changes;
    if (index <= changes.lastIndex) return true;
    simulator?.mark(
      "R28: a read waits for entries that are not committed here",
      index > this.#options.commitIndex(),
    );
    // A follower's entries beyond its commit index may still be replaced.
    if (index > this.#options.commitIndex()) return false;
    const frames = this.#options.cached(
      logIndex(changes.lastIndex + 1),
      logIndex(index + 1),
      DECODE_BYTES_MAX,
    );
    for (const frame of frames ?? []) changes.add(frame);
    simulator?.mark("R28: a read waits for entries that are not in memory", frames === null);
    simulator?.mark(
      "R28: the entries take several ticks to decode",
      frames !== null && index > changes.lastIndex,
    );
    return index <= changes.lastIndex;
  }
}

/** Returns the key's lease, 0 if it has none, or null if the store throws. On null, the read does not bypass. */
function leaseOf(store: Pick<Store, "get">, key: Uint8Array): number | null {
  try {
    return store.get(key)?.lease ?? 0;
  } catch {
    return null;
  }
}

/** The keys that a sequence of entries may change, whichever branches their transactions take. */
class PossibleChanges {
  /** The index up to which entries have been added. */
  lastIndex: number;
  /** Whether some entry has effects that this class does not track. */
  isUnknown = false;
  compacts = false;
  readonly #keys = new Set<string>();
  readonly #ranges: KeyRange[] = [];
  readonly #revokedLeases = new Set<number>();
  #mayExpireLeases = false;
  /** Whether some entry changes a stream, whose records are stored under chunk keys. */
  #changesChunks = false;

  constructor(appliedIndex: number) {
    this.lastIndex = appliedIndex;
  }

  add({ bodyFrom, end, index, kind, source }: Frame): void {
    this.lastIndex = index;
    if (kind !== "command") return;
    try {
      this.#addCommand(decode(source.subarray(bodyFrom, end)).command);
    } catch {
      // The applier will report the malformed entry (F4).
      this.isUnknown = true;
    }
  }

  /** Whether some entry may write or delete the key directly. */
  has(key: Uint8Array): boolean {
    const containsKey = ({ end, start }: KeyRange): boolean =>
      Buffer.compare(start, key) <= 0 && (end === null || Buffer.compare(key, end) < 0);
    if (this.#changesChunks && parseChunkKey(key) !== null) return true;
    return this.#keys.has(byteString(key)) || this.#ranges.some(containsKey);
  }

  get endsLeases(): boolean {
    return this.#mayExpireLeases || this.#revokedLeases.size > 0;
  }

  /** Whether the entries may revoke or expire this lease. 0 is no lease, and null is an unknown lease. */
  endsLease(lease: number | null): boolean {
    return lease === null || this.#revokedLeases.has(lease) || (lease !== 0 && this.#mayExpireLeases);
  }

  #addCommand(command: Command | Op): void {
    switch (command.kind) {
      case "put":
      case "increment":
        this.#keys.add(byteString(command.key));
        return;
      case "expire":
        for (const key of command.keys) this.#keys.add(byteString(key));
        return;
      case "delete":
        this.#addRange(command.range);
        return;
      case "txn":
        for (const op of [...command.then, ...command.else]) this.#addCommand(op);
        return;
      case "leaseRevoke":
        this.#revokedLeases.add(command.lease);
        return;
      case "clock":
        this.#mayExpireLeases = true;
        return;
      case "append":
      case "streamChange":
      case "streamUpkeep":
        this.#changesChunks = true;
        return;
      case "compact":
        this.compacts = true;
        return;
      default:
        if (!HARMLESS.has(command.kind)) this.isUnknown = true;
    }
  }

  /** The range is copied, because the log reuses the memory of its entries. */
  #addRange(range: KeyRange): void {
    const { end, start } = range;
    if (isSingleKey(range)) this.#keys.add(byteString(start));
    else this.#ranges.push({ start: Buffer.from(start), end: end === null ? null : Buffer.from(end) });
  }
}
