import { ByNumber } from "@raftkv/protocol";
import type { WriteCall } from "./call.js";

/** The session in which this node forwards its clients' writes, so that each takes effect only once (F3). */
export class OwnSession {
  readonly id: number;
  readonly #open = new ByNumber<WriteCall>();
  #next = 1;
  #answeredBelow = 1;

  constructor(id: number) {
    this.id = id;
  }

  /**
   * All writes with a lower sequence number are finished and will not be resent. This value is sent with later writes,
   * and once it is in the log, the state machine ignores delayed copies of the finished writes.
   */
  get answeredBelow(): number {
    return this.#answeredBelow;
  }

  add(call: WriteCall): void {
    call.session = this.id;
    call.number = this.#next;
    this.#next += 1;
    this.#open.set(call.number, call);
  }

  remove(call: WriteCall): void {
    if (call.session !== this.id) return;
    this.#open.delete(call.number);
    while (this.#answeredBelow < this.#next && this.#open.get(this.#answeredBelow) === undefined)
      this.#answeredBelow += 1;
  }
}
