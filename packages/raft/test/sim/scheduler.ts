import { Heap } from "@raftkv/kit";

interface Scheduled {
  readonly atMs: number;
  readonly order: number;
  readonly run: () => void;
}

/** Keeps virtual time in whole microseconds. Events with the same time run in the order they were scheduled. */
export class Scheduler {
  readonly #events = new Heap<Scheduled>();
  #order = 0;
  #now = 0;

  get now(): number {
    return this.#now;
  }

  after(delayMicros: number, run: () => void): void {
    this.#order += 1;
    const atMicros = this.#now + Math.max(0, Math.round(delayMicros));
    this.#events.add({ atMs: atMicros / 1_000, order: this.#order, run });
  }

  /** Runs the next event. Returns false if there is none. */
  runNext(): boolean {
    const event = this.#events.take();
    if (event === undefined) return false;
    this.#now = Math.round(event.atMs * 1_000);
    event.run();
    return true;
  }
}
