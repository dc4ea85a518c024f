import type { UsersView } from "@raftkv/fsm";
import { performance } from "@raftkv/base/timers";
import { NOT_REPLAYED, NOT_SHOWN } from "../../base/refusals.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { Timings } from "../../base/timings.js";
import { TIMELESS_PERMIT } from "../../group/reads/pending-reads.js";
import type { ReadPermit, ReadRequest } from "../../group/reads/pending-reads.js";
import { whyReceiving, readRefusal, readableData } from "../../group/serving.js";
import type { ServingData, ServingGroup } from "../../group/serving.js";
import type { ReadSubject } from "../../group/reads/unapplied-entries.js";
import { isStoreGone } from "../../group/upkeep/store-gone.js";
import type { RunningRead } from "../../scheduling/scheduler.js";
import { revisionRefusal } from "../refusals.js";
import type { ClientAdmission } from "../scheduling/client-admission.js";

const TOO_MUCH_UNREAD: RequestRefusal = {
  code: "OVERLOADED",
  message: "this client has too many unread replies",
  retryAfterMs: 20,
};
const TOO_MANY_WAIT: RequestRefusal = {
  code: "OVERLOADED",
  message: "this client has too many reads waiting",
  retryAfterMs: 100,
};
export const TOO_LATE: RequestRefusal = {
  code: "TIMEOUT",
  message: "the deadline passed before the read was served",
};

export interface Reader {
  readonly closed: boolean;
  /** True while the client has too many unread replies to be sent more (C7). */
  readonly isBehind: boolean;
  readonly admission: ClientAdmission;
}

/** The context of a running read. A long read should stop once `isWanted` reports a disconnect or timeout (C7). */
export interface ReadContext {
  permit: ReadPermit;
  /** A scan calls this before each step of at most 256 keys, which is how the scheduler learns of its cost. */
  countScanStep(): void;
  /** Counts a step too. */
  isWanted(): boolean;
}

/** A protocol's part of a read. Exactly one of `send` and `refused` is called, unless the client leaves. */
export interface PathRead<Result = unknown> {
  readonly linearizable: boolean;
  /** Large reads queue behind each other, so that small ones never wait for them (C5). */
  readonly isLarge: boolean;
  /** True if the reply is always small. Such a read skips the queue even if its client recently got a large reply. */
  readonly isAlwaysSmall?: boolean;
  /** The keys to be read, if known. The read then waits only for entries that could change those keys (R28). */
  readonly subject: ReadSubject | null;
  /** Called in the same turn as `run`, so the permissions and the data come from the same state (A2). */
  denial(users: UsersView): RequestRefusal | null;
  run(data: ServingData, context: ReadContext): Result | Promise<Result>;
  /** Sends the reply, and returns its approximate size. */
  send(result: Result): number;
  discard?(result: Result): void;
  refused(refusal: RequestRefusal): void;
}

export interface ReadPathOptions {
  /** The number of reads that one client may have in the queue. */
  readonly waitingMax: number;
  readonly serving: () => ServingGroup | null;
  readonly whyNot: () => string;
  readonly timings: Pick<Timings, "read">;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Serves the reads of all protocols in four steps:
 * 1. The leader confirms the read index (R18).
 * 2. A large read waits in a queue (C5).
 * 3. The read is authorized and run.
 * 4. The result is sent if the leader's lease is still valid (R19).
 */
export class ReadPath {
  readonly #options: ReadPathOptions;
  #serializableReads = 0;

  constructor(options: ReadPathOptions) {
    this.#options = options;
  }

  /** The number of reads since the node started, except linearizable ones that no leader confirmed. */
  get reads(): number {
    return this.#options.timings.read.count + this.#serializableReads;
  }

  serve(read: PathRead, reader: Reader, beganMs: number, expiresAtMs: number): void {
    const serving = this.#options.serving();
    const group = serving?.group;
    if (read.isLarge) group?.activity.noteLongRead();
    else group?.activity.noteRead();
    const attempt = new Attempt(this.#options, this.#proceed, read, reader, beganMs, expiresAtMs);
    if (group === undefined || !group.hasData) attempt.refused();
    else if (read.linearizable && whyReceiving(group) !== null) attempt.refused();
    else if (read.linearizable) group.read(attempt);
    else if (serving?.calls === "later") read.refused(NOT_REPLAYED);
    else {
      this.#serializableReads += 1;
      group.willRead();
      this.#proceed(attempt);
    }
  }

  /** Continues with step 2, once the read is confirmed or if it needs no confirmation. */
  readonly #proceed = (attempt: Attempt): void => {
    const { read, reader } = attempt;
    if (reader.closed) return;
    // Without this check, one small frame of reads could request more data than fits in memory (C7).
    if (reader.isBehind) read.refused(TOO_MUCH_UNREAD);
    else if (read.isLarge || (reader.admission.expectsLargeReplies && read.isAlwaysSmall !== true))
      this.#enqueue(attempt);
    else this.#run(attempt)?.catch(this.#options.onFailed);
  };

  #enqueue(attempt: Attempt): void {
    const { read, reader } = attempt;
    if (reader.admission.waitingReads >= this.#options.waitingMax) return read.refused(TOO_MANY_WAIT);
    const run = async (running: RunningRead): Promise<void> => {
      if (reader.closed) return;
      if (reader.isBehind) return read.refused(TOO_MUCH_UNREAD);
      if (!attempt.isWanted()) return read.refused(TOO_LATE);
      attempt.running = running;
      await this.#run(attempt);
    };
    reader.admission.read((running) => run(running).catch(this.#options.onFailed));
  }

  /** Returns null if the read finished synchronously, so that a single-key read allocates no promise. */
  #run(attempt: Attempt): Promise<void> | null {
    const { read } = attempt;
    // The data is looked up each time, because a snapshot may have replaced it (S10).
    const data = readableData(this.#options.serving());
    if (data === null) {
      attempt.refused();
      return null;
    }
    const denial = read.denial(data.machine.users);
    if (denial !== null) {
      this.#refuse(attempt, denial);
      return null;
    }
    let result: unknown;
    try {
      result = read.run(data, attempt);
    } catch (error) {
      this.#failed(attempt, error);
      return null;
    }
    if (result instanceof Promise)
      return result.then(
        (value) => this.#send(attempt, value),
        (error: unknown) => this.#failed(attempt, error),
      );
    this.#send(attempt, result);
    return null;
  }

  #send(attempt: Attempt, result: unknown): void {
    const { read, reader } = attempt;
    if (!this.#checkPermitOrRetry(attempt)) {
      read.discard?.(result);
      return;
    }
    reader.admission.replied(read.send(result), attempt.running);
  }

  /** A refusal such as "compacted" depends on the stored data, so it needs the same leader lease check as a result. */
  #refuse(attempt: Attempt, refusal: RequestRefusal): void {
    if (this.#checkPermitOrRetry(attempt)) attempt.read.refused(refusal);
  }

  /**
   * Returns true if the read's result may be sent. The leader lease is checked after the read, because the process may
   * have been paused since the read was permitted (R19). If the lease has expired, the read is repeated after a
   * majority has confirmed the leader. A permit from a majority does not expire, so the read is repeated only once.
   */
  #checkPermitOrRetry(attempt: Attempt): boolean {
    if (attempt.permit.isValid()) return true;
    const group = this.#options.serving()?.group;
    if (group === undefined) attempt.refused();
    else group.readByMajority(attempt);
    return false;
  }

  #failed(attempt: Attempt, error: unknown): void {
    const refusal = revisionRefusal(error);
    if (refusal !== null) this.#refuse(attempt, refusal);
    else if (isStoreGone(error)) attempt.refused();
    else this.#options.onFailed(error);
  }
}

/** A read in progress. Every get creates one, so it is a single object without closures. */
class Attempt implements ReadRequest, ReadContext {
  readonly read: PathRead;
  readonly reader: Reader;
  readonly subject: ReadSubject | null;
  readonly expiresAtMs: number;
  permit = TIMELESS_PERMIT;
  /** Null unless the read has passed the scheduler's queue. */
  running: RunningRead | null = null;
  readonly #options: ReadPathOptions;
  readonly #proceed: (attempt: Attempt) => void;
  readonly #beganMs: number;

  constructor(
    options: ReadPathOptions,
    proceed: (attempt: Attempt) => void,
    read: PathRead,
    reader: Reader,
    beganMs: number,
    expiresAtMs: number,
  ) {
    this.read = read;
    this.reader = reader;
    this.subject = read.subject;
    this.expiresAtMs = expiresAtMs;
    this.#options = options;
    this.#proceed = proceed;
    this.#beganMs = beganMs;
  }

  countScanStep(): void {
    this.running?.countScanStep();
  }

  isWanted(): boolean {
    this.countScanStep();
    return !this.reader.closed && performance.now() <= this.expiresAtMs;
  }

  granted(permit: ReadPermit): void {
    // Only the first permit is timed. A read gets a second permit if it is retried after the leader lease expired.
    if (this.permit === TIMELESS_PERMIT)
      this.#options.timings.read.observe(performance.now() - this.#beganMs);
    this.permit = permit;
    this.#proceed(this);
  }

  refused(isLate = false): void {
    const { serving, whyNot } = this.#options;
    this.read.refused(isLate ? NOT_SHOWN : readRefusal(serving(), whyNot));
  }
}
