// Searches for a linearization of one key's operations: an order that respects real time and explains every response.
// - To "place" an operation is to append it to the order that is being built.
// - A "completed" operation has a response, and must be placed. An "open" one has an unknown outcome, and may be placed
//   at any point after its call, or never.
// - The model (model.ts) applies an operation to a state with `step`. For pruning, it also names the value that an
//   operation `leaves` behind, and the value that it `finds`, which the key must hold to explain the response.
import { Configurations } from "./configurations.js";
import { endOf } from "./history.js";
import type { Operation } from "./history.js";
import { ANYTHING } from "./model.js";
import type { Identity, KeyModel } from "./model.js";
import { OrderList } from "./order-list.js";

export interface SearchLimit {
  /** The maximum number of steps. A step tries one operation on one state of the model. */
  readonly steps: number;
  /** The maximum number of cached search states (see `Configurations`), at a few hundred bytes each. */
  readonly configurations: number;
}

export interface SearchOptions<State> {
  readonly limit: SearchLimit;
  readonly initial: State;
  /**
   * The maximum number of open (unknown-outcome) operations that the search may place in a row. One is usually enough,
   * and a limit avoids a combinatorial explosion. If the limit may have hidden a valid order, the verdict is "unknown".
   */
  readonly openRunMax: number;
}

export type SearchVerdict = "linearizable" | "not linearizable" | "unknown";

export interface SearchResult<O> {
  readonly verdict: SearchVerdict;
  readonly steps: number;
  /** A valid order, or the longest valid partial order found. It includes the open operations that it uses. */
  readonly order: readonly O[];
}

/** Open operations with the same effect are interchangeable, and form a class. */
interface OpenOperation<O> {
  readonly operation: O;
  readonly classId: number;
  /** The number of earlier operations in the same class. */
  readonly rank: number;
  /** The value that the operation writes. */
  readonly written: Identity;
}

/** Stands for "no state", since null is a valid state in some models. */
const NONE = Symbol("none");

/** A backtracking point. It holds the operation placed last, and the fields of `Search` as they were before it. */
interface Frame<O, State> {
  readonly operation: O;
  /** The operation's index in `#completed`, or null if it is open. */
  readonly completedIndex: number | null;
  readonly state: State;
  readonly placedPerClass: Uint32Array;
  readonly highestPlaced: number;
  readonly beforeOpen: State | typeof NONE;
  readonly openRun: number;
  /** The position of the next alternative to try, or null if none needs to be tried. */
  readonly next: Cursor | null;
}

/** The next candidate to try: completed operations from list node `node`, then open ones from index `open`. */
interface Cursor {
  readonly node: number;
  readonly open: number;
}

/**
 * This is Wing & Gong's depth-first search with Lowe's cache of configurations, plus two optimizations:
 *
 * - A read-only operation that can come next is placed immediately, and no other position is tried. Moving such an
 *   operation earlier never invalidates an order.
 * - An open operation may be left out. It is therefore tried last, and only if the next operation needs its effect.
 *   Of each class, only the oldest unused one is tried.
 */
export class Search<O extends Operation, State> {
  readonly #model: KeyModel<O, State>;
  readonly #limit: SearchLimit;
  readonly #openRunMax: number;
  readonly #completed: readonly O[];
  readonly #isReadOnly: Uint8Array;
  /**
   * The calls and returns of the unplaced completed operations, in history order. A call's node is the operation's
   * index in `#completed`. The calls before the first return are the operations that can come next.
   */
  readonly #unplaced: OrderList;
  readonly #configurations: Configurations;

  readonly #open: readonly OpenOperation<O>[];
  /** The values that open operations need the object to hold, such as the expected value of a compare-and-set. */
  readonly #openNeeds: ReadonlySet<Identity>;

  // The current branch. Each placement pushes a frame and updates these fields, and `#backtrack` undoes that.
  readonly #frames: Frame<O, State>[] = [];
  #state: State;
  /** How many open operations of each class are placed. Frames share the array, so it is copied before a change. */
  #placedPerClass: Uint32Array;
  /** The largest index of a placed completed operation, or -1. */
  #highestPlaced = -1;
  /** The number of placed completed operations. */
  #placedCount = 0;
  /** If the last placed operation is open, the state before it. Otherwise NONE. */
  #beforeOpen: State | typeof NONE = NONE;
  /** The number of open operations just placed in a row. */
  #openRun = 0;

  // The record of the whole search, which backtracking does not undo.
  readonly #stateIds = new Map<Identity, number>();
  /** True once `openRunMax` has pruned a branch, after which a failed search proves nothing. */
  #hasHitOpenRunMax = false;
  #steps = 0;
  /** The most completed operations that any abandoned branch had placed, and that branch's order. */
  #bestCount = -1;
  #bestOrder: O[] = [];

  /** `operations` are one key's non-failed operations in call order. */
  constructor(model: KeyModel<O, State>, operations: readonly O[], options: SearchOptions<State>) {
    this.#model = model;
    this.#limit = options.limit;
    this.#openRunMax = options.openRunMax;
    this.#completed = operations.filter((operation) => operation.outcome === "ok");
    this.#isReadOnly = Uint8Array.from(this.#completed, (operation) => Number(model.isLook(operation)));
    this.#unplaced = new OrderList(this.#completed);
    this.#configurations = new Configurations(this.#completed.length);
    const { open, classCount } = classifyOpen(model, operations);
    this.#open = open;
    const openNeeds = open.map(({ operation }) => model.finds(operation));
    this.#openNeeds = new Set(openNeeds.filter((neededValue) => neededValue !== undefined));
    this.#state = options.initial;
    this.#placedPerClass = new Uint32Array(classCount);
  }

  run(): SearchResult<O> {
    // The cursor is where to go on in the current state. It is null if nothing is left to try there.
    let cursor = this.#enterState();
    while (this.#placedCount < this.#completed.length) {
      if (this.#steps > this.#limit.steps || this.#configurations.size > this.#limit.configurations)
        return this.#result("unknown");
      if (cursor !== null && this.#placeFrom(cursor)) cursor = this.#enterState();
      else if (this.#frames.length > 0) cursor = this.#backtrack();
      else return this.#result(this.#hasHitOpenRunMax ? "unknown" : "not linearizable");
    }
    return this.#result("linearizable");
  }

  /** Places all read-only operations that fit. Returns the next candidate, or null if the search was here before. */
  #enterState(): Cursor | null {
    let hasPlaced = true;
    while (hasPlaced) hasPlaced = this.#placeReadOnly();
    const first = this.#unplaced.first();
    const isAllPlaced = first < 0;
    if (isAllPlaced) return null;
    const isNew = this.#configurations.enter(
      first,
      this.#highestPlaced,
      this.#stateId(this.#state),
      this.#placedPerClass,
    );
    return isNew ? { node: first, open: 0 } : null;
  }

  /** Returns false for a return, and for the -1 that ends the list. */
  #isCall(node: number): boolean {
    return node >= 0 && this.#unplaced.isCall(node);
  }

  /** Places one read-only operation that can come next and keeps the state. Returns false if there is none. */
  #placeReadOnly(): boolean {
    for (let node = this.#unplaced.first(); this.#isCall(node); node = this.#unplaced.after(node)) {
      if (this.#isReadOnly[node] === 0) continue;
      const next = this.#tryStep(this.#completed[node] as O);
      if (next === undefined || !this.#isSame(next, this.#state)) continue;
      this.#placeCompleted(node, this.#state, null);
      return true;
    }
    return false;
  }

  /** Places the first candidate from `cursor` on that can come next. Returns false if there is none. */
  #placeFrom(cursor: Cursor): boolean {
    let node = cursor.node;
    for (; this.#isCall(node); node = this.#unplaced.after(node)) {
      const next = this.#tryStep(this.#completed[node] as O);
      if (next === undefined) continue;
      this.#placeCompleted(node, next, { node: this.#unplaced.after(node), open: 0 });
      return true;
    }
    return this.#placeOpenFrom(cursor.open, node);
  }

  /** Like `#placeFrom`, for the open operations from index `from`. */
  #placeOpenFrom(from: number, firstReturnNode: number): boolean {
    // An operation that was called after an unplaced one had returned cannot come next.
    const deadline = endOf(this.#completed[this.#unplaced.operationOf(firstReturnNode)] as O);
    const usefulValues = this.#usefulValues();
    for (let index = from; index < this.#open.length; index += 1) {
      const candidate = this.#open[index] as OpenOperation<O>;
      const { operation, classId, rank, written } = candidate;
      if (operation.call > deadline) break;
      const isNextOfItsClass = this.#placedPerClass[classId] === rank;
      if (!isNextOfItsClass) continue;
      if (usefulValues !== null && !usefulValues.has(written)) continue;
      const next = this.#tryStep(operation);
      if (next === undefined || this.#isSame(next, this.#state)) continue;
      if (this.#openRun === this.#openRunMax) {
        this.#hasHitOpenRunMax = true;
        return false;
      }
      this.#placeOpen(candidate, next, { node: firstReturnNode, open: index + 1 });
      return true;
    }
    return false;
  }

  /** Returns the values that the next candidates need the object to hold, or null if any value may help. */
  #usefulValues(): ReadonlySet<Identity> | null {
    if (this.#openNeeds.has(ANYTHING)) return null;
    const useful = new Set(this.#openNeeds);
    for (let node = this.#unplaced.first(); this.#isCall(node); node = this.#unplaced.after(node)) {
      const neededValue = this.#model.finds(this.#completed[node] as O);
      if (neededValue === ANYTHING) return null;
      if (neededValue !== undefined) useful.add(neededValue);
    }
    return useful;
  }

  /**
   * Returns the state after `operation`, or undefined if its response is impossible. If an open operation was just
   * placed, the step is also tried without it. The same result means that the open operation was unnecessary, so the
   * branch is pruned by returning undefined.
   */
  #tryStep(operation: O): State | undefined {
    this.#steps += 1;
    const next = this.#model.step(this.#state, operation);
    if (next === undefined || this.#beforeOpen === NONE) return next;
    const nextWithoutOpen = this.#model.step(this.#beforeOpen, operation);
    return nextWithoutOpen !== undefined && this.#isSame(nextWithoutOpen, next) ? undefined : next;
  }

  #placeCompleted(index: number, next: State, cursor: Cursor | null): void {
    this.#push(this.#completed[index] as O, index, cursor);
    this.#unplaced.take(index);
    this.#configurations.place(index);
    this.#placedCount += 1;
    this.#highestPlaced = Math.max(this.#highestPlaced, index);
    this.#beforeOpen = NONE;
    this.#openRun = 0;
    this.#state = next;
  }

  #placeOpen({ operation, classId }: OpenOperation<O>, next: State, cursor: Cursor): void {
    this.#push(operation, null, cursor);
    this.#placedPerClass = this.#placedPerClass.slice();
    this.#placedPerClass[classId] = (this.#placedPerClass[classId] as number) + 1;
    this.#beforeOpen = this.#state;
    this.#openRun += 1;
    this.#state = next;
  }

  #push(operation: O, completedIndex: number | null, next: Cursor | null): void {
    this.#frames.push({
      operation,
      completedIndex,
      state: this.#state,
      placedPerClass: this.#placedPerClass,
      highestPlaced: this.#highestPlaced,
      beforeOpen: this.#beforeOpen,
      openRun: this.#openRun,
      next,
    });
  }

  /** Undoes the last placement. Returns the next alternative, or null if the search must backtrack further. */
  #backtrack(): Cursor | null {
    if (this.#placedCount > this.#bestCount) {
      this.#bestCount = this.#placedCount;
      this.#bestOrder = this.#order();
    }
    const frame = this.#frames.pop() as Frame<O, State>;
    if (frame.completedIndex !== null) {
      this.#unplaced.putBack(frame.completedIndex);
      this.#configurations.displace(frame.completedIndex);
      this.#placedCount -= 1;
    }
    this.#state = frame.state;
    this.#placedPerClass = frame.placedPerClass;
    this.#highestPlaced = frame.highestPlaced;
    this.#beforeOpen = frame.beforeOpen;
    this.#openRun = frame.openRun;
    return frame.next;
  }

  #isSame(a: State, b: State): boolean {
    return a === b || this.#model.identity(a) === this.#model.identity(b);
  }

  #stateId(state: State): number {
    const identity = this.#model.identity(state);
    let id = this.#stateIds.get(identity);
    if (id === undefined) {
      id = this.#stateIds.size;
      this.#stateIds.set(identity, id);
    }
    return id;
  }

  #order(): O[] {
    return this.#frames.map(({ operation }) => operation);
  }

  #result(verdict: SearchVerdict): SearchResult<O> {
    const order =
      verdict === "linearizable" || this.#placedCount > this.#bestCount ? this.#order() : this.#bestOrder;
    return { verdict, steps: this.#steps, order };
  }
}

/** Returns the open operations that may explain a response, in call order. Their classes are numbered from 0. */
function classifyOpen<O extends Operation, State>(
  model: KeyModel<O, State>,
  operations: readonly O[],
): { open: OpenOperation<O>[]; classCount: number } {
  const classes = new Map<string, { id: number; size: number }>();
  const open: OpenOperation<O>[] = [];
  for (const operation of operations) {
    if (operation.outcome !== "unknown") continue;
    const name = model.openClass(operation);
    if (name === null) continue;
    const itsClass = classes.get(name) ?? { id: classes.size, size: 0 };
    classes.set(name, itsClass);
    open.push({ operation, classId: itsClass.id, rank: itsClass.size, written: model.leaves(operation) });
    itsClass.size += 1;
  }
  return { open, classCount: classes.size };
}
