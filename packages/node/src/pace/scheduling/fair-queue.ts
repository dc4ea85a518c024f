import { performance } from "@raftkv/protocol/timers";

/** A piece of work. Its cost is in bytes, and work of another kind counts as the bytes that take as long. */
export interface Job {
  readonly cost: number;
  begin(): void;
}

/** One client's waiting jobs, in order. Only its `FairQueue` changes it. */
export class Line {
  /** The virtual time at which the line's first job is due, and the one up to which the client has been served. */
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

/**
 * Begins the jobs of several clients so that each gets an equal share of the cost. This is start-time fair queueing
 * (Goyal, Vin and Cheng, 1996). A client that has been idle is due at once, but has saved nothing up.
 */
export class FairQueue {
  readonly #hasRoom: () => boolean;
  /** The lines that have jobs. The last is due first. */
  readonly #lines: Line[] = [];
  #virtualTime = 0;
  #isAdvancing = false;

  /** The owner must call `advance` when `hasRoom` becomes true. */
  constructor(hasRoom: () => boolean) {
    this.#hasRoom = hasRoom;
  }

  get waiting(): number {
    return this.#lines.reduce((jobs, line) => jobs + line.length, 0);
  }

  /** The time since which the job that is due has waited for other clients. */
  get dueSinceMs(): number {
    return this.#lines.at(-1)?.sinceMs ?? Infinity;
  }

  /** Is true if a new job may begin without joining the queue. Its cost must then be charged. */
  get isOpen(): boolean {
    return this.#lines.length === 0 && this.#hasRoom();
  }

  add(line: Line, job: Job): void {
    line.jobs.push(job);
    if (line.length === 1) this.#insert(line);
    this.advance();
  }

  /** Charges work that did not pass the queue, or that has cost more than its job said. */
  charge(line: Line, cost: number): void {
    const startAt = Math.max(line.servedTo, this.#virtualTime);
    if (this.#lines.length === 0) this.#virtualTime = startAt;
    line.servedTo = startAt + cost;
  }

  /** Begins jobs while there is room. */
  advance(): void {
    // A job can end within its `begin`, which calls this method again.
    if (this.#isAdvancing || this.#lines.length === 0) return;
    this.#isAdvancing = true;
    try {
      for (let line = this.#lines.at(-1); line !== undefined && this.#hasRoom(); line = this.#lines.at(-1)) {
        this.#virtualTime = Math.max(this.#virtualTime, line.dueAt);
        this.beginFirst(line);
      }
    } finally {
      this.#isAdvancing = false;
    }
  }

  /** Begins the line's first job, whether or not it is due. */
  beginFirst(line: Line): void {
    const job = line.jobs[line.head] as Job;
    this.#lines.splice(this.#lines.lastIndexOf(line), 1);
    line.head += 1;
    if (2 * line.head >= line.jobs.length) [line.jobs, line.head] = [line.jobs.slice(line.head), 0];
    this.charge(line, job.cost);
    if (line.length > 0) this.#insert(line);
    job.begin();
  }

  remove(line: Line): void {
    if (line.length > 0) this.#lines.splice(this.#lines.lastIndexOf(line), 1);
    [line.jobs, line.head] = [[], 0];
  }

  #insert(line: Line): void {
    line.dueAt = Math.max(line.servedTo, this.#virtualTime);
    line.sinceMs = performance.now();
    // A line that has just been served is usually due last, so the search begins there.
    const at = this.#lines.findIndex((other) => other.dueAt <= line.dueAt);
    this.#lines.splice(at < 0 ? this.#lines.length : at, 0, line);
  }
}
