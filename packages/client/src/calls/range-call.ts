import { Op, rangeRequest } from "@raftkv/protocol";
import type { ErrorReply, Limits, RaftKvError, RangeSelection, Reply, WireRequest } from "@raftkv/protocol";
import type { KeyValue } from "../model/key-value.js";
import type { Route } from "../transport/leader-finder.js";
import { entriesFromReply } from "../model/range-entries.js";
import { rangeFault } from "./call.js";
import type { Call } from "./call.js";

export interface RangePage extends RangeSelection {
  readonly linearizable: boolean;
  /** The revision to read at, or 0 for the latest. */
  readonly revision: number;
}

export interface FoundPage {
  readonly revision: number;
  readonly entries: readonly KeyValue[];
  readonly more: boolean;
  readonly count: number | null;
  /** The last key as raw bytes, because decoding a key to a string can be lossy. */
  readonly lastKey: Uint8Array | null;
}

/** This internal option sends a serializable read to the leader, which has applied every write that it has answered. */
export const AT_LEADER = Symbol("at the leader");

/** Reads one page of a range, and resolves with a `FoundPage`. */
export class RangeCall implements Call {
  readonly #isAtLeader: boolean;
  readonly #page: RangePage;
  readonly #asText: boolean;

  constructor(page: RangePage, asText: boolean, isAtLeader = false) {
    this.#isAtLeader = isAtLeader;
    this.#page = page;
    this.#asText = asText;
  }

  get op(): typeof Op.range {
    return Op.range;
  }

  /**
   * Only the leader can protect a revision from compaction between two pages. A read at a fixed revision, such as a
   * later page, therefore takes the "linearizable" route, which prefers the leader. A read of the latest revision
   * (`revision` is 0) takes the "range" route, which spreads the load over the leader and a follower.
   */
  get route(): Route {
    const { linearizable, revision } = this.#page;
    if (!linearizable) return this.#isAtLeader ? "write" : "serializable";
    return revision === 0 ? "range" : "linearizable";
  }

  /** This flag concerns only writes. A read may be resent without it. */
  get isIdempotent(): boolean {
    return false;
  }

  get isWrite(): boolean {
    return false;
  }

  fault(limits: Limits): RaftKvError | null {
    return rangeFault(this.#page.range, limits);
  }

  toWire(id: number, deadlineMs: number): WireRequest {
    return rangeRequest(id, deadlineMs, this.#page);
  }

  resultOf(reply: Exclude<Reply, ErrorReply>): FoundPage | undefined {
    if (reply.op !== Op.range) return undefined;
    const { revision, more, count, entries: found } = reply;
    const entries = entriesFromReply(found, this.#asText);
    const lastKey = found.length === 0 ? null : Buffer.from(found.at(found.length - 1).key);
    return { revision, entries, more, count, lastKey };
  }
}
