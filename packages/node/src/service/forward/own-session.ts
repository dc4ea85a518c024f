import { ByNumber } from "@raftkv/protocol";
import type { WriteCall } from "./call.js";

/** The session in which this node has the writes of its clients carried out, so that each takes effect once (F3). */
export class OwnSession {
  readonly id: number;
  readonly #open = new ByNumber<WriteCall>();
  #next = 1;
  #answeredBelow = 1;

  constructor(id: number) {
    this.id = id;
  }

  /** No write with a lower number is sent again. Once the log says so, a late copy of one is not carried out. */
  get answeredBelow(): number {
    return this.#answeredBelow;
  }

  add(call: WriteCall): void {
    call.session = this.id;
    call.number = this.#next;
    this.#next += 1;
    this.#open.set(call.number, call);
  }

  /** The write has its answer, or was given up. */
  remove(call: WriteCall): void {
    if (call.session !== this.id) return;
    this.#open.delete(call.number);
    while (this.#answeredBelow < this.#next && this.#open.get(this.#answeredBelow) === undefined)
      this.#answeredBelow += 1;
  }
}
