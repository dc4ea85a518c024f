import { performance } from "@raftkv/base/timers";
import { invariant } from "raft-ts";

/** A piece of work. Its cost is in bytes, and work of another kind counts as the bytes that take as long. */
export interface Job {
  readonly cost: number;
  begin(): void;
}

/** One client's queue of jobs. Only its `FairQueue` changes it. */
export class Flow {
  /** The virtual time at which the flow's first job is due, and the one up to which the client has been served. */
  dueAt = 0;
  servedTo = 0;
  /** The real time since which the first job has been first. */
  sinceMs = 0;
  /** The jobs before `head` have begun, and are removed once they make up half. */
  jobs: Job[] = [];
  head = 0;

  get length(): number {
    return this.jobs.length - this.head;
  }
}

/** The owner of a queue must call `advance` when `hasCapacity` becomes true. */
interface Gate {
  /** This is a query, and changes nothing. */
  hasCapacity(): boolean;
  /** These are called around each attempt to begin the waiting jobs. */
  before?(): void;
  after?(): void;
}

/**
 * Begins the jobs of several clients so that each gets an equal share of the cost. This is start-time fair queueing
 * (Goyal, Vin and Cheng, 1996). A client that has been idle is due at once, but has saved nothing up.
 */
export class FairQueue {
  readonly #gate: Gate;
  /** Exactly the flows that have jobs, each once. The last is due first. */
  readonly #flows: Flow[] = [];
  #virtualTime = 0;
  #isAdvancing = false;

  constructor(gate: Gate) {
    this.#gate = gate;
  }

  get isEmpty(): boolean {
    return this.#flows.length === 0;
  }

  get waiting(): number {
    return this.#flows.reduce((jobs, flow) => jobs + flow.length, 0);
  }

  /** The time since which the job that is due has waited for other clients. */
  get dueSinceMs(): number {
    return this.#flows.at(-1)?.sinceMs ?? Infinity;
  }

  /** Is true if a new job may begin without joining the queue. Its cost must then be charged. */
  get isOpen(): boolean {
    return this.isEmpty && this.#gate.hasCapacity();
  }

  add(flow: Flow, job: Job): void {
    flow.jobs.push(job);
    if (flow.length === 1) this.#insert(flow);
    this.advance();
  }

  /** Charges work that did not pass the queue, or that has cost more than its job said. */
  charge(flow: Flow, cost: number): void {
    const startAt = Math.max(flow.servedTo, this.#virtualTime);
    if (this.#flows.length === 0) this.#virtualTime = startAt;
    flow.servedTo = startAt + cost;
  }

  /** Begins jobs while there is capacity. */
  advance(): void {
    // A job can end within its `begin`, which calls this method again.
    if (this.#isAdvancing || this.#flows.length === 0) return;
    this.#isAdvancing = true;
    try {
      this.#gate.before?.();
      for (
        let flow = this.#flows.at(-1);
        flow !== undefined && this.#gate.hasCapacity();
        flow = this.#flows.at(-1)
      ) {
        this.#virtualTime = Math.max(this.#virtualTime, flow.dueAt);
        this.beginFirst(flow);
      }
      this.#gate.after?.();
    } finally {
      this.#isAdvancing = false;
    }
  }

  /** Begins the flow's first job, whether or not it is due. */
  beginFirst(flow: Flow): void {
    const job = flow.jobs[flow.head];
    const at = this.#flows.lastIndexOf(flow);
    invariant(job !== undefined && at >= 0, "a flow is listed exactly while it has jobs");
    this.#flows.splice(at, 1);
    flow.head += 1;
    if (2 * flow.head >= flow.jobs.length) [flow.jobs, flow.head] = [flow.jobs.slice(flow.head), 0];
    this.charge(flow, job.cost);
    if (flow.length > 0) this.#insert(flow);
    job.begin();
  }

  remove(flow: Flow): void {
    if (flow.length > 0) this.#flows.splice(this.#flows.lastIndexOf(flow), 1);
    [flow.jobs, flow.head] = [[], 0];
  }

  #insert(flow: Flow): void {
    flow.dueAt = Math.max(flow.servedTo, this.#virtualTime);
    flow.sinceMs = performance.now();
    // A flow that has just been served is usually due last, so the search begins there.
    const at = this.#flows.findIndex((other) => other.dueAt <= flow.dueAt);
    this.#flows.splice(at < 0 ? this.#flows.length : at, 0, flow);
  }
}
