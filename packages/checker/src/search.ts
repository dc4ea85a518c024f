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

/** A backtracking point, which holds the operation placed last and the search state before it. */
interface Frame<State> {
  /** The index of a completed operation, or `-1 - index` for an open one. */
  readonly placed: number;
  readonly state: State;
  /** `used` and `last` are the saved `#placedPerClass` and `#highestPlaced` of `Search`. */
  readonly used: Uint32Array;
  readonly last: number;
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

const NONE = Symbol("none");

/**
 * Searches for a linearization of one key's operations, by placing one operation after another and backtracking. This
 * is Wing & Gong's depth-first search with Lowe's cache of configurations, plus two optimizations:
 *
 * - A read-only operation that can come next is placed immediately, and no other position is tried. Moving such an
 *   operation earlier never invalidates an order.
 * - An open operation, whose outcome is unknown, may be left out. It is therefore tried last, and only if the next
 *   operation needs its effect. Open operations with the same effect are interchangeable and form a class, so only the
 *   oldest unused one of each class is tried.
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

  readonly #open: readonly O[];
  /** For each open operation, its class and the number of earlier operations in that class. */
  readonly #classOf: Int32Array;
  readonly #rankOf: Int32Array;
  /**
   * `#openWrites[i]` is the value that open operation `i` writes. `#openNeeds` has the values that open operations need
   * the object to hold, such as the expected value of a compare-and-set.
   */
  readonly #openWrites: readonly Identity[];
  readonly #openNeeds: ReadonlySet<Identity>;

  readonly #frames: Frame<State>[] = [];
  readonly #stateIds = new Map<Identity, number>();
  #state: State;
  /** How many open operations of each class are placed. Frames share the array, so it is copied before a change. */
  #placedPerClass: Uint32Array;
  /** The largest index of a placed completed operation, or -1. */
  #highestPlaced = -1;
  #placedCount = 0;
  /** If the last placed operation is open, the state before it. Otherwise NONE. */
  #beforeOpen: State | typeof NONE = NONE;
  /** The number of open operations just placed in a row. */
  #openRun = 0;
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
    const classes = new Map<string, number>();
    const classSizes: number[] = [];
    const open: O[] = [];
    const classOf: number[] = [];
    const rankOf: number[] = [];
    for (const operation of operations) {
      if (operation.outcome !== "unknown") continue;
      const name = model.openClass(operation);
      if (name === null) continue;
      const id = classes.get(name) ?? classes.size;
      classes.set(name, id);
      open.push(operation);
      classOf.push(id);
      rankOf.push(classSizes[id] ?? 0);
      classSizes[id] = (classSizes[id] ?? 0) + 1;
    }
    this.#open = open;
    this.#classOf = Int32Array.from(classOf);
    this.#rankOf = Int32Array.from(rankOf);
    this.#openWrites = open.map((operation) => model.leaves(operation));
    const openNeeds = open.map((operation) => model.finds(operation));
    this.#openNeeds = new Set(openNeeds.filter((neededValue) => neededValue !== undefined));
    this.#state = options.initial;
    this.#placedPerClass = new Uint32Array(classes.size);
  }

  run(): SearchResult<O> {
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
    while (this.#placeReadOnly());
    const first = this.#unplaced.first();
    if (first < 0) return null;
    const isNew = this.#configurations.enter(
      first,
      this.#highestPlaced,
      this.#stateId(this.#state),
      this.#placedPerClass,
    );
    return isNew ? { node: first, open: 0 } : null;
  }

  #placeReadOnly(): boolean {
    for (
      let node = this.#unplaced.first();
      node >= 0 && this.#unplaced.isCall(node);
      node = this.#unplaced.after(node)
    ) {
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
    for (; node >= 0 && this.#unplaced.isCall(node); node = this.#unplaced.after(node)) {
      const next = this.#tryStep(this.#completed[node] as O);
      if (next === undefined) continue;
      this.#placeCompleted(node, next, { node: this.#unplaced.after(node), open: 0 });
      return true;
    }
    return this.#placeOpenFrom(cursor.open, node);
  }

  /** Like `#placeFrom`, for the open operations from index `from`. `node` is the earliest unplaced return. */
  #placeOpenFrom(from: number, node: number): boolean {
    const deadline = endOf(this.#completed[this.#unplaced.operationOf(node)] as O);
    const usefulValues = this.#usefulValues();
    for (let index = from; index < this.#open.length; index += 1) {
      const operation = this.#open[index] as O;
      if (operation.call > deadline) break;
      if (this.#placedPerClass[this.#classOf[index] as number] !== this.#rankOf[index]) continue;
      if (usefulValues !== null && !usefulValues.has(this.#openWrites[index] as Identity)) continue;
      const next = this.#tryStep(operation);
      if (next === undefined || this.#isSame(next, this.#state)) continue;
      if (this.#openRun === this.#openRunMax) {
        this.#hasHitOpenRunMax = true;
        return false;
      }
      this.#placeOpen(index, next, { node, open: index + 1 });
      return true;
    }
    return false;
  }

  /** Returns the values that the next candidates need the object to hold, or null if any value may help. */
  #usefulValues(): ReadonlySet<Identity> | null {
    if (this.#openNeeds.has(ANYTHING)) return null;
    const useful = new Set(this.#openNeeds);
    for (
      let node = this.#unplaced.first();
      node >= 0 && this.#unplaced.isCall(node);
      node = this.#unplaced.after(node)
    ) {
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

  #placeCompleted(operation: number, next: State, cursor: Cursor | null): void {
    this.#push(operation, cursor);
    this.#unplaced.take(operation);
    this.#configurations.place(operation);
    this.#placedCount += 1;
    this.#highestPlaced = Math.max(this.#highestPlaced, operation);
    this.#beforeOpen = NONE;
    this.#openRun = 0;
    this.#state = next;
  }

  #placeOpen(index: number, next: State, cursor: Cursor): void {
    this.#push(-1 - index, cursor);
    const classId = this.#classOf[index] as number;
    this.#placedPerClass = this.#placedPerClass.slice();
    this.#placedPerClass[classId] = (this.#placedPerClass[classId] as number) + 1;
    this.#beforeOpen = this.#state;
    this.#openRun += 1;
    this.#state = next;
  }

  #push(placed: number, next: Cursor | null): void {
    this.#frames.push({
      placed,
      state: this.#state,
      used: this.#placedPerClass,
      last: this.#highestPlaced,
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
    const frame = this.#frames.pop() as Frame<State>;
    if (frame.placed >= 0) {
      this.#unplaced.putBack(frame.placed);
      this.#configurations.displace(frame.placed);
      this.#placedCount -= 1;
    }
    this.#state = frame.state;
    this.#placedPerClass = frame.used;
    this.#highestPlaced = frame.last;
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
    return this.#frames.map(
      ({ placed }) => (placed >= 0 ? this.#completed[placed] : this.#open[-1 - placed]) as O,
    );
  }

  #result(verdict: SearchVerdict): SearchResult<O> {
    const order =
      verdict === "linearizable" || this.#placedCount > this.#bestCount ? this.#order() : this.#bestOrder;
    return { verdict, steps: this.#steps, order };
  }
}
