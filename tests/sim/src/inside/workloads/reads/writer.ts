import type { Random } from "@raftkv/kit";
import {
  EVERYTHING,
  Op,
  PLAIN_PUT,
  REPLY_ERROR,
  appendRequest,
  chunkKey,
  compactRequest,
  deleteRangeRequest,
  encodeRecords,
  incrementRequest,
  leaseGrantRequest,
  leaseRevokeRequest,
  putRequest,
  txnRequest,
} from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { Reply, Txn, TxnOp } from "@raftkv/protocol";
import { ALL_HOT, PREFIX, STREAM, rangeAround } from "./keys.js";
import type { NodeLink, Request } from "./node-link.js";
import { textOf } from "./timeline.js";
import type { Timeline } from "./timeline.js";

/** Leases and keys with this time to live expire many times in a run. */
const TTL_MS = 300;
const NO_COMPARES: Txn = { compares: [], then: [], else: [] };

/** Changes keys in each of the ways that R28 has to foresee. */
export class Writer {
  readonly #timeline: Timeline;
  readonly #random: Random;
  readonly #onChanged: (key: string) => void;
  #values = 0;

  /** `onChanged` is called the moment a client learns that a key has changed. */
  constructor(timeline: Timeline, random: Random, onChanged: (key: string) => void) {
    this.#timeline = timeline;
    this.#random = random;
    this.#onChanged = onChanged;
  }

  /** Changes `key` in a random way. */
  change(link: NodeLink, key: string): void {
    const random = this.#random;
    const bytes = Buffer.from(key);
    const range = random.chance(0.5) ? singleKey(bytes) : rangeAround(key, random);
    const send = (what: string, encode: Request["encode"]): void =>
      this.#send(link, `${what} of ${key}`, encode, () => this.#onChanged(key));
    random.pick([
      () => this.put(link, key, true),
      () => this.put(link, key, true),
      () => send("the increment", (id, ms) => incrementRequest(id, ms, bytes, 1_000_000)),
      () => send("the deletion", (id, ms) => deleteRangeRequest(id, ms, range)),
      () => send("the transaction", (id, ms) => txnRequest(id, ms, this.#transaction(bytes))),
      () => this.#putMortal(link, key),
      () => this.#append(link),
    ])();
  }

  put(link: NodeLink, key: string, isAnnounced: boolean): void {
    const encode: Request["encode"] = (id, ms) => putRequest(id, ms, Buffer.from(key), this.#value());
    this.#send(link, `the put of ${key}`, encode, () => isAnnounced && this.#onChanged(key));
  }

  /** Sends a transaction that only counts keys and writes another one. It keeps the entries behind it waiting. */
  scan(link: NodeLink): void {
    const count: TxnOp = { kind: "get", ...EVERYTHING, range: ALL_HOT, countOnly: true };
    const txn = { ...NO_COMPARES, then: [count, this.#putOf(Buffer.from(`${PREFIX}counted`))] };
    this.#send(link, "the count", (id, ms) => txnRequest(id, ms, txn), ignore);
  }

  compact(link: NodeLink, onCompacted: (floor: number) => void): void {
    // The watch must not lose a revision that it has yet to receive.
    const revision = this.#timeline.knownRevision;
    link.send(
      { what: "the compaction", op: "write", encode: (id, ms) => compactRequest(id, ms, revision) },
      (reply) => {
        if (reply.op === Op.compact) onCompacted(reply.floor);
      },
    );
  }

  /** The key is written in the `then` branch, in the `else` branch, or in a branch of a nested transaction. */
  #transaction(key: Buffer): Txn {
    const random = this.#random;
    const inBranch = (op: TxnOp): Txn => {
      if (random.chance(0.5)) return { ...NO_COMPARES, then: [op] };
      const never = { range: singleKey(key), target: "version", relation: "<", operand: 0 } as const;
      return { compares: [never], then: [], else: [op] };
    };
    const txn = inBranch(this.#putOf(key));
    return random.chance(0.3) ? inBranch({ kind: "txn", ...txn }) : txn;
  }

  /** Puts a key that is deleted by its own time to live, by the expiry of its lease, or by a revocation. */
  #putMortal(link: NodeLink, key: string): void {
    const end = this.#random.pick(["ttl", "expiry", "revocation"]);
    const put = (lease: number): Request["encode"] => {
      const extra = lease === 0 ? { ...PLAIN_PUT, ttlMs: this.#random.between(1, TTL_MS) } : undefined;
      return (id, ms) => putRequest(id, ms, Buffer.from(key), this.#value(), lease, false, extra);
    };
    if (end === "ttl") return this.#send(link, `the expiring put of ${key}`, put(0), ignore);
    const grant: Request["encode"] = (id, ms) => leaseGrantRequest(id, ms, this.#random.between(1, TTL_MS));
    this.#send(link, "the grant", grant, (reply) => {
      if (reply.op !== Op.leaseGrant) return;
      const revoke: Request["encode"] = (id, ms) => leaseRevokeRequest(id, ms, reply.lease);
      this.#send(link, `the leased put of ${key}`, put(reply.lease), () => {
        if (end === "revocation") this.#send(link, "the revocation", revoke, () => this.#onChanged(key));
      });
    });
  }

  #append(link: NodeLink): void {
    const records = encodeRecords([{ headers: [], body: this.#value() }]);
    const append = { name: STREAM, records, matchSeq: null, fence: Buffer.alloc(0), timestampMs: null };
    const encode: Request["encode"] = (id, ms) => appendRequest(id, ms, append);
    this.#send(link, "the append", encode, (reply) => {
      if (reply.op === Op.append) this.#onChanged(textOf(chunkKey(STREAM, reply.first)));
    });
  }

  #send(link: NodeLink, name: string, encode: Request["encode"], onDone: (reply: Reply) => void): void {
    const after = this.#timeline.answers.length;
    link.send({ what: name, op: "write", encode }, (reply, what) => {
      if (reply.op === REPLY_ERROR)
        throw new Error(`${what} is refused with ${reply.code}: ${reply.message}`);
      if ("revision" in reply) {
        const kind = "deleted" in reply && reply.deleted === 0 ? "latest" : "changed";
        this.#timeline.told({ what, after, kind, revision: reply.revision });
      }
      onDone(reply);
    });
  }

  #putOf(key: Buffer): TxnOp {
    return { kind: "put", key, value: this.#value(), lease: 0, wantPrevious: false };
  }

  /** The values are numbers, so that every key can be incremented. */
  #value(): Buffer {
    return Buffer.from(String((this.#values += 1)));
  }
}

function ignore(): void {}
