import type { Mark } from "./mark.js";

const PENDING = "node/src/group/reads/pending-reads.ts";
const UNAPPLIED = "node/src/group/reads/unapplied-entries.ts";
const SURVEY = "node/src/group/reads/applied-survey.ts";

/** Several marks at one statement are told apart by their conditions. */
function marksAt(file: string, before: string, conditions: Readonly<Record<string, string>>): Mark[] {
  return Object.entries(conditions).map(([name, when]) => ({ name, file, before, when }));
}

export const READ_MARKS: readonly Mark[] = [
  ...marksAt(UNAPPLIED, "if (subject === null || changes.isUnknown) return false;", {
    "R28: a read waits for an entry with unknown effects": "subject !== null && changes.isUnknown",
  }),
  ...marksAt(UNAPPLIED, "if (revision !== 0) return", {
    "R28: a read at a revision is answered early":
      "revision !== 0 && revision <= store.revision && !changes.compacts",
    "R28: a read waits for its revision": "revision > store.revision",
    "R28: a read at a revision waits for a compaction": "revision !== 0 && changes.compacts",
  }),
  ...marksAt(UNAPPLIED, "if (key === undefined || changes.has(key))", {
    "R28: a get waits for a change of its key": "key !== undefined && changes.has(key)",
  }),
  ...marksAt(UNAPPLIED, "return !changes.endsLeases ||", {
    "R28: a get is answered early": "!changes.endsLeases",
    "R28: a get passes the end of another key's lease":
      "changes.endsLeases && !changes.endsLease(leaseOf(store, key))",
    "R28: a get waits for the end of its key's lease":
      "changes.endsLeases && changes.endsLease(leaseOf(store, key))",
  }),
  ...marksAt(UNAPPLIED, "if (index > this.#options.commitIndex())", {
    "R28: a read waits for entries that are not committed here": "index > this.#options.commitIndex()",
  }),
  ...marksAt(UNAPPLIED, "return index <= changes.lastIndex;", {
    "R28: a read waits for entries that are not in memory": "frames === null",
    "R28: the entries take several ticks to decode": "frames !== null && index > changes.lastIndex",
  }),
  ...marksAt(PENDING, "for (const batch of readyBatches) this.#grant(batch.grant", {
    "R29: a read is answered early": "readyBatches.length > 0",
    "R29: a range or a transaction is answered early":
      "readyBatches.some(({ reads }) => reads.some(({ subject }) => subject?.key === undefined))",
    "R29: a read waits for a later round": "this.#awaitingApply.some(({ round }) => round > outcome.round)",
  }),
  ...marksAt(SURVEY, "if (others.some(wouldFail)) return;", {
    "R29: a member cannot be asked": "!others.every(mayAsk)",
  }),
  ...marksAt(SURVEY, "if (index !== null)", {
    "R29: a member reports its first read index instead of its applied index":
      "index !== null && index === this.#firstReadIndex && index > this.#options.applied().index",
    "R29: a member cannot report yet": "index === null",
  }),
  ...marksAt(SURVEY, "if (applied.term !== term ||", {
    "R29: a read waits for an entry of the current term": "applied.term !== term",
  }),
  ...marksAt(SURVEY, "if (response === undefined ||", {
    "R29: a read waits because a member is ahead":
      "response?.term === term && response.index > applied.index",
    "R29: a report belongs to another term": "response !== undefined && response.term !== term",
  }),
  ...marksAt(PENDING, "if (!holds) this.#leaseEndedCount += 1;", {
    "R19: a read is answered under a lease": "holds",
    "R19: a lease ends during a read": "!holds",
  }),
  ...marksAt(PENDING, "for (const read of late) read.refused(true);", {
    "R18: a read waits until its deadline": "late.length > 0",
  }),
];
