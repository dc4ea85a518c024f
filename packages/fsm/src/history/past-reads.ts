// Answers queries about the past: the history of a range, the revision at a time, and the dry run of an undo.
// A "stamp" is stored with a change, and gives its time and author. The "viewer" is the user who asks. `past.demand`
// throws unless a revision is readable, and `past.pause` lets other work run. `past.floor` is the compaction floor.
//
// An `UndoQuery` asks for one of three things. A "run" is a series of changes to one key that are taken back together.
// - An undo (`revision` is not 0) takes back the changes of that revision.
// - An undelete (no `runs`) takes back each key's last deletion in the span from `fromRevision` to `toRevision`.
// - A revert (with `runs`) takes back each key's last run in that span.
// In every query, a `toRevision` of 0 means the current revision.
import { tunable } from "@raftkv/base";
import type {
  CheckedChange,
  HistoryPage,
  HistoryQuery,
  Moment,
  UndoPage,
  UndoQuery,
  UndoVerdict,
} from "@raftkv/protocol/model";
import type { Past, Store, Version } from "@raftkv/store";
import type { Rights } from "../auth/rights.js";
import { REVERT_FORMAT } from "../command/log-format.js";
import type { MachineState } from "../state/machine-state.js";
import type { ClientRef } from "./authors.js";
import { isOfLock, isOfQueue } from "./bookkeeping.js";
import { Bookmarks } from "./bookmarks.js";
import { latestIn, tallyRevisions } from "./history.js";
import type { KeyListing } from "./history.js";
import { timestampOf } from "./moment.js";
import type { AmbiguousTime } from "./moment.js";
import { Walk, lastDeletion, lastRun, runFrom } from "./selection.js";
import type { Run, Search } from "./selection.js";
import { isBy, isOfUndo, meaningOf } from "./stamps.js";
import type { Viewer } from "./stamps.js";
import { judge } from "./undo.js";

/** A page of an undo's check ends at this many changes, or at this size of their keys and values. */
const CHECKED_CHANGES_MAX = tunable(2_000, [1, 3]);
const CHECKED_KEY_BYTES_MAX = 512 * 1024;
const CHECKED_VALUE_BYTES_MAX = 16 * 1024 * 1024;
/** It also ends, even within a key, after this many steps back. Comparing values costs further steps by their size. */
const VISITED_CHANGES_MAX = tunable(20_000, [3, 20]);
const VALUE_BYTES_PER_STEP = 4_096;

/** After these verdicts, a revert has taken back the whole run. */
const SUCCESSES: readonly UndoVerdict[] = ["restore", "done", "expired"];

type TimeAndAuthor = ReturnType<typeof meaningOf>;
type Author = TimeAndAuthor["author"];

/**
 * Reads the history while entries are being applied. The caller first ensures that the state is recent enough (R18),
 * and that the viewer may read the range. Each read throws the store's error for a compacted or future revision.
 */
export class PastReads {
  readonly #store: Store;
  readonly #state: MachineState;
  readonly #listings = new Bookmarks<KeyListing>();
  readonly #walks = new Bookmarks<Walk>();

  constructor(store: Store, state: MachineState) {
    this.#store = store;
    this.#state = state;
  }

  get hasStamps(): boolean {
    return this.#state.hasStamps;
  }

  /** Returns the `client` for the envelope of a write. It is 0 until every member understands that field (F10). */
  clientOf(label: string): ClientRef {
    return this.#state.hasStamps ? this.#state.authors.refOf(label) : 0;
  }

  /** Returns one page of revisions. A "folded" history hides the keys that queues and locks write for themselves. */
  history(query: HistoryQuery, viewer: Viewer): Promise<HistoryPage> {
    return this.#store.readPast(async (past) => {
      const toRevision = query.toRevision === 0 ? past.revision : query.toRevision;
      past.demand(Math.max(toRevision, past.floor));
      const { by = null, isFolded = false } = query.filter ?? {};
      let foldingFlag: Pick<HistoryPage, "hasFolded"> = {};
      const { fromRevision, limit } = query;
      const bookmarks = this.#listings.of(by, [viewer.user, fromRevision, toRevision, limit, isFolded]);
      const { next, tallies } = await tallyRevisions(past, { ...query, toRevision }, bookmarks, (change) => {
        if (by !== null && !isBy(this.#timeAndAuthor(past, change, viewer).author, by)) return "skip";
        if (!isFolded || !(isOfQueue(change) || isOfLock(past, change))) return "list";
        foldingFlag = { hasFolded: true };
        return "skipKey";
      });
      const revisions = [];
      for (const { change, ...tally } of tallies) {
        revisions.push({
          revision: change.modRevision,
          ...this.#timeAndAuthor(past, change, viewer),
          ...tally,
        });
        await past.pause();
      }
      return { revision: toRevision, floor: past.floor, revisions, next, ...foldingFlag };
    });
  }

  /** Returns the time and author of one change, for somebody who has the data's files and so may see all names. */
  meaningForOwner(key: Uint8Array, revision: number, originMs: number): Promise<TimeAndAuthor> {
    return this.#store.readPast(async (past) => {
      const change = past.lastChange(key, revision);
      const stamp = change === null ? null : past.stampOf(change);
      return meaningOf(revision, stamp, { user: 0, originMs, isOwner: true }, this.#state);
    });
  }

  /** The origins that the voters have agreed on so far, oldest first. */
  get origins(): number[] {
    return this.#state.origins.agreed.map(({ originMs }) => originMs);
  }

  isUndated(revision: number): boolean {
    return this.#state.origins.isWaiting(revision);
  }

  timestampOf(timeMs: number, viewer: Viewer): Promise<Moment | AmbiguousTime> {
    return this.#store.readPast((past) => timestampOf(past, this.#state.origins, timeMs, viewer));
  }

  /**
   * Returns one page of a dry run of an undo. Keys that the viewer may not read are left out, also as `next` (A10).
   * @param isWanted ends the search early. The page is then incomplete, and the caller must drop it.
   */
  checkUndo(query: UndoQuery, viewer: Viewer, isWanted: () => boolean = () => true): Promise<UndoPage> {
    const rights = this.#state.users.rightsOf(viewer.user);
    return this.#store.readPast(async (past) => {
      const authorOf = (change: Version): Author => this.#timeAndAuthor(past, change, viewer).author;
      const search = new UndoSearch(past, query, authorOf, isWanted);
      const { oldestRevision, toRevision: revision } = search;
      const isSpan = query.revision === 0;
      past.demand(isSpan ? revision : query.revision);
      // The floor must be below the oldest change to revert, because the version before that change is needed.
      if (oldestRevision !== 0) past.demand(oldestRevision - 1);
      // A span's keys are found by their latest versions, from which the search walks back.
      const page = isSpan ? await latestIn(past, query.range, oldestRevision) : null;
      const bookmarks = this.#walks.of(query.by, [viewer.user, oldestRevision, revision, query.runs]);

      const changes: CheckedChange[] = [];
      let keyBytes = 0;
      let valueBytes = 0;
      for await (const change of page?.versions ?? past.changesOf(query.revision, query.range)) {
        await past.pause();
        const key = past.keyOf(change);
        // `toReadKey` and `toUndo` return a denial, or null if the access is allowed.
        if (rights?.toReadKey(key) !== null) continue;
        const isPageFull =
          changes.length >= CHECKED_CHANGES_MAX ||
          search.visited >= VISITED_CHANGES_MAX ||
          keyBytes >= CHECKED_KEY_BYTES_MAX ||
          valueBytes >= CHECKED_VALUE_BYTES_MAX;
        if (isPageFull) return { revision, changes, next: key };
        const walk = bookmarks.get(change.key) ?? new Walk();
        const run = await this.#select(change, query, search, walk);
        if (search.isAbandoned) return { revision, changes, next: key };
        if (isSpan) bookmarks.set(change.key, search.isPaused ? walk : null);
        if (search.isPaused) return { revision, changes, next: key };
        if (run === null) continue;
        const checked = this.#check(key, run, past, rights);
        changes.push(checked);
        keyBytes += key.length;
        valueBytes += checked.bytes;
        // A second entry for the key reports the change that remains. A client of 0.5.0 shows it as skipped.
        if (run.remaining !== undefined && SUCCESSES.includes(checked.verdict) && !isOfQueue(change))
          changes.push({ key, revision: run.remaining, verdict: "changed", bytes: 0 });
      }
      return { revision, changes, next: page?.next ?? null };
    });
  }

  /** Says what taking back the run would do to the key, or that the viewer lacks the permission for it. */
  #check(key: Uint8Array, { last, revision, wasTouched }: Run, past: Past, rights: Rights): CheckedChange {
    const state = this.#state;
    const run = { revision, ...(last !== undefined && { last }) };
    const { bytes, verdict } = judge({ key, ...run }, past, state, state.logTimeMs);
    // The touches would have kept the earlier version alive, so the key must not be deleted in its place.
    if (verdict === "expired" && wasTouched) return { key, revision, verdict: "changed", bytes };
    // If the version before a run has expired, taking back the run deletes the key.
    const wouldWrite = verdict === "restore" || (verdict === "expired" && run.last !== undefined);
    const isDenied = wouldWrite && rights.toUndo(key) !== null;
    return { key, ...run, verdict: isDenied ? "denied" : verdict, bytes };
  }

  /** Picks what an undelete, a revert or an undo takes back of one key. Null means nothing. */
  #select(
    change: Version,
    { revision, runs }: UndoQuery,
    search: Search,
    walk: Walk,
  ): Promise<Run | null> | Run {
    if (revision === 0) return (runs === undefined ? lastDeletion : lastRun)(change, search, walk);
    const mayUndoRun = runs !== undefined && this.#state.settings.logFormat >= REVERT_FORMAT;
    return mayUndoRun ? runFrom(change, search) : { revision };
  }

  #timeAndAuthor(past: Past, change: Version, viewer: Viewer): TimeAndAuthor {
    return meaningOf(change.modRevision, past.stampOf(change), viewer, this.#state);
  }
}

/** Says which changes an undo's query selects, and steps back through a key's changes within the query's revisions. */
class UndoSearch implements Search {
  readonly past: Past;
  readonly oldestRevision: number;
  readonly toRevision: number;
  /** The number of steps back so far. */
  visited = 0;
  /** Set once `isWanted` has returned false. From then on `back` finds nothing. */
  isAbandoned = false;
  /** Set once a span's page has used up its steps within a key. From then on `back` finds nothing either. */
  isPaused = false;
  readonly #query: UndoQuery;
  /** The NAME in `by: "undo:NAME"`, which selects only the undos that NAME made. */
  readonly #undoer: string | undefined;
  readonly #authorOf: (change: Version) => Author;
  readonly #isWanted: () => boolean;

  constructor(past: Past, query: UndoQuery, authorOf: (change: Version) => Author, isWanted: () => boolean) {
    this.past = past;
    this.oldestRevision = query.revision === 0 ? query.fromRevision : query.revision;
    this.toRevision = query.toRevision === 0 ? past.revision : query.toRevision;
    this.#query = query;
    this.#undoer = query.runs && /^undo:(.+)/.exec(query.by ?? "")?.[1];
    this.#authorOf = authorOf;
    this.#isWanted = isWanted;
  }

  /** The writes of undos are selected too, unless a revert asks to keep them. With `#undoer`, only they are. */
  readonly isSelected = (change: Version): boolean => {
    const query = this.#query;
    if (change.modRevision > this.toRevision) return false;
    if (!isBy(this.#authorOf(change), this.#undoer ?? query.by)) return false;
    if (isOfUndo(this.past.stampOf(change))) return query.runs?.keepsUndos !== true;
    return this.#undoer === undefined;
  };

  readonly back = async (from: Version, revision: number): Promise<Version | null> => {
    this.visited += 1;
    await this.past.pause();
    this.isAbandoned ||= revision < from.modRevision && !this.#isWanted();
    if (this.isAbandoned || revision < this.oldestRevision) return null;
    this.isPaused = this.#query.revision === 0 && this.visited > VISITED_CHANGES_MAX;
    const change = this.isPaused ? null : this.past.back(from, revision);
    return change !== null && change.modRevision >= this.oldestRevision ? change : null;
  };

  readonly valueOf = (change: Version): Uint8Array => {
    const value = this.past.valueOf(change);
    this.visited += Math.floor(value.length / VALUE_BYTES_PER_STEP);
    return value;
  };
}
