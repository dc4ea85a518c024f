import { assert } from "chai";
import {
  checkLinearizability,
  checkRevisions,
  describeViolation,
  kvModel,
  registerModel,
} from "@raftkv/checker";
import type { KvOperation, LinearizabilityResult, Operation, RegisterOperation } from "@raftkv/checker";
import { Random, seed as firstSeed } from "@raftkv/kit";
import { generate, kvReference, registerReference } from "./support/generate.js";

const shape = { operations: 100_000, processes: 10, keys: 100, unknown: 0.05, fail: 0.02 };
/** The most search steps allowed per operation. It bounds work and not time, so it holds on any machine. */
const STEPS_EACH = 20;

function message(result: LinearizabilityResult): string {
  return result.verdict === "not linearizable" ? describeViolation(result.violation) : result.verdict;
}

describe("checkLinearizability on 100,000 operations over 100 keys, with 5 % unknown outcomes", () => {
  const seed = firstSeed();

  it(`accepts a register's history in few steps (seed ${seed}) @long`, () => {
    const history = generate(new Random(seed), shape, registerReference(5)) as RegisterOperation[];
    const result = checkLinearizability(history, registerModel);
    assert.isTrue(result.ok, `${message(result)}\nseed ${seed}`);
    assert.isBelow(result.steps, STEPS_EACH * history.length);
    assert.equal(result.operations, 100_000);
    assert.equal(result.keys, 100);
  });

  it(`accepts a store's history with revisions in few steps (seed ${seed}) @long`, () => {
    const history = generate(new Random(seed), shape, kvReference(null, true)) as KvOperation[];
    const result = checkLinearizability(history, kvModel);
    assert.isTrue(result.ok, `${message(result)}\nseed ${seed}`);
    assert.isBelow(result.steps, STEPS_EACH * history.length);
    assert.isTrue(checkRevisions(history).ok);
  });
});

type Get = KvOperation & { op: "get" };
type Put = KvOperation & { op: "put" };

/** An operation of a history, and a certainly wrong replacement for it. */
interface Injection {
  readonly victim: KvOperation;
  readonly wrong: KvOperation;
}

/** Builds an error around a random get that found a value. Returns null if that get is unsuitable. */
type Inject = (get: Get, history: readonly KvOperation[]) => Injection | null;

const returnTimeOf = (operation: Operation): number => operation.return ?? Number.POSITIVE_INFINITY;

function getsWithValue(history: readonly KvOperation[]): Get[] {
  return history.filter(
    (operation) => operation.op === "get" && operation.outcome === "ok" && operation.value !== null,
  ) as Get[];
}

/** Finds two puts of the get's key such that the first, the second and the get follow each other without overlap. */
function twoPutsBefore(get: Get, history: readonly KvOperation[]): { first: Put; second: Put } | null {
  const puts = history.filter(
    (operation) =>
      operation.op === "put" &&
      operation.key === get.key &&
      operation.outcome === "ok" &&
      returnTimeOf(operation) < get.call,
  ) as Put[];
  const [first] = puts;
  if (first === undefined) return null;
  const second = puts.find((put) => put.call > returnTimeOf(first));
  return second === undefined ? null : { first, second };
}

function itRefuses(name: string, inject: Inject): void {
  const begin = firstSeed();
  const small = { operations: 300, processes: 5, keys: 3, unknown: 0.05, fail: 0.02 };
  it(`refuses 40 histories with ${name} (seeds from ${begin})`, () => {
    const windowSizes: number[] = [];
    for (let seed = begin; windowSizes.length < 40; seed += 1) {
      assert.isBelow(seed, begin + 400, "too few histories had a place for the error");
      const random = new Random(seed);
      const history = generate(random, small, kvReference(null, true)) as KvOperation[];
      const injection = inject(random.pick(getsWithValue(history)), history);
      if (injection === null) continue;
      const wrong = history.map((operation) =>
        operation === injection.victim ? injection.wrong : operation,
      );
      const result = checkLinearizability(wrong, kvModel);
      if (result.verdict !== "not linearizable") throw new Error(`${result.verdict}: seed ${seed}`);
      assert.isTrue(result.violation.isMinimal, `seed ${seed}`);
      windowSizes.push(result.violation.window.length);
      assert.isTrue(checkLinearizability(history, kvModel).ok, `seed ${seed}`);
    }
    // Only the median size of the reported windows is bounded. A wrong version is refuted by counting puts, which can
    // take many responses (1 window in 1,000 has five).
    windowSizes.sort((a, b) => a - b);
    const median = windowSizes[40 / 2] as number;
    assert.isAtMost(median, 2, `half of the windows have two answers at most: ${windowSizes.join(", ")}`);
  });
}

describe("checkLinearizability on histories with one injected error", () => {
  itRefuses("a value that nobody wrote", (get) => ({
    victim: get,
    wrong: { ...get, value: "never written" },
  }));

  itRefuses("a stale value", (get, history) => {
    const puts = twoPutsBefore(get, history);
    if (puts === null) return null;
    const noRevisions = { modRevision: null, createRevision: null, version: null };
    return { victim: get, wrong: { ...get, value: puts.first.value, ...noRevisions } };
  });

  itRefuses("the revision of another put", (get, history) => {
    const puts = twoPutsBefore(get, history);
    if (puts === null) return null;
    const other = [puts.first, puts.second].find((put) => put.value !== get.value);
    return other === undefined ? null : { victim: get, wrong: { ...get, modRevision: other.revision } };
  });

  itRefuses("a version that counts one put more", (get, history) => {
    // The version is certainly wrong only if another get reports the right one.
    const isReadTwice = getsWithValue(history).some(
      (other) => other !== get && other.modRevision === get.modRevision,
    );
    return isReadTwice ? { victim: get, wrong: { ...get, version: (get.version ?? 0) + 1 } } : null;
  });

  itRefuses("an acknowledged put that used an old revision", (get, history) => {
    const puts = twoPutsBefore(get, history);
    if (puts === null) return null;
    return { victim: puts.second, wrong: { ...puts.second, revision: puts.first.revision } };
  });
});

describe("checkLinearizability with a limit on its search", () => {
  it("gives the verdict unknown and names the keys that are undecided", () => {
    const small = { ...shape, operations: 2_000, keys: 2 };
    const history = generate(new Random(1), small, registerReference(5)) as RegisterOperation[];
    const result = checkLinearizability(history, registerModel, { maxSteps: 100 });
    if (result.verdict !== "unknown") throw new Error(`verdict is ${result.verdict}`);
    assert.isFalse(result.ok);
    assert.sameMembers([...result.undecidedKeys], ["0", "1"]);
    assert.isTrue(checkLinearizability(history, registerModel).ok);
  });

  it("gives the verdict unknown when memory is limited", () => {
    const small = { ...shape, operations: 2_000, keys: 1 };
    const history = generate(new Random(1), small, registerReference(5)) as RegisterOperation[];
    assert.equal(checkLinearizability(history, registerModel, { maxConfigurations: 10 }).verdict, "unknown");
  });

  it("still reports a violation on one key when another key is undecided", () => {
    const long = generate(new Random(1), { ...shape, operations: 2_000, keys: 1 }, registerReference(5));
    const short: RegisterOperation[] = [
      { process: 99, op: "read", key: "wrong", value: 7, call: 1, return: 2, outcome: "ok" },
    ];
    const history = [...short, ...(long as RegisterOperation[])];
    assert.equal(checkLinearizability(history, registerModel, { maxSteps: 500 }).verdict, "not linearizable");
  });
});
