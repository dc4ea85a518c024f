import { firstIndexWhere } from "../binary-search.js";
import { endOf, inCallOrder } from "../history.js";
import type { StringOperation } from "../history.js";
import { ANYTHING } from "../model.js";
import type { Identity, KeyModel, Model } from "../model.js";

/**
 * The key's value. A value is represented as a `Prefix` if some get returned a string that starts with that value.
 * Every other value is represented as `OTHER`.
 */
export type StringState = Prefix | typeof OTHER | typeof ANYTHING;

/**
 * A string that is a prefix of at least one get's result. The results of all gets are kept in a sorted list. The prefix
 * is the first `length` characters of the results at the indexes [from, to).
 */
interface Prefix {
  readonly from: number;
  readonly to: number;
  readonly length: number;
}

/** Represents every string that is not a prefix of an observed string. */
const OTHER: unique symbol = Symbol("other");

/**
 * Models strings with put, append, get and delete. A missing key reads as the empty string.
 *
 * A value matters only while appends can still turn it into an observed string, that is, one that some get returned. A
 * state is therefore just a range in the sorted list of observed strings. All other values collapse into one state.
 * ANYTHING is the unknown value at which a search from the middle of a history begins. `step` returns undefined for an
 * operation that is impossible in the state, or that is not worth trying (see `DeadEnds`).
 */
export const stringModel: Model<StringOperation, StringState> = {
  name: "string",
  kinds: ["get", "put", "append", "delete"],
  forKey(operations): KeyModel<StringOperation, StringState> {
    const observed = new ObservedStrings(operations);
    const deadEnds = new DeadEnds(operations);
    return {
      initial: observed.stateOf(""),
      anything: ANYTHING,
      step(state, operation) {
        const next = step(state, operation, observed);
        const becomesUnobserved = next === OTHER && state !== OTHER;
        return becomesUnobserved && deadEnds.has(operation) ? undefined : next;
      },
      identity,
      openClass: (operation) => openClass(operation, observed),
      leaves(operation) {
        if (operation.op === "append" || operation.op === "get") return ANYTHING;
        return identity(observed.stateOf(operation.op === "put" ? operation.value : ""));
      },
      finds(operation) {
        if (operation.op === "get") return identity(observed.stateOf(operation.value ?? ""));
        return operation.op === "append" ? ANYTHING : undefined;
      },
      isLook: (operation) => operation.op === "get" || (operation.op === "append" && operation.value === ""),
      describeState: (state) => observed.describe(state),
    };
  },
};

function step(
  state: StringState,
  operation: StringOperation,
  observed: ObservedStrings,
): StringState | undefined {
  switch (operation.op) {
    case "get": {
      if (operation.outcome !== "ok") return state;
      const stateRead = observed.stateOf(operation.value ?? "");
      if (state === ANYTHING) return stateRead;
      return identity(state) === identity(stateRead) ? state : undefined;
    }
    case "put":
      return observed.stateOf(operation.value);
    case "delete":
      return observed.stateOf("");
    case "append":
      if (operation.value === "" || state === OTHER || state === ANYTHING) return state;
      return observed.append(state, operation.value);
  }
}

function identity(state: StringState): Identity {
  if (state === ANYTHING) return ANYTHING;
  return state === OTHER ? null : `${state.from}:${state.length}`;
}

/** Names the effect of an operation with an unknown outcome. Null means that the search can leave it out. */
function openClass(operation: StringOperation, observed: ObservedStrings): string | null {
  switch (operation.op) {
    case "get":
      return null;
    case "delete":
      // A delete has the same effect as a put of the empty string.
      return "put ";
    case "put":
      return observed.stateOf(operation.value) === OTHER ? null : `put ${operation.value}`;
    case "append":
      return operation.value !== "" && observed.isPart(operation.value) ? `append ${operation.value}` : null;
  }
}

/** The distinct strings that one key's gets returned, in sorted order. */
class ObservedStrings {
  readonly #sorted: readonly string[];
  /** The strings that are not a prefix of another. */
  readonly #longest: readonly string[];
  readonly #prefixes = new Map<string, Prefix | typeof OTHER>();

  constructor(operations: readonly StringOperation[]) {
    const values = operations.flatMap((operation) =>
      operation.op === "get" && operation.outcome === "ok" ? [operation.value ?? ""] : [],
    );
    this.#sorted = [...new Set(["", ...values])].sort(byCodeUnits);
    this.#longest = this.#sorted.filter((value, at) => !(this.#sorted[at + 1] ?? "").startsWith(value));
  }

  /** Returns the state of a key that holds exactly `value`. */
  stateOf(value: string): Prefix | typeof OTHER {
    let prefix = this.#prefixes.get(value);
    if (prefix === undefined) {
      prefix = this.append({ from: 0, to: this.#sorted.length, length: 0 }, value);
      this.#prefixes.set(value, prefix);
    }
    return prefix;
  }

  /** Narrows a prefix's range to the observed strings that continue with `value`. */
  append({ from, to, length }: Prefix, value: string): Prefix | typeof OTHER {
    if (value === "") return { from, to, length };
    const end = length + value.length;
    const piece = (at: number): string => (this.#sorted[at] as string).slice(length, end);
    const first = firstIndexWhere(from, to, (at) => piece(at) >= value);
    const last = firstIndexWhere(first, to, (at) => piece(at) > value);
    return first < last ? { from: first, to: last, length: end } : OTHER;
  }

  /** Returns true if `value` occurs anywhere in an observed string. */
  isPart(value: string): boolean {
    return this.#longest.some((observed) => observed.includes(value));
  }

  describe(state: StringState): string {
    if (state === ANYTHING) return "anything";
    if (state === OTHER) return "a string that no answer begins with";
    return JSON.stringify((this.#sorted[state.from] as string).slice(0, state.length));
  }
}

/**
 * Identifies the appends that the search need not try if they would lead to the state `OTHER`. No get's result starts
 * with such a value, so no get can succeed until a put or delete resets the value. There are two cases:
 * - A completed append is a dead end if a get must follow it with no put or delete in between.
 * - An append with an unknown outcome is never needed, because the search may assume that it did not happen.
 */
class DeadEnds {
  /** The gets' call positions in order. `#firstReturns[i]` is the earliest return among the gets from `i` on. */
  readonly #getCalls: readonly number[];
  readonly #firstReturns: readonly number[];
  /** The call positions of puts and deletes in order. `#lastEnds[i]` is the latest return among those up to `i`. */
  readonly #resetCalls: readonly number[];
  readonly #lastEnds: readonly number[];
  readonly #verdicts = new Map<StringOperation, boolean>();

  constructor(operations: readonly StringOperation[]) {
    const byCall = inCallOrder(operations);
    const gets = byCall.filter(({ op, outcome }) => op === "get" && outcome === "ok");
    this.#getCalls = gets.map(({ call }) => call);
    this.#firstReturns = running(Math.min, gets.map(endOf).reverse()).reverse();
    const resets = byCall.filter(({ op }) => op === "put" || op === "delete");
    this.#resetCalls = resets.map(({ call }) => call);
    this.#lastEnds = running(Math.max, resets.map(endOf));
  }

  has(operation: StringOperation): boolean {
    if (operation.op !== "append") return false;
    if (operation.outcome !== "ok") return true;
    let isDeadEnd = this.#verdicts.get(operation);
    if (isDeadEnd === undefined) {
      isDeadEnd = this.#isFollowedByGet(operation);
      this.#verdicts.set(operation, isDeadEnd);
    }
    return isDeadEnd;
  }

  /** Returns true if some get certainly follows the append, and no put or delete can come in between. */
  #isFollowedByGet(append: StringOperation): boolean {
    const calls = this.#getCalls;
    const firstLaterGet = firstIndexWhere(0, calls.length, (at) => (calls[at] as number) > endOf(append));
    const getReturnedBy = this.#firstReturns[firstLaterGet];
    if (getReturnedBy === undefined) return false;
    const resets = this.#resetCalls;
    const lastResetBeforeGet =
      firstIndexWhere(0, resets.length, (at) => (resets[at] as number) > getReturnedBy) - 1;
    return lastResetBeforeGet < 0 || (this.#lastEnds[lastResetBeforeGet] as number) < append.call;
  }
}

/** Returns the running minimum or maximum of the values. */
function running(pick: (a: number, b: number) => number, values: readonly number[]): number[] {
  const picked: number[] = [];
  for (const value of values) picked.push(pick(picked.at(-1) ?? value, value));
  return picked;
}

/** Sorts in the order of the `<` operator, which the prefix search relies on. */
function byCodeUnits(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
