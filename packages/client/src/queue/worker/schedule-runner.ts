import { RaftKvError } from "@raftkv/protocol";
import type { KeyValue } from "../../model/key-value.js";
import { compare, put } from "../../model/operations.js";
import { toOperation, txn } from "../../model/txn.js";
import type { GetOptions } from "../../options/options.js";
import { jobWrites } from "../adding.js";
import { Calendar, textOf } from "../schedules/calendar.js";
import { pages, prefixed } from "../context.js";
import { errorText } from "../failures.js";
import { decodeJob } from "../layout.js";
import { decodeSchedule, encodeSchedule, missedOf } from "../schedules/schedules.js";
import type { RunContext } from "./config.js";
import { willPass } from "../../base/passing.js";

/** A schedule whose job the cluster refuses, or whose time zone this machine lacks, is tried again after this time. */
const RETRY_MS = 60_000;
/** With `overlap: false`, the previous job is polled after this fraction of the wait so far, up to `RETRY_MS`. */
const POLL = { share: 1 / 4, msMin: 250 };
/** This many schedules add their jobs at once. */
const BATCH = 128;

interface TrackedSchedule {
  readonly kv: KeyValue<string>;
  readonly expression: string;
  /** The cluster's time at which this epoch has to act. It is Infinity from then until the watch shows the outcome. */
  dueMs: number;
}

/**
 * A worker's copy of the queue's schedules, for one epoch (its work under one lease). When a schedule is due, every
 * worker tries to add its job, and a compare on the schedule's key lets only one succeed (C19).
 */
export class ScheduleRunner {
  readonly #epoch: RunContext;
  /** The runner's own calendar, so that counting many missed times delays neither `schedule()` nor other queues. */
  readonly #calendar = new Calendar();
  readonly #byKey = new Map<string, TrackedSchedule>();
  /** The due schedules that wait for their batch. */
  #due: TrackedSchedule[] = [];
  #nextDueMs = Infinity;
  #isAdding = false;

  constructor(epoch: RunContext) {
    this.#epoch = epoch;
  }

  static async read(epoch: RunContext, options: GetOptions): Promise<ScheduleRunner> {
    const { client, layout } = epoch.context;
    const scheduleRunner = new ScheduleRunner(epoch);
    for await (const { entries } of pages(client, prefixed(layout.cron), { ...options, limit: 4 * BATCH }))
      for (const kv of entries) scheduleRunner.apply(kv.key, kv);
    return scheduleRunner;
  }

  /** The epoch need not call `addDueJobs` before this time. The end of a batch wakes it anyway. */
  get nextDueMs(): number {
    return this.#isAdding ? Infinity : this.#nextDueMs;
  }

  apply(key: string, kv: KeyValue<string> | null): void {
    if (kv === null) return void this.#byKey.delete(key);
    const schedule = decodeSchedule(kv.value);
    const tracker = { kv, expression: textOf(schedule), dueMs: Infinity };
    this.#byKey.set(key, tracker);
    this.#actAt(tracker, schedule.nextAtMs ?? Infinity);
  }

  addDueJobs(nowMs: number): void {
    if (this.#isAdding) return;
    if (this.#due.length === 0 && nowMs >= this.#nextDueMs) this.#collect(nowMs);
    if (this.#due.length === 0) return;
    // A schedule that was changed or removed since it was collected is left out.
    const batch = this.#due.splice(0, BATCH).filter((tracker) => this.#byKey.get(tracker.kv.key) === tracker);
    this.#isAdding = true;
    void Promise.all(batch.map((tracker) => this.#fire(tracker, nowMs))).finally(() => {
      this.#isAdding = false;
      this.#epoch.wake();
    });
  }

  /** Collects the due schedules, grouped by expression so that the calendar parses each expression once. */
  #collect(nowMs: number): void {
    const groups = new Map<string, TrackedSchedule[]>();
    this.#nextDueMs = Infinity;
    for (const tracker of this.#byKey.values()) {
      if (tracker.dueMs > nowMs) this.#actAt(tracker, tracker.dueMs);
      else if (groups.has(tracker.expression)) groups.get(tracker.expression)?.push(tracker);
      else groups.set(tracker.expression, [tracker]);
    }
    this.#due = [...groups.values()].flat();
  }

  #actAt(tracker: TrackedSchedule, dueMs: number): void {
    tracker.dueMs = dueMs;
    this.#nextDueMs = Math.min(this.#nextDueMs, dueMs);
  }

  async #fire(tracker: TrackedSchedule, nowMs: number): Promise<void> {
    const { context, report, signal } = this.#epoch;
    tracker.dueMs = Infinity;
    try {
      await this.#addJob(tracker, nowMs);
    } catch (cause) {
      if (signal.aborted) return;
      const name = JSON.stringify(tracker.kv.key.slice(context.layout.cron.length));
      const code = cause instanceof RaftKvError ? cause.code : "INVALID_VALUE";
      report(
        new RaftKvError(code, `the schedule ${name} cannot add its job: ${errorText(cause)}`, { cause }),
        null,
      );
      this.#actAt(tracker, nowMs + (willPass(cause) ? POLL.msMin : RETRY_MS));
    }
  }

  async #addJob(tracker: TrackedSchedule, nowMs: number): Promise<void> {
    const { key, modRevision, value } = tracker.kv;
    const { batcher, context } = this.#epoch;
    const schedule = decodeSchedule(value);
    const job = decodeJob(schedule.job);
    const scheduledAtMs = schedule.nextAtMs ?? 0;
    const { overlap = true, ...extras } = job.extras ?? {};
    if (!overlap && (await this.#isUnfinished(schedule.lastId))) {
      const waitMs = Math.max(POLL.msMin, (nowMs - scheduledAtMs) * POLL.share);
      return this.#actAt(tracker, nowMs + Math.min(waitMs, RETRY_MS));
    }
    // The wait for the calendar can be long, so the epoch may have ended, and more times may have passed.
    const { missed, nextAtMs } = await missedOf(this.#calendar, schedule, () => {
      this.#epoch.signal.throwIfAborted();
      return Math.max(nowMs, context.clock.earliestMs);
    });
    const { id: lastId, writes } = jobWrites(context, {
      ...job,
      delayMs: 0,
      extras: { ...extras, schedule: key.slice(context.layout.cron.length), scheduledAtMs, missed },
    });
    const step = txn()
      .if(compare(key).modRevision.equals(modRevision))
      .then(put(key, encodeSchedule({ ...schedule, nextAtMs, earlier: undefined, lastId })), ...writes);
    await batcher.commit({ operation: toOperation(step), keys: new Map([[key, true]]) });
  }

  /** Whether the job is unfinished. Its key under `job` is empty if it is dead, and gone if it is done or removed. */
  async #isUnfinished(id: string | undefined): Promise<boolean> {
    const { client, layout } = this.#epoch.context;
    return id !== undefined && Boolean((await client.get(layout.job + id))?.text());
  }
}
