import { RaftKvError } from "@raftkv/protocol";
import type { KeyValue } from "../../model/key-value.js";
import { compare, put } from "../../model/operations.js";
import { toOperation, txn } from "../../model/txn.js";
import { jobWrites } from "../adding.js";
import { errorText } from "../failures.js";
import { decodeJob } from "../layout.js";
import { decodeSchedule, encodeSchedule, missedOf } from "../schedules.js";
import type { RunContext } from "./config.js";

/** A schedule whose job the cluster refuses, or whose time zone this machine lacks, is tried again after this time. */
const RETRY_MS = 60_000;

interface Timed {
  readonly kv: KeyValue<string>;
  /** The cluster's time at which this shift has to act. It is Infinity from then until the watch shows the outcome. */
  dueMs: number;
}

/** A shift's view of the schedules. Every shift tries to add a job that is due, and one of them succeeds (C19). */
export class Timetable {
  /** No schedule is due before this time. */
  nextDueMs = Infinity;
  readonly #shift: RunContext;
  readonly #byKey = new Map<string, Timed>();

  constructor(shift: RunContext, schedules: readonly KeyValue<string>[]) {
    this.#shift = shift;
    for (const kv of schedules) this.apply(kv.key, kv);
  }

  apply(key: string, kv: KeyValue<string> | null): void {
    if (kv === null) return void this.#byKey.delete(key);
    const dueMs = decodeSchedule(kv.value).nextAtMs ?? Infinity;
    this.#byKey.set(key, { kv, dueMs });
    this.nextDueMs = Math.min(this.nextDueMs, dueMs);
  }

  addDueJobs(nowMs: number): void {
    if (nowMs < this.nextDueMs) return;
    this.nextDueMs = Infinity;
    for (const timed of this.#byKey.values()) {
      if (timed.dueMs <= nowMs) void this.#fire(timed, nowMs);
      this.nextDueMs = Math.min(this.nextDueMs, timed.dueMs);
    }
  }

  async #fire(timed: Timed, nowMs: number): Promise<void> {
    const { context, report, signal, wake } = this.#shift;
    timed.dueMs = Infinity;
    try {
      await this.#addJob(timed.kv, nowMs);
    } catch (cause) {
      if (signal.aborted) return;
      const name = JSON.stringify(timed.kv.key.slice(context.layout.cron.length));
      const code = cause instanceof RaftKvError ? cause.code : "INVALID_VALUE";
      report(
        new RaftKvError(code, `the schedule ${name} cannot add its job: ${errorText(cause)}`, { cause }),
        null,
      );
      timed.dueMs = nowMs + RETRY_MS;
      this.nextDueMs = Math.min(this.nextDueMs, timed.dueMs);
      wake();
    }
  }

  async #addJob({ key, modRevision, value }: KeyValue<string>, nowMs: number): Promise<void> {
    const { batcher, context } = this.#shift;
    const schedule = decodeSchedule(value);
    const [job, scheduledAtMs] = [decodeJob(schedule.job), schedule.nextAtMs ?? 0];
    const { missed, nextAtMs } = await missedOf(schedule, nowMs);
    const { writes } = jobWrites(context, {
      ...job,
      delayMs: 0,
      extras: { ...job.extras, scheduledAtMs, missed },
    });
    const step = txn()
      .if(compare(key).modRevision.equals(modRevision))
      .then(put(key, encodeSchedule({ ...schedule, nextAtMs, earlier: undefined })), ...writes);
    await batcher.commit({ operation: toOperation(step), keys: new Map([[key, true]]) });
  }
}
