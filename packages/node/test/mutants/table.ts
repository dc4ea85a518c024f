import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";
import { AROUND_THE_CORE } from "./around-the-core.js";
import { AUTH } from "./auth.js";
import { BETWEEN_MEMBERS } from "./between-members.js";
import { LOST_FILES } from "./lost-files.js";
import { OPENING } from "./opening.js";
import { OUT_OF_STEP } from "./out-of-step.js";
import { SCHEDULING } from "./scheduling.js";
import { UPKEEP } from "./upkeep.js";

const opening = mutantsIn("group/open-group.ts", "group/log-format");
const reads = mutantsIn("group/reads/pending-reads.ts", "group/pending");
const unapplied = mutantsIn("group/reads/unapplied-entries.ts", "group/passing-reads");
const survey = mutantsIn("group/reads/applied-survey.ts", "group/applied-survey");
const surveyed = mutantsIn("group/reads/pending-reads.ts", "group/applied-survey");
const writes = mutantsIn("group/writes/pending-writes.ts", "group/pending");
const compaction = mutantsIn("group/replica/log-compaction.ts", "group/replica/log-cut");
const bodies = mutantsIn("group/writes/entry-bodies.ts", "group/writes/entry-bodies");
const outgoing = mutantsIn("group/outgoing/outgoing.ts", "group/outgoing/outgoing");
const applier = mutantsIn("group/replica/applier.ts", "group/replica/applier");
const checkpointer = mutantsIn("group/replica/checkpointer.ts", "group/replica/checkpointer");
const sender = mutantsIn("group/snapshot/sender.ts", "group/snapshot/snapshot-sender");
const deposed = mutantsIn("group/snapshot/sender.ts", "group/snapshot/snapshot-transfer");
const receiver = mutantsIn("group/snapshot/receiver.ts", "group/snapshot/snapshot-transfer");
const transfers = mutantsIn("group/snapshot/group-snapshots.ts", "group/snapshot/interrupted");
const holds = mutantsIn("native/reads/held-revisions.ts", "native/held-revisions");
const healing = mutantsIn("group/healing/healing.ts", "group/healing/healing");
const noting = mutantsIn("group/healing/damage-note.ts", "group/healing/full-disk");
const reopening = mutantsIn("group/healing/open-replica.ts", "group/healing/healing", "group/healing/alone");
const watches = mutantsIn("service/watch/watches.ts", "service/watch/watch-states");

/** Errors that show only where there are two of something: two openings, reads, members, leaders, snapshots, holds or watches. */
export const MUTANTS: readonly Mutant[] = [
  ...BETWEEN_MEMBERS,
  ...LOST_FILES,
  ...UPKEEP,
  ...AUTH,
  ...OPENING,
  ...AROUND_THE_CORE,
  ...OUT_OF_STEP,
  ...SCHEDULING,
  opening("S3", "the store stays open after a failed opening, and a second opening cannot lock it", [
    "await closeStore({ isClean: false });",
    "",
  ]),
  reads("R18", "a read whose index is applied lets all others go that wait", [
    "const readyBatches = this.#awaitingApply.filter(({ grant }) => grant.index <= index);",
    "const readyBatches = this.#awaitingApply.some(({ grant }) => grant.index <= index) ? this.#awaitingApply.splice(0) : [];",
  ]),
  unapplied("R28", "a get passes a deletion of its own key", [" || this.#ranges.some(containsKey);", ";"]),
  unapplied("R28", "a range passes a deletion, and tells a revision that others know to be over", [
    "if (key === undefined || changes.has(key)) return false;",
    "if (key === undefined) return true;\n      if (changes.has(key)) return false;",
  ]),
  unapplied("R28", "a get passes the end of its key's lease", [
    "return !changes.endsLeases || !changes.endsLease(leaseOf(store, key));",
    "return !changes.endsLeases || leaseOf(store, key) !== null;",
  ]),
  unapplied("R28", "a follower judges by entries that are not committed", [
    "    if (index > this.#options.commitIndex()) return false;\n",
    "    if (this.#options.commitIndex() < 0) return false;\n",
  ]),
  survey("R29", "a read passes an entry that another member has applied", [
    "response.term !== term || response.index > applied.index",
    "response.term !== term",
  ]),
  survey("R29", "a member that has restarted forgets what it had applied", [
    "Math.max(applied.index, this.#firstReadIndex, configurationIndex)",
    "Math.max(applied.index, configurationIndex)",
  ]),
  survey("R29", "a read passes although a new member may be ahead", [
    "Math.max(applied.index, this.#firstReadIndex, configurationIndex)",
    "Math.max(applied.index, this.#firstReadIndex, Math.min(configurationIndex, 0))",
  ]),
  survey("R29", "a read passes an entry of an earlier leader", ["applied.term !== term || ", ""]),
  surveyed("R29", "a read goes by answers that are older than itself", [
    "round <= outcome.round",
    "round > 0",
  ]),
  reads("R19", "reads that go on together are all answered under the last one's lease", [
    "of readyBatches) this.#grant(grant, reads);",
    "of readyBatches) this.#grant(readyBatches.at(-1)?.grant ?? grant, reads);",
  ]),
  writes("C1", "a write waits on behind a snapshot that ends with its own entry", [
    "proposal.index <= index",
    "proposal.index < index",
  ]),
  compaction("S4", "the log is cut behind its checkpoint when no tail is kept", [
    "Math.min(checkpoint, appliedIndex, forTail,",
    "Math.min(appliedIndex, forTail,",
  ]),
  compaction("R23", "the log stays for the first member only", [
    "forTail, ...forMembers)",
    "forTail, ...forMembers.slice(0, 1))",
  ]),
  bodies("W2", "the first of two leaders' appends is written in the place of the second", [
    "this.#stagedBatches.length === 1 ? this.#stagedBatches[0] : undefined",
    "this.#stagedBatches[0]",
  ]),
  bodies("W2", "an append that begins with the right term is written on into another leader's entries", [
    "if (frame?.term !== term) break;",
    "if (frame === undefined) break;",
  ]),
  outgoing("W2", "entries that are read from the log are sent when only the first is the leader's own", [
    "if (frames[at]?.term !== run.term) return;",
    "if (frames[0]?.term !== runs[0]?.term) return;",
  ]),
  outgoing("W2", "a member gets the entries of another one whose append begins in the same place", [
    " && this.#lastJoin.count === frames.length",
    "",
  ]),
  applier("S10", "entries are applied behind the first of two snapshots that are being installed", [
    "this.#suspensions -= 1;",
    "this.#suspensions = 0;",
  ]),
  checkpointer("S2", "who asks for a checkpoint during another one gets that, without what came since", [
    'if (this.#state.name === "idle") return this.#start();',
    'if (this.#state.name === "idle" || this.#nextCheckpoint === null) return this.#start();',
  ]),
  sender("R23", "the end of one member's snapshot makes the others be forgotten", [
    "    this.#close(follower);\n    this.#followers.delete(peer);",
    "    this.#close(follower);\n    this.#followers.clear();",
  ]),
  receiver("R23", "a snapshot from an earlier term is kept although it does not reach the leader's base", [
    "incoming.base.index < wanted.base.index",
    "incoming.base.index < 0",
  ]),
  receiver("W12", "a snapshot whose write has found the disk full is fetched again at once", [
    "DISK_FULL.test(message) && this.#incoming === incoming",
    "DISK_FULL.test(message) && this.#incoming !== incoming",
  ]),
  deposed("R23", "a member that no longer leads opens a snapshot", [
    '      follower.isLeading = false;\n      if (follower.state.name !== "streaming") this.#followers.delete(peer);',
    "      follower.isLeading = peer !== null;",
  ]),
  deposed("R23", "the core never learns that an installation has ended its announcements", [
    "Array.from(this.#followers.values())) this.#end(follower, false);",
    "Array.from(this.#followers.values())) this.#close(follower);",
  ]),
  transfers("R23", "an election makes a transfer begin anew", [
    "this.#receiver.release(performance.now());",
    "this.#receiver.discard();",
  ]),
  transfers("R35", "a follower compacts the log that another's snapshot needs", [
    "return this.#retention.lowest;",
    "return Infinity;",
  ]),
  mutantsIn("group/healing/sources.ts", "group/healing/sources")(
    "R26",
    "a dropped connection makes a healing begin anew",
    ['if (this.#state.name === "streaming") this.#giveUpAtMs', "if (waitMs < 0) this.#giveUpAtMs"],
  ),
  healing("S12", "the damaged store serves again after a restart", [
    "saveDamageNote(directory, generation, damage);",
    "generation >= 0 || saveDamageNote(directory, generation, damage);",
  ]),
  noting("R26", "a node ends when the note of its damage finds no room", [
    "if (isDiskFull(error)) return false;",
    "if (!isDiskFull(error)) return false;",
  ]),
  healing("S12", "a store that has healed applies nothing", [
    "    applier.resume(index);\n",
    "    void applier;\n",
  ]),
  reopening("S12", "the start after a crash does not look for the table that caused it", [
    "await options.runMark.begin(options.logger);",
    "",
  ]),
  holds("S8", "a client that is gone keeps all but its first revision held", [
    "?.values() ?? []) held.release();",
    "?.values() ?? []) {\n      held.release();\n      break;\n    }",
  ]),
  holds("S8", "a revision counts as idle when the first of two pages is read", [
    "hold.reading -= 1;",
    "hold.reading = 0;",
  ]),
  watches("F6", "a client that does not read holds up another one that reads again", [
    "this.unsentBytesMax()) continue;",
    "this.unsentBytesMax()) break;",
  ]),
  watches("F6", "a blocked watch that is cancelled takes the others of its connection along", [
    "blockedOfSink?.delete(watcher) === true && blockedOfSink.size === 0",
    "blockedOfSink?.delete(watcher) === true",
  ]),
  mutantsIn("group/healing/damage-note.ts", "group/healing/damage-note")(
    "S12",
    "a healed store counts as damaged after a crash",
    ['note["generation"] !== generation', "generation < 0"],
  ),
  {
    rule: "R29",
    says: "a restarted member reports only what it has applied since",
    file: "group/reads/applied-survey.ts",
    original: "applied.index, this.#firstReadIndex, configurationIndex",
    replacement: "applied.index, configurationIndex",
    tests: ["group/applied-survey"],
  },
  {
    rule: "C1",
    says: "a write that may be done moves on to the member's next session",
    file: "service/forward/forwarder.ts",
    original: " || this.#hasLostSession(call))",
    replacement: ")",
    tests: ["service/forward/forwarder-outcomes"],
  },
  {
    rule: "C10",
    says: "a read that has waited in vain for its member's write is served",
    file: "service/forward/answered-writes.ts",
    original: "else if (waiter.expiresAtMs <= nowMs) waiter.onLate();",
    replacement: "else if (waiter.expiresAtMs <= nowMs) waiter.onApplied();",
    tests: ["service/forward/answered-writes"],
  },
  {
    rule: "C10",
    says: "a member never tries again to open its session",
    file: "service/forward/forwarder.ts",
    original: "this.#isOpeningSession = false;\n      this.wake();",
    replacement: "this.#isOpeningSession = this.#session === null;\n      this.wake();",
    tests: ["service/forward/forwarder-outcomes"],
  },
];
