import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const inMachine = mutantsIn("state-machine.ts", "past");
const inAuthors = mutantsIn("history/authors.ts", "past");
const inUndo = mutantsIn("history/undo.ts", "past");
const inStamps = mutantsIn("history/stamps.ts", "past");
const inOrigins = mutantsIn("time/origins.ts", "past");
const inRights = mutantsIn("auth/rights.ts", "past");

/** Stamps, authors and undo. */
export const PAST_MUTANTS: readonly Mutant[] = [
  inMachine("S16", "the store takes the format of stamps before the log does", [
    "this.#state.hasStamps && !this.#store.isStamped",
    "!this.#store.isStamped",
  ]),
  inMachine("S16", "the first stamp does not change the store's format", [
    "          await this.#store.allowStamps();\n",
    "",
  ]),
  inMachine("F13", "an entry that changes no key adds its client", [
    "reader.client !== 0 && batch.revision > revision",
    "reader.client !== 0 && batch.revision >= revision",
  ]),
  inAuthors("F13", "a forgotten client's number is used again", [
    "    this.#byNumber.delete(oldest.number);\n",
    "    this.#byNumber.delete(oldest.number);\n    this.#lastNumber = oldest.number - 1;\n",
  ]),
  inAuthors("F13", "the first client is forgotten, although it still writes", [
    "knownClient.revision = revision;",
    "knownClient.revision += 0;",
  ]),
  inUndo("F14", "an undo reverses a later deletion", [
    "expectedRevision && !hasExpired",
    "expectedRevision && !hasExpired && currentVersion !== null",
  ]),
  inUndo("F14", "an undo reverts the floor's own revision", [
    "revision <= past.floor",
    "revision < past.floor",
  ]),
  inUndo("F14", "a key in the wanted state is a conflict", [
    "if (isDone)",
    "if (isDone && newest.modRevision === revision)",
  ]),
  mutantsIn("apply/decision.ts", "past")("F14", "a skipped key does not cancel the undo", [
    "isPartial || verdicts.every(",
    "isPartial || verdicts.some(",
  ]),
  mutantsIn("apply/decision.ts", "past")("F15", "an undo drops the due time", [
    "wanted.value, wanted.lease)",
    "wanted.value, 0)",
  ]),
  inUndo("F15", "a version that came due during downtime returns", [
    "logTimeMs + state.calendar.skippedMs",
    "logTimeMs",
  ]),
  inUndo("F15", "a version with a lease returns", [
    "isLeased(currentVersion) || isLeased(priorVersion)",
    "isLeased(currentVersion)",
  ]),
  inUndo("F15", "an undo deletes a key with a lease", [
    "isLeased(currentVersion) || isLeased(priorVersion)",
    "isLeased(priorVersion)",
  ]),
  inUndo("F15", "an undo deletes a stream's chunk", [
    "hasChunkShape(key) || state",
    "!hasChunkShape(key) && state",
  ]),
  inStamps("F16", "an entry without a time gets a stamp without one", [
    "Math.max(state.logTimeMs, stampMs)",
    "stampMs",
  ]),
  inOrigins("F16", "an origin dates only the changes after its entry", [
    "if (this.#eras.at(-1)?.originMs !== 0) this.#begin(revision);",
    "if (this.#eras.at(-1)?.originMs === 0) this.agree(this.#eras.at(-2)?.originMs ?? 0);\n    this.#begin(revision);",
  ]),
  inOrigins("F16", "the least similar origins merge", [
    "Math.min(...differencesMs)",
    "Math.max(...differencesMs)",
  ]),
  mutantsIn("state/machine-state.ts", "past")("F16", "a new term keeps the origin of the last one", [
    "this.setOrigin(0, revision);",
    "this.calendar.lapse(this.logTimeMs, revision);",
  ]),
  inStamps("A10", "every user sees every author", [
    "users.rightsOf(viewer.user)?.isRoot === true",
    "users.rightsOf(viewer.user) !== null",
  ]),
  inRights("A10", "an undo needs no read permission", [
    "return this.#toWriteKey(key) ?? this.toReadKey(key);",
    "return this.#toWriteKey(key);",
  ]),
  inRights("A10", "an undo needs no write permission", [
    "return this.#toWriteKey(key) ?? this.toReadKey(key);",
    "return this.toReadKey(key);",
  ]),
  mutantsIn("history/past-reads.ts", "past")("A10", "the check of an undo names unreadable keys", [
    "rights?.toReadKey(key) !== null",
    "rights === null",
  ]),
];
