// The commands that show queues and jobs. `hint` looks for queues in other namespaces, in case --namespace is wrong or
// missing, and returns advice or null. `hintAtPause` prints a hint if the queue is paused.
import type { DeadJob, JobInfo, JobState, QueueCounts, Schedule } from "@raftkv/client";
import { formatLongDuration } from "@raftkv/node/duration";
import type { Context, ExitCode } from "@raftkv/base/command";
import { EXIT, formatDuration } from "@raftkv/base/command";
import { wholeNumber } from "../../input/numbers.js";
import { say, sayJson, sayTable } from "../../output/output.js";
import type { Cell } from "../../output/output.js";
import { visibleLines } from "@raftkv/node/visible-text";
import { nonEmptyText } from "../../input/byte-text.js";
import {
  STATES,
  cellOf,
  hintAtPause,
  inNamespace,
  jobNotFound,
  sayHint,
  whyEmpty,
  withExistingQueue,
  withQueue,
} from "./access.js";
import type { QueueArguments, QueuesArguments, Texts } from "./access.js";

export const JOB_STATES: readonly JobState[] = ["active", "waiting", "delayed", "dead", "done"];

function sayCounts(context: Context, queues: readonly (QueueCounts & { name: string })[]): Promise<void> {
  const rows = queues.map((queue) => [queue.name, ...STATES.map((state) => queue[state])]);
  return sayTable(context, ["name", ...STATES], rows);
}

export async function list(context: Context, argv: QueuesArguments): Promise<ExitCode> {
  const queues: (QueueCounts & { name: string })[] = [];
  await inNamespace(context, argv, async (client, hint) => {
    for await (const name of client.queues()) {
      const queue = client.queue(name);
      const [counts] = await Promise.all([queue.counts(), hintAtPause(context, argv, client, queue)]);
      queues.push({ name, ...counts });
    }
    if (argv.namespace === undefined || queues.length === 0) sayHint(context, await hint(null));
  });
  if (argv.json) sayJson(context, queues);
  else await sayCounts(context, queues);
  return EXIT.done;
}

export async function show(context: Context, argv: QueueArguments & Texts<"limit">): Promise<ExitCode> {
  const limit = wholeNumber("--limit", argv.limit ?? "20", 1);
  const deadJobs: DeadJob[] = [];
  const activeJobs: JobInfo[] = [];
  const counts = await withQueue(context, argv, async (queue, hint, client) => {
    await hintAtPause(context, argv, client, queue);
    for await (const job of queue.dead()) if (deadJobs.push(job) === limit) break;
    for await (const job of queue.list({ state: "active" })) if (activeJobs.push(job) === limit) break;
    const stateCounts = await queue.counts();
    if (argv.namespace === undefined || STATES.every((state) => stateCounts[state] === 0))
      sayHint(context, await whyEmpty(client, queue, await hint()));
    return { name: queue.name, ...stateCounts };
  });
  if (argv.json) {
    sayJson(context, { ...counts, deadJobs, activeJobs });
    return EXIT.done;
  }
  await sayCounts(context, [counts]);
  const deadRows = deadJobs.map(({ attempts, data, diedAtMs, error, id }) => {
    return [cellOf(id), attempts, timestampOf(diedAtMs), jsonCell(data), cellOf(error)];
  });
  const activeRows = activeJobs.map((job) => [
    job.id,
    timestampOf(job.sinceMs),
    jsonCell(job.data),
    noteOf(job),
  ]);
  await sayFurtherTable(context, ["id", "attempts", "died", "data", "error"], deadRows);
  await sayFurtherTable(context, ["active", "since", "data", "worker"], activeRows);
  return EXIT.done;
}

export async function status(context: Context, argv: QueueArguments): Promise<ExitCode> {
  const schedules: Schedule[] = [];
  const queueStatus = await withExistingQueue(context, argv, async (queue, client) => {
    await hintAtPause(context, argv, client, queue);
    for await (const schedule of queue.schedules()) schedules.push(schedule);
    return { name: queue.name, ...(await queue.status()) };
  });
  if (argv.json) {
    sayJson(context, { ...queueStatus, schedules });
    return EXIT.done;
  }
  const { done, name, oldestWaitingMs, paused, waiting, workers } = queueStatus;
  const oldest = waiting === 0 ? null : formatDuration(Math.round(oldestWaitingMs));
  const row = [name, ...STATES.map((state) => queueStatus[state]), done, oldest, workers, paused];
  await sayTable(context, ["name", ...STATES, "done", "oldest", "workers", "paused"], [row]);
  if (queueStatus.heldByRate !== undefined) {
    const { max, perMs, untilMs } = queueStatus.heldByRate;
    say(
      context,
      `the rate of ${max} in ${formatLongDuration(perMs)} is used up, so the jobs wait until ${timestampOf(untilMs)}`,
    );
  }
  const rows = schedules.map((schedule) => [
    cellOf(schedule.name),
    schedule.overlap === false ? `${schedule.cron} (no overlap)` : schedule.cron,
    schedule.timeZone,
    timestampOf(schedule.nextAtMs),
    jsonCell(schedule.data),
  ]);
  await sayFurtherTable(context, ["schedule", "cron", "zone", "next", "data"], rows);
  return EXIT.done;
}

export async function jobs(
  context: Context,
  argv: QueueArguments & Texts<"limit"> & { state: JobState | undefined },
): Promise<ExitCode> {
  const limit = wholeNumber("--limit", argv.limit ?? "20", 1);
  const listedJobs: JobInfo[] = [];
  await withExistingQueue(context, argv, async (queue) => {
    for (const state of argv.state === undefined ? JOB_STATES : [argv.state]) {
      let count = 0;
      for await (const job of queue.list({ state })) {
        if ((count += 1) > limit) break;
        listedJobs.push(job);
      }
      if (count > limit) sayHint(context, `there are more than ${limit} ${state} jobs: raise --limit`);
    }
  });
  if (argv.json) sayJson(context, listedJobs);
  else {
    const rows = listedJobs.map((job) => [
      // An id is never cut, because other commands take it.
      job.id,
      job.state,
      job.priority,
      `${job.failures}/${job.attempts}`,
      timestampOf(job.sinceMs ?? job.dueAtMs),
      jsonCell(job.data),
      noteOf(job),
    ]);
    await sayTable(context, ["id", "state", "priority", "failures", "time", "data", "note"], rows);
  }
  return EXIT.done;
}

export async function get(context: Context, argv: QueueArguments & { id: string }): Promise<ExitCode> {
  const id = nonEmptyText("ID", argv.id);
  const job = await withExistingQueue(context, argv, (queue) => queue.get(id));
  if (job === null)
    throw jobNotFound("job", id, "a finished job is kept only if it was added with --keep or keepMs");
  if (argv.json) {
    sayJson(context, job);
    return EXIT.done;
  }
  const { attempts, data, error, failures, priority, progress, result, stack, state, worker } = job;
  const lines = {
    id,
    key: job.key ?? null,
    items: job.items?.toString() ?? null,
    state,
    priority,
    failures: `${failures} of ${attempts} attempts`,
    since: timestampOf(job.sinceMs),
    due: timestampOf(job.dueAtMs),
    schedule: job.schedule,
    scheduled: timestampOf(job.scheduledAtMs),
    worker,
    data: jsonOf(data),
    progress: jsonOf(progress),
    result: jsonOf(result),
    error: error === null || stack === null ? error : `${error}\n${stack}`,
  };
  for (const [name, text] of Object.entries(lines))
    if (text !== null)
      say(context, name.padEnd(11) + visibleLines(text).replaceAll("\n", `\n${" ".repeat(11)}`));
  return EXIT.done;
}

async function sayFurtherTable(context: Context, heads: readonly string[], rows: Cell[][]): Promise<void> {
  if (rows.length === 0) return;
  say(context, "");
  await sayTable(context, heads, rows);
}

/** Returns the "note" cell: an active job's worker and progress, a finished job's result, or else the job's error. */
function noteOf({ error, isResultLost, progress, result, state, worker }: JobInfo): string | null {
  if (state === "active") return [worker, jsonCell(progress)].filter((part) => part !== null).join(" ");
  return state === "done" && !isResultLost ? jsonCell(result) : error === null ? null : cellOf(error);
}

function timestampOf(timeMs: number | null): string | null {
  return timeMs === null ? null : new Date(timeMs).toJSON();
}

function jsonOf(value: unknown): string | null {
  return value === undefined ? null : JSON.stringify(value);
}

export function jsonCell(value: unknown): string | null {
  return value === undefined ? null : cellOf(JSON.stringify(value));
}
