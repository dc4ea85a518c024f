import { isSingleKey } from "@raftkv/base";
import type { Command, Op } from "@raftkv/fsm";
import { performance } from "@raftkv/base/timers";
import type { KeyRange, Store } from "@raftkv/store";
import { noSpace, overloaded } from "../../base/refusals.js";
import { detachFromFrame } from "../../group/writes/log-proposal.js";
import type { LogProposal } from "../../group/writes/log-proposal.js";
import { WAITING_BYTES_MAX, isRenewal } from "./calendar-gate.js";

type ScannedStore = Pick<Store, "keys" | "range">;

/** No delete is scanned while deletions have `inAll` bytes of space, or `perKey` bytes for each key in the store. */
const AMPLE_BYTES = { inAll: 256 * 1024 * 1024, perKey: 8 * 1024 };
/** A deletion stores a change and a tombstone, each with the key and about this much more. */
const RECORD_BYTES = 16;
const PAGE_KEYS = 1_000;
/**
 * Admitted deletions show in the free space only after a checkpoint and a report. Until then their estimated size is
 * counted against it, and this charge decays with the following half-life.
 */
const HALF_LIFE_MS = 2_000;
/**
 * A refusal is cached for this many times the duration of its scan, because clients retry a refused delete, and other
 * writes wait during each scan.
 */
const REFUSAL_SCANS = 10;
const TOO_MANY = noSpace(
  "the disk has no room for the history of so many deletions",
  "delete fewer keys at a time, and run `raftkv admin compact now` in between",
);

/**
 * On a nearly full disk, scans the keys of each range delete, and refuses the delete if its history would not fit. One
 * short command could otherwise take the last reserve (W12). Later writes queue behind the scan to preserve the order.
 *
 * `store` returns null if no delete needs measuring, `freeBytes` is the disk space that deletions may take, and `admit`
 * passes a write on. Each queued write is a step in the promise chain that ends in `#queueTail`.
 */
export class DeleteGate {
  readonly #store: () => ScannedStore | null;
  readonly #freeBytes: () => number;
  readonly #admit: (proposal: LogProposal) => void;
  #queueTail = Promise.resolve();
  #waitingBytes = 0;
  /** The estimated size of the admitted deletions as of `atMs`, from which time it decays (HALF_LIFE_MS). */
  #charged = { bytes: 0, atMs: 0 };
  #lastRefusal = { ranges: "", untilMs: 0 };

  constructor(
    store: () => ScannedStore | null,
    freeBytes: () => number,
    admit: (proposal: LogProposal) => void,
  ) {
    this.#store = store;
    this.#freeBytes = freeBytes;
    this.#admit = admit;
  }

  pass(proposal: LogProposal): void {
    const { bytes, command } = proposal;
    // With an empty queue, any write that needs no scan passes. Otherwise only keep-alives may overtake the queue.
    const isQueueEmpty = this.#waitingBytes === 0;
    const passesAtOnce = isQueueEmpty ? !this.#needsScan(command) : isRenewal(command);
    if (passesAtOnce) return this.#admit(proposal);
    if (this.#waitingBytes > WAITING_BYTES_MAX)
      return proposal.refused(overloaded("too many writes wait behind a range delete"));
    detachFromFrame(proposal);
    this.#waitingBytes += bytes;
    this.#queueTail = this.#queueTail.then(async () => {
      // A failed scan lets the write pass, because a store that cannot be read reports that itself.
      const fits = await this.#tryCharge(rangesOf(proposal.command)).catch(() => true);
      this.#waitingBytes -= bytes;
      return fits ? this.#admit(proposal) : proposal.refused(TOO_MANY);
    });
  }

  #needsScan(command: Command): boolean {
    if (command.kind !== "delete" && command.kind !== "txn") return false;
    const ampleBytes = Math.min(AMPLE_BYTES.inAll, AMPLE_BYTES.perKey * (this.#store()?.keys ?? 0));
    return this.#freeBytes() < ampleBytes && rangesOf(command).length > 0;
  }

  /** Estimates the space that deleting `ranges` takes. If that fits, adds it to `#charged` and returns true. */
  async #tryCharge(ranges: KeyRange[]): Promise<boolean> {
    const store = this.#store();
    const atMs = performance.now();
    if (store === null) return true;
    const rangesKey = ranges.map(({ end, start }) => `${start.join()}-${end?.join()}`).join(" ");
    if (rangesKey === this.#lastRefusal.ranges && atMs < this.#lastRefusal.untilMs) return false;
    let bytes = this.#chargeLeftAt(atMs);
    // `ranges` is a stack of what is left to scan. A range with more than a page of keys puts its rest back.
    for (let range = ranges.pop(); range !== undefined; range = ranges.pop()) {
      const { entries, more } = await store.range({
        range,
        limit: PAGE_KEYS,
        keysOnly: true,
        // This gives the scan priority over other reads, since writes are waiting for it.
        isForEntry: true,
      });
      for (const { key } of entries) bytes += 2 * (key.length + RECORD_BYTES);
      if (bytes > this.#freeBytes()) {
        const scanMs = performance.now() - atMs;
        this.#lastRefusal = { ranges: rangesKey, untilMs: atMs + REFUSAL_SCANS * scanMs };
        return false;
      }
      const last = entries.at(-1);
      if (more && last !== undefined)
        ranges.push({ ...range, start: Buffer.concat([last.key, Buffer.of(0)]) });
    }
    this.#charged = { bytes, atMs };
    return true;
  }

  #chargeLeftAt(nowMs: number): number {
    const halfLives = (nowMs - this.#charged.atMs) / HALF_LIFE_MS;
    return this.#charged.bytes / 2 ** halfLives;
  }
}

function rangesOf(op: Command | Op): KeyRange[] {
  if (op.kind === "txn") return [...op.then, ...op.else].flatMap(rangesOf);
  // A delete that exceeded the usual limit of keys is repeated with `isLarge`, which raises that limit. The repeat
  // needs no scan, because the first attempt has just been charged.
  return op.kind === "delete" && !("isLarge" in op) && !isSingleKey(op.range) ? [op.range] : [];
}
