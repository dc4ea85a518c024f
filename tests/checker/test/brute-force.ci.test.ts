import { assert } from "chai";
import { checkLinearizability, formatHistory, kvModel, registerModel, stringModel } from "@raftkv/checker";
import type { KvOperation, Operation, RegisterOperation, StringOperation } from "@raftkv/checker";
import { Random, seed as firstSeed } from "@raftkv/kit";
import { isLinearizableKv, isLinearizableRegister, isLinearizableString } from "./support/brute-force.js";
import { generate, kvReference, registerReference, stringReference } from "./support/generate.js";
import type { Reference, Shape } from "./support/generate.js";

const HISTORIES = Number(process.env["RAFTKV_HISTORIES"] ?? 1_000);
const FIRST_SEED = firstSeed();

/**
 * One kind of object. A history is generated from a correct object, and `distort` may then make it impossible.
 * The checker and the brute-force search must agree on whether it has.
 */
interface Kind {
  readonly distort: (random: Random, history: Operation[]) => Operation[];
  readonly bruteForceAccepts: (history: readonly Operation[]) => boolean;
  readonly checkerVerdict: (history: readonly Operation[]) => string;
}

const REGISTER: Kind = {
  distort: (random, history) => (random.chance(0.7) ? changeOneAnswer(random, history) : history),
  bruteForceAccepts: (history) => isLinearizableRegister(history as RegisterOperation[]),
  checkerVerdict: (history) => checkLinearizability(history as RegisterOperation[], registerModel).verdict,
};

const KV: Kind = {
  distort: (random, history) => {
    const thinned = random.chance(0.7) ? dropSomeRevisions(random, history) : history;
    return random.chance(0.7) ? changeOneAnswer(random, thinned) : thinned;
  },
  bruteForceAccepts: (history) => isLinearizableKv(history as KvOperation[]),
  checkerVerdict: (history) => checkLinearizability(history as KvOperation[], kvModel).verdict,
};

const STRING: Kind = {
  distort: (random, history) => (random.chance(0.6) ? changeOneString(random, history) : history),
  bruteForceAccepts: (history) => isLinearizableString(history as StringOperation[]),
  checkerVerdict: (history) => checkLinearizability(history as StringOperation[], stringModel).verdict,
};

describe("checkLinearizability, compared with a brute-force search of every order", () => {
  // A reference is a correct object. Its first argument is the number of different values, or null if none repeats.
  itAgrees("register, few values", REGISTER, () => registerReference(3));
  itAgrees("register, every value once", REGISTER, () => registerReference(null));
  itAgrees("kv without revisions", KV, () => kvReference(3, false));
  itAgrees("kv with revisions and versions", KV, () => kvReference(3, true));
  itAgrees("strings with appends", STRING, () => stringReference(null, false));
  itAgrees("strings with puts and appends, few values", STRING, () => stringReference(5, true));
});

function itAgrees(name: string, kind: Kind, newReference: () => (key: string) => Reference): void {
  it(`agrees on ${HISTORIES} random histories: ${name} (seeds from ${FIRST_SEED})`, () => {
    const counts = { good: 0, bad: 0 };
    for (let seed = FIRST_SEED; seed < FIRST_SEED + HISTORIES; seed += 1) {
      const random = new Random(seed);
      const correct = generate(random, drawSmallShape(random), newReference());
      const history = kind.distort(random, correct);
      const isGood = kind.bruteForceAccepts(history);
      const message = `${formatHistory(history)}seed ${seed}`;
      assert.equal(kind.checkerVerdict(history), isGood ? "linearizable" : "not linearizable", message);
      counts[isGood ? "good" : "bad"] += 1;
    }
    assert.isAbove(counts.good, HISTORIES / 10, "too few good histories");
    assert.isAbove(counts.bad, HISTORIES / 10, "too few bad histories");
  });
}

/** At most seven operations keep the search of every order short. */
function drawSmallShape(random: Random): Shape {
  return {
    operations: 2 + random.below(6),
    processes: 2 + random.below(3),
    keys: 1,
    unknown: random.pick([0, 0.2, 0.5]),
    fail: 0.1,
  };
}

/** Replaces one get's result with a string that is similar to some get's result. */
function changeOneString(random: Random, history: Operation[]): Operation[] {
  const gets = history.filter((operation) => operation.op === "get" && operation.outcome === "ok");
  if (gets.length === 0) return history;
  const victim = random.pick(gets);
  const source = random.pick(gets);
  const value = (source.op === "get" ? source.value : null) ?? "";
  const similar = random.pick([value, value.slice(1), value.slice(0, -1), `${value}a`, null]);
  return history.map((operation) =>
    operation === victim && operation.op === "get" ? { ...operation, value: similar } : operation,
  );
}

/** The change mostly, but not always, makes the history impossible. */
function changeOneAnswer(random: Random, history: Operation[]): Operation[] {
  const answered = history.filter((operation) => operation.outcome === "ok");
  if (answered.length === 0) return history;
  const victim = random.pick(answered);
  return history.map((operation) => (operation === victim ? changeAnswer(random, operation) : operation));
}

function changeAnswer(random: Random, operation: Operation): Operation {
  const otherValue = random.below(3);
  const nudge = (reported: number | null): number | null =>
    reported === null ? null : Math.max(1, reported + random.below(5) - 2);
  switch (operation.op) {
    case "read":
      return { ...operation, value: otherValue };
    case "cas":
      return { ...operation, swapped: operation.swapped !== true };
    case "get":
      if (operation.modRevision === null || random.chance(0.4))
        return { ...operation, value: String(otherValue) };
      if (random.chance(0.5)) return { ...operation, modRevision: nudge(operation.modRevision) };
      if (random.chance(0.5)) return { ...operation, createRevision: nudge(operation.createRevision) };
      return { ...operation, version: nudge(operation.version) };
    case "put":
      return { ...operation, revision: nudge(operation.revision) };
    case "delete":
      return random.chance(0.5)
        ? { ...operation, revision: nudge(operation.revision) }
        : { ...operation, deleted: operation.deleted !== true };
    default:
      return operation;
  }
}

/** Drops some of the reported revisions and versions, so that responses with and without them mix in one history. */
function dropSomeRevisions(random: Random, history: readonly Operation[]): Operation[] {
  return history.map((operation) => {
    if (operation.op === "get")
      return {
        ...operation,
        modRevision: random.chance(0.5) ? operation.modRevision : null,
        createRevision: random.chance(0.5) ? operation.createRevision : null,
        version: random.chance(0.3) ? operation.version : null,
      };
    if (operation.op === "put") return random.chance(0.5) ? operation : { ...operation, revision: null };
    if (operation.op === "delete")
      return random.chance(0.5) ? operation : { ...operation, deleted: null, revision: null };
    return operation;
  });
}
