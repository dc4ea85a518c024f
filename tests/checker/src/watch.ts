import { endOf, inCallOrder } from "./history.js";
import type { Change, ChangeTogether, Delete, Put, Watch, WatchMessage, WatchOperation } from "./history.js";
import { summarizeChange } from "./summarize.js";
import { validateHistory } from "./validate.js";

export interface WatchFinding {
  /**
   * - `missing`: a stream passed a revision without delivering one of its changes.
   * - `unexpected`: a stream delivered a change that no client made at that revision.
   * - `out of order`, `repeated`, `torn` (split over two messages), `below progress`: faults in a stream's sequence.
   * - `gap`: a resumed watch skipped revisions. `disagree`: two sources report different values for one revision.
   * - `from the future`: a change was delivered before it was requested.
   */
  readonly kind:
    | "missing"
    | "unexpected"
    | "out of order"
    | "repeated"
    | "torn"
    | "below progress"
    | "not asked for"
    | "gap"
    | "disagree"
    | "from the future";
  readonly watch: Watch;
  readonly revision: number;
  readonly reason: string;
}

export interface WatchResult {
  readonly ok: boolean;
  readonly findings: readonly WatchFinding[];
  readonly streams: number;
  /** The number of messages with changes. A history without any proves nothing, so it is not `ok`. */
  readonly messages: number;
  readonly progressMarks: number;
}

type Event = Extract<WatchMessage, { revision: number }>;
type Mutation = Put | Delete | ChangeTogether;

/**
 * Checks watches (F6). Each stream must deliver every change exactly once, in revision order, with one message per
 * transaction. After a progress notification, it must deliver no change at or below that revision. A resumed watch must
 * continue where it stopped, and every delivered change must match a write. The expected changes are derived from the
 * writes' responses and from the other streams.
 * @throws {HistoryError} the history is malformed or has operations other than `put`, `delete`, `change`, `watch`.
 */
export function checkWatches(history: readonly WatchOperation[]): WatchResult {
  validateHistory(history, ["put", "delete", "change", "watch"]);
  const ordered = inCallOrder(history);
  const mutations = ordered.filter((operation) => operation.op !== "watch");
  const watches = ordered.filter(
    (operation) => operation.op === "watch" && operation.outcome === "ok",
  ) as Watch[];
  const findings: WatchFinding[] = [];
  const knownChanges = new KnownChanges(mutations);
  for (const watch of watches) {
    const report: Report = (kind, revision, reason) => void findings.push({ kind, watch, revision, reason });
    checkSequence(watch, report);
    for (const { changes, revision } of eventsOf(watch))
      for (const change of changes) knownChanges.checkDelivered({ watch, revision, change }, report);
  }
  // The loop above recorded the changes that any stream delivered. Each stream must have delivered those too.
  for (const watch of watches) knownChanges.checkComplete(watch, findings);
  checkResumes(watches, findings);
  const messages = watches.flatMap(({ received }) => received ?? []);
  const eventCount = messages.filter((message) => "revision" in message).length;
  return {
    ok: findings.length === 0 && eventCount > 0,
    findings,
    streams: watches.length,
    messages: eventCount,
    progressMarks: messages.length - eventCount,
  };
}

type Report = (kind: WatchFinding["kind"], revision: number, reason: string) => void;

function checkSequence(watch: Watch, report: Report): void {
  let highestRevision = 0;
  let progress = 0;
  const eventsByRevision = new Map<number, Event>();
  for (const message of watch.received ?? []) {
    if ("progress" in message) {
      progress = Math.max(progress, message.progress);
      continue;
    }
    const { changes, revision } = message;
    const earlierEvent = eventsByRevision.get(revision);
    if (earlierEvent !== undefined) {
      const isTorn = !changes.some(([key]) => earlierEvent.changes.some(([other]) => other === key));
      if (isTorn) report("torn", revision, "its changes come in two messages");
      else report("repeated", revision, "it comes twice");
    } else if (revision < highestRevision)
      report("out of order", revision, `it comes after ${highestRevision}`);
    else if (revision <= progress)
      report("below progress", revision, `a progress mark had promised ${progress}`);
    if (revision < watch.from) report("not asked for", revision, `the watch begins at ${watch.from}`);
    const outside = changes.find(([key]) => !isWatched(watch, key));
    if (outside !== undefined) report("not asked for", revision, `${outside[0]} is not watched`);
    eventsByRevision.set(revision, message);
    highestRevision = Math.max(highestRevision, revision);
  }
}

function eventsOf({ received }: Watch): Event[] {
  return (received ?? []).filter((message): message is Event => !("progress" in message));
}

function isWatched({ end, start }: Watch, key: string): boolean {
  return key >= start && (end === null || key < end);
}

/** Returns the last revision that the stream has fully delivered, or `from - 1` if it delivered nothing. */
function reachedBy({ from, received }: Watch): number {
  let reached = from - 1;
  for (const message of received ?? [])
    reached = Math.max(reached, "progress" in message ? message.progress : message.revision);
  return reached;
}

function checkResumes(watches: readonly Watch[], findings: WatchFinding[]): void {
  const latestByWatcher = new Map<string, Watch>();
  for (const watch of watches) {
    const previousStream = latestByWatcher.get(watch.watcher);
    latestByWatcher.set(watch.watcher, watch);
    if (previousStream === undefined) continue;
    const reached = reachedBy(previousStream);
    if (watch.from <= reached + 1) continue;
    const reason = `${watch.watcher} had ended at ${reached}, and went on from ${watch.from}`;
    findings.push({ kind: "gap", watch, revision: reached + 1, reason });
  }
}

interface KnownChange {
  readonly change: Change;
  /** A description of the operation that reported the change. */
  readonly source: string;
}

/** One change that a stream has delivered. */
interface Delivery {
  readonly watch: Watch;
  readonly revision: number;
  readonly change: Change;
}

/** Collects the changes that certainly happened, from the writes' responses and then from the streams. */
class KnownChanges {
  /** The known changes, by revision and then by key. */
  readonly #byRevision = new Map<number, Map<string, KnownChange>>();
  /** The non-failed writes that could have made each change, by key and value. */
  readonly #candidateWrites = new Map<string, Mutation[]>();
  /** The revision of each write that has been identified as the only possible source of a delivered change. */
  readonly #inferredRevisions = new Map<Mutation, number>();

  constructor(mutations: readonly (Mutation | Watch)[]) {
    for (const operation of mutations) {
      if (operation.op === "watch" || operation.outcome === "fail") continue;
      const hasRevision = operation.outcome === "ok" && operation.revision !== null;
      // A delete of a missing key changes nothing, and reports the revision of some other change.
      if (operation.op === "delete" && operation.outcome === "ok" && operation.deleted === false) continue;
      const isCertain = hasRevision && (operation.op !== "delete" || operation.deleted === true);
      for (const change of changesOf(operation)) {
        const source = `process ${operation.process} was told so (call ${operation.call})`;
        if (isCertain) this.#learn(operation.revision, change, source);
        const name = JSON.stringify(change);
        const list = this.#candidateWrites.get(name);
        if (list === undefined) this.#candidateWrites.set(name, [operation]);
        else list.push(operation);
      }
    }
  }

  /** Checks that a delivered change agrees with a known one, or else matches a write. It is known from then on. */
  checkDelivered({ watch, revision, change }: Delivery, report: Report): void {
    const [key, value] = change;
    const tells = `it tells ${summarizeChange(change)}`;
    const known = this.#byRevision.get(revision)?.get(key);
    if (known !== undefined) {
      const [, knownValue] = known.change;
      if (knownValue !== value)
        report("disagree", revision, `${tells}, but ${summarizeChange(known.change)}: ${known.source}`);
      return;
    }

    const writes = this.#possibleWrites(change, revision);
    const [firstWrite] = writes;
    if (firstWrite === undefined)
      report("unexpected", revision, `${tells}, which nobody did at this revision`);
    else if (writes.every(({ call }) => call > endOf(watch)))
      report("from the future", revision, `${tells}, which was asked for at ${firstWrite.call} only`);

    const source = `the watch ${watch.watcher} told so (call ${watch.call})`;
    this.#learn(revision, change, source);
    if (firstWrite !== undefined && writes.length === 1) {
      // Only one write can have made this change, so all of that write's changes happened at this revision.
      this.#inferredRevisions.set(firstWrite, revision);
      for (const other of changesOf(firstWrite)) this.#learn(revision, other, source);
    }
  }

  /** Returns the writes of this key and value that are not known to have a different revision. */
  #possibleWrites(change: Change, revision: number): Mutation[] {
    return (this.#candidateWrites.get(JSON.stringify(change)) ?? []).filter((write) => {
      const inferred = this.#inferredRevisions.get(write);
      const reported = write.outcome === "unknown" ? null : write.revision;
      return (
        (inferred === undefined || inferred === revision) && (reported === null || reported === revision)
      );
    });
  }

  /** Checks that the stream delivered every known change in the revisions that it covered. */
  checkComplete(watch: Watch, findings: WatchFinding[]): void {
    const delivered = new Map<number, Set<string>>();
    for (const { changes, revision } of eventsOf(watch)) {
      const keys = delivered.get(revision) ?? new Set();
      delivered.set(revision, keys);
      for (const [key] of changes) keys.add(key);
    }
    const reached = reachedBy(watch);
    for (const [revision, changes] of this.#byRevision) {
      if (revision < watch.from || revision > reached) continue;
      for (const [key, { change, source }] of changes) {
        if (!isWatched(watch, key) || delivered.get(revision)?.has(key) === true) continue;
        const reason = `${summarizeChange(change)}: ${source}; the stream reached ${reached}`;
        findings.push({ kind: "missing", watch, revision, reason });
      }
    }
  }

  #learn(revision: number, change: Change, source: string): void {
    const changes = this.#byRevision.get(revision) ?? new Map<string, KnownChange>();
    this.#byRevision.set(revision, changes);
    if (!changes.has(change[0])) changes.set(change[0], { change, source });
  }
}

function changesOf(operation: Mutation): readonly Change[] {
  if (operation.op === "change") return operation.changes;
  return [[operation.key, operation.op === "put" ? operation.value : null]];
}
