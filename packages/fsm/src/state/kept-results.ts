import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import type { CommandResult } from "../command/result.js";
import { readResult, resultBytes, writeResult } from "../command/result-codec.js";

/** The result of a plain put, by far the most common, is stored as just its revision. */
type StoredResult = number | CommandResult;

const SLOTS_MIN = 8;
/** A ring of at most this many slots is never shrunk, so a session that becomes busy again need not regrow it. */
const SLOTS_KEPT = 64;

/**
 * One session's unacknowledged results, indexed by sequence number. The numbers arrive nearly in order and the lowest
 * are discarded first, which suits a ring buffer. Storing a put's result needs no hashing or allocation.
 */
export class KeptResults {
  /** The length is a power of two. Sequence number `n` is at index `n % length`. */
  #slots: (StoredResult | undefined)[] = [];
  #answeredBelow = 1;
  #end = 1;
  /** The total `resultBytes` of the stored results. */
  bytes = 0;

  /** The results below this sequence number were acknowledged and discarded. The value never decreases. */
  get answeredBelow(): number {
    return this.#answeredBelow;
  }

  /** No result has been recorded at or above this number. */
  get end(): number {
    return this.#end;
  }

  /** The number of slots in use. Every number in [answeredBelow, end) occupies a slot, even if it has no result. */
  get span(): number {
    return this.#end - this.#answeredBelow;
  }

  /** The number of slots in the ring. */
  get capacity(): number {
    return this.#slots.length;
  }

  has(number: number): boolean {
    return (
      number >= this.#answeredBelow && number < this.#end && this.#slots[this.#slotOf(number)] !== undefined
    );
  }

  get(number: number): CommandResult | null {
    if (number < this.#answeredBelow || number >= this.#end) return null;
    const storedResult = this.#slots[this.#slotOf(number)];
    if (storedResult === undefined) return null;
    return typeof storedResult === "number"
      ? { kind: "put", revision: storedResult, previous: null }
      : storedResult;
  }

  /** `number` must be at least `answeredBelow` and must not have a result yet. */
  set(number: number, result: CommandResult, bytes: number): void {
    if (number - this.#answeredBelow >= this.#slots.length) this.#resize(number - this.#answeredBelow + 1);
    const isPlainPut = result.kind === "put" && result.previous === null;
    this.#slots[this.#slotOf(number)] = isPlainPut ? result.revision : result;
    if (number >= this.#end) this.#end = number + 1;
    this.bytes += bytes;
  }

  forgetBelow(number: number): void {
    const end = Math.min(number, this.#end);
    for (let at = this.#answeredBelow; at < end; at++) {
      const slot = this.#slotOf(at);
      const storedResult = this.#slots[slot];
      if (storedResult === undefined) continue;
      if (typeof storedResult !== "number") this.bytes -= resultBytes(storedResult);
      this.#slots[slot] = undefined;
    }
    if (number > this.#answeredBelow) this.#answeredBelow = number;
    if (this.#end < this.#answeredBelow) this.#end = this.#answeredBelow;
    const { span } = this;
    // The session limits count only the slots in use. A mostly empty ring is shrunk so that they also bound memory.
    if (this.#slots.length > SLOTS_KEPT && 4 * span < this.#slots.length) this.#resize(span);
  }

  /** Writes `answeredBelow`, the count, and each result preceded by its distance from the previous number. */
  write(writer: ByteWriter): void {
    writer.varint(this.#answeredBelow);
    let count = 0;
    for (let number = this.#answeredBelow; number < this.#end; number++) if (this.has(number)) count += 1;
    writer.varint(count);
    let previousNumber = this.#answeredBelow;
    for (let number = this.#answeredBelow; number < this.#end; number++) {
      const result = this.get(number);
      if (result === null) continue;
      writer.varint(number - previousNumber);
      writeResult(writer, result);
      previousNumber = number;
    }
  }

  read(reader: ByteReader): void {
    this.#answeredBelow = reader.varint();
    this.#end = this.#answeredBelow;
    let number = this.#answeredBelow;
    for (let left = reader.varint(); left > 0; left--) {
      number += reader.varint();
      const result = readResult(reader);
      this.set(number, result, resultBytes(result));
    }
  }

  #resize(span: number): void {
    const oldSlots = this.#slots;
    let slotCount = SLOTS_MIN;
    while (slotCount < span) slotCount *= 2;
    this.#slots = [];
    // Setting the length is much faster than `Array.from`, which cost 3% of a follower's CPU time here.
    this.#slots.length = slotCount;
    for (let at = this.#answeredBelow; at < this.#end; at++) {
      this.#slots[at % slotCount] = oldSlots[at % oldSlots.length];
    }
  }

  #slotOf(number: number): number {
    return number % this.#slots.length;
  }
}
