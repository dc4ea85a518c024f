import type { WireReply } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import { StoreClosedError, StoreCorruptError, StoreFailedError } from "@raftkv/store";
import { InvariantViolation } from "raft-ts";
import { TOO_LATE, TOO_MUCH_UNREAD, readsMuch } from "../client/reads/deferred-reads.js";
import type { DeferredReads } from "../client/reads/deferred-reads.js";
import { revisionRefusal } from "../client/replies.js";
import type { Requester } from "../client/requester.js";
import { readRefusal, readableData } from "../client/serving.js";
import type { ServingData, ServingGroup } from "../client/serving.js";
import type { AnsweredWrites } from "../forward/answered-writes.js";
import { LASTING_LEAVE } from "../group/pending-reads.js";
import type { ReadLeave } from "../group/pending-reads.js";
import type { RequestRefusal } from "../group/writes/log-proposal.js";
import { NOT_SHOWN } from "../group/writes/refusals.js";
import type { Timings } from "../metrics/timings.js";
import type { LentRead } from "./lent-node.js";

export interface LentReadsOptions {
  readonly deferred: DeferredReads;
  readonly answered: AnsweredWrites;
  readonly serving: () => ServingGroup | null;
  readonly whyNot: () => string;
  readonly timings: Timings;
  readonly onFailed: (error: unknown) => void;
}

/** The client whose reads these are. */
export interface Reader {
  readonly closed: boolean;
  readonly isBehind: boolean;
  /** One of its reads has its answer. */
  ended(): void;
}

/** The reads of one client of another protocol. They wait for what the node's own reads wait for: a leave (R18), and their turn (C5). */
export class LentReads implements Requester {
  largeAnswerAtMs: number | null = null;
  readonly #options: LentReadsOptions;
  readonly #reader: Reader;
  /** The reads that wait for their turn, by the number under which they may be refused. */
  readonly #deferred = new Map<number, LentRead>();
  #lastId = 0;

  constructor(options: LentReadsOptions, reader: Reader) {
    this.#options = options;
    this.#reader = reader;
  }

  get closed(): boolean {
    return this.#reader.closed;
  }

  get isBehind(): boolean {
    return this.#reader.isBehind;
  }

  serve(read: LentRead, beganMs: number, expiresAtMs: number): void {
    const { answered, deferred, serving, timings } = this.#options;
    const group = serving()?.group;
    if (!read.isLarge) deferred.otherCame();
    if (group === undefined || !group.hasData) this.#notGranted(read);
    else if (read.linearizable) {
      group.read({
        expiresAtMs,
        granted: (leave) => {
          timings.read.observe(performance.now() - beganMs);
          this.#read(read, leave, expiresAtMs);
        },
        refused: (isLate) => this.#notGranted(read, isLate),
      });
    } else {
      group.willRead();
      answered.whenApplied(
        expiresAtMs,
        () => this.#read(read, LASTING_LEAVE, expiresAtMs),
        () => this.#notGranted(read, true),
      );
    }
  }

  close(): void {
    this.#options.deferred.disconnected(this);
    this.#deferred.clear();
  }

  refused(requestId: number, refusal: RequestRefusal): void {
    const read = this.#deferred.get(requestId);
    this.#deferred.delete(requestId);
    if (read !== undefined) this.#refuse(read, refusal);
  }

  answer(_reply: WireReply): never {
    return this.applied();
  }

  applied(): never {
    throw new InvariantViolation("a read of another protocol makes its own answer");
  }

  #read(read: LentRead, leave: ReadLeave, expiresAtMs: number): void {
    if (this.closed) return;
    if (this.isBehind) this.#refuse(read, TOO_MUCH_UNREAD);
    else if (read.isLarge || readsMuch(this)) this.#defer(read, leave, expiresAtMs);
    else {
      const data = readableData(this.#options.serving());
      if (data === null) this.#notGranted(read);
      else this.#run(read, data, leave, expiresAtMs)?.catch(this.#options.onFailed);
    }
  }

  #defer(read: LentRead, leave: ReadLeave, expiresAtMs: number): void {
    const deadlineMs = expiresAtMs - performance.now();
    if (deadlineMs <= 0) {
      this.#refuse(read, TOO_LATE);
      return;
    }
    this.#lastId += 1;
    const requestId = this.#lastId;
    this.#deferred.set(requestId, read);
    this.#options.deferred.add({ requestId, deadlineMs }, this, async (data) => {
      this.#deferred.delete(requestId);
      await this.#run(read, data, leave, expiresAtMs);
    });
  }

  /** Null when it is over already: the read of one key makes no promise. */
  #run(read: LentRead, data: ServingData, leave: ReadLeave, expiresAtMs: number): Promise<void> | null {
    let outcome: ReturnType<LentRead["run"]>;
    try {
      outcome = read.run(data, leave);
    } catch (error) {
      this.#failed(read, error, leave, expiresAtMs);
      return null;
    }
    if (outcome === null || typeof outcome === "number") {
      this.#ran(read, outcome, expiresAtMs);
      return null;
    }
    return outcome.then(
      (bytes) => this.#ran(read, bytes, expiresAtMs),
      (error: unknown) => this.#failed(read, error, leave, expiresAtMs),
    );
  }

  #ran(read: LentRead, bytes: number | null, expiresAtMs: number): void {
    if (bytes === null) {
      this.#readAgain(read, expiresAtMs);
      return;
    }
    this.#options.deferred.answered(this, bytes);
    this.#reader.ended();
  }

  /** The leader's lease ended before the answer was there (R19). What a majority confirms lasts, so this comes once. */
  #readAgain(read: LentRead, expiresAtMs: number): void {
    const group = this.#options.serving()?.group;
    if (group === undefined) this.#notGranted(read);
    else {
      group.readByMajority({
        expiresAtMs,
        granted: (leave) => this.#read(read, leave, expiresAtMs),
        refused: (isLate) => this.#notGranted(read, isLate),
      });
    }
  }

  #failed(read: LentRead, error: unknown, leave: ReadLeave, expiresAtMs: number): void {
    const refusal = revisionRefusal(error);
    if (refusal !== null && leave.holds()) this.#refuse(read, refusal);
    else if (refusal !== null) this.#readAgain(read, expiresAtMs);
    else if ([StoreClosedError, StoreCorruptError, StoreFailedError].some((kind) => error instanceof kind))
      this.#notGranted(read);
    else this.#options.onFailed(error);
  }

  #notGranted(read: LentRead, isLate = false): void {
    const { serving, whyNot } = this.#options;
    this.#refuse(read, isLate ? NOT_SHOWN : readRefusal(serving(), whyNot));
  }

  #refuse(read: LentRead, refusal: RequestRefusal): void {
    read.refused(refusal);
    this.#reader.ended();
  }
}
