import {
  Op,
  catalogReply,
  getReply,
  leaseListReply,
  leaseTimeToLiveReply,
  rangeReply,
  replyBytes,
} from "@raftkv/protocol";
import type {
  CatalogRequest,
  GetRequest,
  LeaseListRequest,
  LeaseTimeToLiveRequest,
  RangeRequest,
  TxnRequest,
  WireReply,
} from "@raftkv/protocol";
import { StoreClosedError, StoreCorruptError, StoreFailedError } from "@raftkv/store";
import { performance } from "@raftkv/protocol/timers";
import { judgeLeaseKeys, judgeRead, rightsOf } from "../../auth/judge-read.js";
import type { RequestRefusal } from "../../group/writes/log-proposal.js";
import { LASTING_LEAVE } from "../../group/pending-reads.js";
import type { ReadLeave } from "../../group/pending-reads.js";
import { NOT_SHOWN, notLeader } from "../../group/writes/refusals.js";
import type { Timings } from "../../metrics/timings.js";
import type { Requester } from "../requester.js";
import { DeferredReads, TOO_LATE, TOO_MUCH_UNREAD, readsMuch } from "./deferred-reads.js";
import type { DeferredReadsOptions } from "./deferred-reads.js";
import { HeldRevisions } from "./held-revisions.js";
import { RANGE_REPLY_BYTES, queryOf } from "./range-page.js";
import { leaseNotFound, resultReply, revisionRefusal } from "../replies.js";
import { readRefusal, readableData } from "../serving.js";
import type { ServingData } from "../serving.js";
import { expiryOf, withTimeLeft } from "../time-left.js";

/** What a key's counters take in a reply, at most. */
const ENTRY_OVERHEAD_BYTES = 48;

export type ReadOperation =
  | GetRequest
  | RangeRequest
  /** One that writes nothing. */
  | TxnRequest
  | LeaseTimeToLiveRequest
  | LeaseListRequest
  | CatalogRequest;

export interface ReadsOptions extends DeferredReadsOptions {
  readonly timings: Timings;
}

/**
 * What is answered out of this node's own state; when it must be linearizable, after the leader has confirmed which index
 * that state must have reached (R18). Store and state machine are looked up anew each time: a snapshot may have taken
 * their place. Whatever is told of that state, refusals among it, is told only while the leave to read it holds (R19).
 */
export class Reads {
  readonly #options: ReadsOptions;
  readonly #deferred: DeferredReads;
  readonly #held = new HeldRevisions<Requester>();

  constructor(options: ReadsOptions) {
    this.#options = options;
    this.#deferred = new DeferredReads(options);
  }

  serve(request: ReadOperation, requester: Requester): void {
    if (request.op !== Op.range && request.op !== Op.txn) this.#deferred.otherCame();
    if ((request.op === Op.get || request.op === Op.range) && !request.linearizable) {
      this.#options.serving()?.group.willRead();
      this.#read(request, requester, LASTING_LEAVE);
      return;
    }
    const serving = this.#options.serving();
    if (serving === null || !serving.group.hasData) {
      requester.refused(request.requestId, this.#refusal());
      return;
    }
    const beganMs = performance.now();
    serving.group.read({
      expiresAtMs: expiryOf(request.deadlineMs, this.#options, beganMs),
      subject: request.op === Op.get || request.op === Op.range ? request : null,
      granted: (leave) => {
        const tookMs = performance.now() - beganMs;
        this.#options.timings.read.observe(tookMs);
        this.#read(withTimeLeft(request, tookMs), requester, leave);
      },
      refused: (isLate) => this.#notGranted(request, requester, isLate),
    });
  }

  /** Reads that wait until others are read. */
  get waiting(): number {
    return this.#deferred.waiting;
  }

  /** For the large reads of another protocol, which take turns with these. */
  get deferred(): DeferredReads {
    return this.#deferred;
  }

  /** See `HeldRevisions`. */
  tick(nowMs: number, hasSpare: boolean): void {
    this.#held.tick(nowMs, hasSpare);
  }

  disconnected(requester: Requester): void {
    this.#deferred.disconnected(requester);
    this.#held.disconnected(requester);
  }

  #read(request: ReadOperation, requester: Requester, leave: ReadLeave): void {
    if (requester.closed) return;
    // A small frame of reads can ask for more than there is memory (C7).
    if (requester.isBehind) {
      requester.refused(request.requestId, TOO_MUCH_UNREAD);
      return;
    }
    if (request.op === Op.range) {
      this.#deferred.add(request, requester, async (data, isWanted) =>
        this.#range(request, data, requester, leave, isWanted),
      );
      return;
    }
    if (request.op === Op.txn) {
      this.#deferred.add(request, requester, async (data) => this.#txn(request, data, requester, leave));
      return;
    }
    if (request.op === Op.get && readsMuch(requester)) {
      this.#deferred.add(request, requester, async (data) => this.#get(request, data, requester, leave));
      return;
    }
    const data = readableData(this.#options.serving());
    if (data === null) requester.refused(request.requestId, this.#refusal());
    else this.#readNow(request, data, requester, leave);
  }

  /** Its lease ended before the answer was there (R19). Of what a majority confirms, the leave lasts: so this comes once. */
  #readAgain(request: ReadOperation, requester: Requester): void {
    const serving = this.#options.serving();
    if (serving === null) this.#notGranted(request, requester);
    else
      serving.group.readByMajority({
        expiresAtMs: expiryOf(request.deadlineMs, this.#options),
        granted: (leave) => this.#read(request, requester, leave),
        refused: (isLate) => this.#notGranted(request, requester, isLate),
      });
  }

  #notGranted({ requestId }: ReadOperation, requester: Requester, isLate = false): void {
    requester.refused(requestId, isLate ? NOT_SHOWN : this.#refusal());
  }

  #readNow(
    request: Exclude<ReadOperation, RangeRequest | TxnRequest>,
    data: ServingData,
    requester: Requester,
    leave: ReadLeave,
  ): void {
    if (request.op !== Op.get && this.#isDenied(request, data, requester, leave)) return;
    switch (request.op) {
      case Op.get:
        this.#get(request, data, requester, leave);
        return;
      case Op.catalog: {
        const { version, routes } = data.machine.catalog;
        this.#answer(request, requester, leave, catalogReply(request.requestId, version, routes), 0);
        return;
      }
      case Op.leaseList:
      case Op.leaseTimeToLive: {
        // How long a lease has left is the leader's to say: log time goes on there alone (F5).
        if (!data.group.leads) requester.refused(request.requestId, notLeader(data.group.leader));
        else if (request.op === Op.leaseList) this.#leases(request, data, requester, leave);
        else this.#lease(request, data, requester, leave);
      }
    }
  }

  /** Refuses what the requester may not read of this state. It is called in the turn in which the reading begins (A2). */
  #isDenied(
    request: ReadOperation,
    { machine }: ServingData,
    requester: Requester,
    leave: ReadLeave,
  ): boolean {
    const denial = judgeRead(request, requester.login, machine.users);
    if (denial !== null) this.#refuse(request, requester, leave, denial);
    return denial !== null;
  }

  #get(request: GetRequest, data: ServingData, requester: Requester, leave: ReadLeave): void {
    if (this.#isDenied(request, data, requester, leave)) return;
    const { store } = data;
    const { key, requestId, revision } = request;
    try {
      const entry = revision === 0 ? store.get(key) : store.get(key, { revision });
      const bytes = entry === null ? 0 : entry.value.length;
      const reply = getReply(requestId, revision === 0 ? store.revision : revision, entry);
      this.#answerValues(request, requester, leave, reply, bytes);
    } catch (error) {
      this.#failed(request, error, requester, leave);
    }
  }

  /** A range is abandoned once nobody waits for it: its client asks again, and the old ones would block all others (C7). */
  async #range(
    request: RangeRequest,
    data: ServingData,
    requester: Requester,
    leave: ReadLeave,
    isWanted: () => boolean,
  ): Promise<void> {
    if (this.#isDenied(request, data, requester, leave)) return;
    const { store } = data;
    const { requestId, revision } = request;
    const query = { ...queryOf(request, this.#options.limits), isWanted };
    try {
      const found = await (revision === 0
        ? store.rangeList(query)
        : this.#held.rangeList(requester, store, { ...query, revision }));
      if (!isWanted()) {
        requester.refused(requestId, TOO_LATE);
        return;
      }
      const reply = rangeReply(requestId, found.revision, found);
      this.#answerValues(request, requester, leave, reply, replyBytes(reply));
    } catch (error) {
      this.#failed(request, error, requester, leave);
    }
  }

  async #txn(request: TxnRequest, data: ServingData, requester: Requester, leave: ReadLeave): Promise<void> {
    if (this.#isDenied(request, data, requester, leave)) return;
    try {
      const reply = resultReply(request.requestId, await data.machine.read(request));
      this.#answerValues(request, requester, leave, reply, replyBytes(reply));
    } catch (error) {
      this.#failed(request, error, requester, leave);
    }
  }

  #answer(
    request: ReadOperation,
    requester: Requester,
    leave: ReadLeave,
    reply: WireReply,
    bytes: number,
  ): void {
    // Behind the reading, never before it: in between this process may have stood still (R19).
    if (leave.holds()) requester.answer(reply, bytes);
    else this.#readAgain(request, requester);
  }

  /** Answers with keys and values; after many of them, the next reads of that client are deferred (C5). */
  #answerValues(
    request: GetRequest | RangeRequest | TxnRequest,
    requester: Requester,
    leave: ReadLeave,
    reply: WireReply,
    bytes: number,
  ): void {
    this.#answer(request, requester, leave, reply, bytes);
    this.#deferred.answered(requester, bytes);
  }

  /** This refusal depends on the state that was read, so it needs the same check of the lease as an answer. */
  #refuse(request: ReadOperation, requester: Requester, leave: ReadLeave, refusal: RequestRefusal): void {
    if (leave.holds()) requester.refused(request.requestId, refusal);
    else this.#readAgain(request, requester);
  }

  #leases(
    request: LeaseListRequest,
    { group, machine }: ServingData,
    requester: Requester,
    leave: ReadLeave,
  ): void {
    const leases = machine.leases(group.logTimeMs);
    const reply = leaseListReply(request.requestId, leases);
    this.#answer(request, requester, leave, reply, leases.length * ENTRY_OVERHEAD_BYTES);
  }

  #lease(
    request: LeaseTimeToLiveRequest,
    { group, machine }: ServingData,
    requester: Requester,
    leave: ReadLeave,
  ): void {
    const { lease, requestId, withKeys } = request;
    const status = machine.lease(lease, group.logTimeMs);
    if (status === null) this.#refuse(request, requester, leave, leaseNotFound(lease));
    else if (!withKeys)
      this.#answer(request, requester, leave, leaseTimeToLiveReply(requestId, status, []), 0);
    else {
      this.#deferred.add(request, requester, async ({ machine: { users }, store }) => {
        const rights = rightsOf(requester.login, users);
        const { rangeEntries } = this.#options.limits;
        const limit = { maxKeys: rangeEntries, maxBytes: RANGE_REPLY_BYTES };
        try {
          const { keys, more } = await store.keysOfLease(lease, limit);
          const refusal = judgeLeaseKeys(keys, rights) ?? (more ? tooManyKeys(rangeEntries) : null);
          if (refusal !== null) this.#refuse(request, requester, leave, refusal);
          else {
            const reply = leaseTimeToLiveReply(requestId, status, keys);
            this.#answer(request, requester, leave, reply, RANGE_REPLY_BYTES);
          }
        } catch (error) {
          this.#failed(request, error, requester, leave);
        }
      });
    }
  }

  #failed(request: ReadOperation, error: unknown, requester: Requester, leave: ReadLeave): void {
    const refusal = revisionRefusal(error);
    if (refusal !== null) this.#refuse(request, requester, leave, refusal);
    // A snapshot took the store's place while it was read, or the store is damaged, or the node ends.
    else if (
      error instanceof StoreClosedError ||
      error instanceof StoreCorruptError ||
      error instanceof StoreFailedError
    ) {
      requester.refused(request.requestId, this.#refusal());
    } else throw error;
  }

  #refusal(): RequestRefusal {
    return readRefusal(this.#options.serving(), this.#options.whyNot);
  }
}

function tooManyKeys(limit: number): RequestRefusal {
  return { code: "TOO_LARGE", message: "more keys are attached to the lease than fit into a reply", limit };
}
