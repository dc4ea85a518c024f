// The commands that change a queue. Their `hint()` looks for a queue of the same name in other namespaces, in case
// --namespace is wrong, and returns advice or null. A dead job is one that has failed for good.
import type { Client, JobOptions, Queue } from "@raftkv/client";
import { Layout } from "@raftkv/client/internal/names";
import type { Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted, usageError } from "@raftkv/base/command";
import { dataInput } from "../../connect/login.js";
import { suggested } from "../../connect/suggestion.js";
import { nonEmptyText } from "../../input/byte-text.js";
import { parseLongDuration } from "../../input/duration.js";
import { wholeNumber } from "../../input/numbers.js";
import { readText } from "../../input/files/standard-input.js";
import { sayDone } from "../../output/output.js";
import { throttled } from "../../output/progress-lines.js";
import {
  STATES,
  cellOf,
  hintAtPause,
  hinted,
  isOrdered,
  jobNotFound,
  sayHint,
  whyEmpty,
  withExistingQueue,
  withQueue,
} from "./access.js";
import type { QueueArguments, Texts } from "./access.js";

async function dataOf(context: Context, argv: QueueArguments & Texts<"data">): Promise<unknown> {
  const argument = argv.data === undefined ? "-" : nonEmptyText("DATA", argv.data);
  const text = argument === "-" ? await readText(dataInput(argv, context)) : argument;
  const { inexactNumbersIn, parsed } = await import("@raftkv/client/internal");
  const json = Buffer.from(text.trim());
  const data = parsed(json);
  if (data === undefined) throw usageError(`DATA must be JSON, such as '{"to":"ann"}' or '"a text"'`);
  if (inexactNumbersIn(json).length > 0)
    throw usageError("DATA has a number that JavaScript cannot hold exactly: write it as a string");
  return data;
}

export async function add(
  context: Context,
  argv: QueueArguments &
    Texts<"data" | "id" | "delay" | "attempts" | "backoff" | "keep"> &
    Pick<JobOptions, "priority" | "once">,
): Promise<ExitCode> {
  const options = {
    id: argv.id === undefined ? undefined : nonEmptyText("--id", argv.id),
    delayMs: argv.delay === undefined ? undefined : parseLongDuration("--delay", argv.delay),
    attempts: argv.attempts === undefined ? undefined : wholeNumber("--attempts", argv.attempts, 1),
    backoffMs: argv.backoff === undefined ? undefined : parseLongDuration("--backoff", argv.backoff),
    priority: argv.priority,
    keepMs: argv.keep === undefined ? undefined : parseLongDuration("--keep", argv.keep),
    once: argv.once,
  };
  if (argv.once === true && (argv.id === undefined || argv.keep === undefined))
    throw usageError("--once needs --id and --keep");
  const data = await dataOf(context, argv);
  const { added, id } = await withQueue(context, argv, async (queue, hint, client) => {
    if (await isOrdered(client, queue).catch(() => false))
      throw usageError("this queue is ordered, so its items are added by a program, with orderedQueue().add");
    // Other namespaces are searched only for a new queue, which has no time stream yet. A user who may not read that
    // stream gets no hint.
    const timeStream = client.stream(new Layout(queue.name).time);
    const isNewQueue = (await timeStream.info().catch(() => undefined)) === null;
    const otherNamespaceHint = isNewQueue ? await hint() : null;
    const [result] = await Promise.all([queue.add(data, options), hintAtPause(context, argv, client, queue)]);
    if (result.added) sayHint(context, otherNamespaceHint);
    return result;
  });
  if (!added)
    throw new CliError("JOB_EXISTS", EXIT.negative, `the queue already has a job ${JSON.stringify(id)}`);
  return sayDone(context, argv.json, id, { id });
}

async function keyHint(queue: Queue, id: string): Promise<string | null> {
  const { key = id } = (await queue.get(id)) ?? {};
  return key === id ? null : `that is an item of the key ${JSON.stringify(key)}, so give the key`;
}

export async function retry(
  context: Context,
  argv: QueueArguments & Texts<"id"> & { all: boolean },
): Promise<ExitCode> {
  if (argv.all === (argv.id !== undefined)) throw usageError("give one of ID and --all");
  const id = argv.id === undefined ? null : nonEmptyText("ID", argv.id);
  const retried = await withQueue(context, argv, async (queue, hint, client) => {
    if (id !== null) {
      if (await queue.retry(id)) return 1;
      throw jobNotFound("dead job", id, (await keyHint(queue, id)) ?? (await hint()));
    }
    const count = await queue.retryAll();
    for await (const job of queue.dead())
      if (job.data === undefined) context.err.write(`warning: the job ${cellOf(job.id)} is damaged\n`);
    if (count === 0) sayHint(context, await whyEmpty(client, queue, await hint()));
    return count;
  });
  return sayDone(context, argv.json, `${counted(retried, "job")} retried`, { retried });
}

export async function purge(
  context: Context,
  argv: QueueArguments & { all: boolean; done: boolean; yes: boolean },
): Promise<ExitCode> {
  const which = purgedJobs(argv);
  const removed = await withQueue(context, argv, async (queue, hint, client) => {
    const counts = await queue.status();
    const dropsItems = which !== "done" && counts.ordered === true;
    if (dropsItems && which === "dead" && counts.dead > 0)
      throw usageError(
        "other items may wait behind the dead ones: use `queue skip` or `queue remove` for each key",
      );
    if (!argv.yes) {
      const allStates = counts.done > 0 ? [...STATES, "done" as const] : STATES;
      const states = which === "all" ? allStates : [which];
      const jobs = states.map((state) => `${counts[state]} ${state}`).join(", ");
      const message = `nothing was changed: add --yes to remove the ${dropsItems ? "items for good" : "jobs"} (${jobs})`;
      throw new CliError("NOT_CONFIRMED", EXIT.usage, hinted(message, await hint()));
    }
    // `queue unpurge` needs the purge's range of revisions, so the revision is read before and after it.
    const firstRevision = (await currentRevision(client, queue)) + 1;
    const suggestUnpurge = async (): Promise<void> => {
      const lastRevision = await currentRevision(client, queue).catch(() => null);
      const revisions = lastRevision === null ? [firstRevision] : [firstRevision, lastRevision];
      const line = unpurgeCommand(context, argv, queue, revisions);
      if (!argv.json && !dropsItems) context.err.write(`to bring the jobs back: ${line}\n`);
    };
    const count = await queue.purge(which).catch(async (error: unknown) => {
      // A failed purge may have removed some of the jobs.
      await suggestUnpurge();
      throw error;
    });
    if (count > 0) await suggestUnpurge();
    else if (which === "dead" && STATES.some((state) => state !== "dead" && counts[state] > 0))
      sayHint(context, (await hint()) ?? "no job is dead; --all removes the others too");
    else sayHint(context, await whyEmpty(client, queue, await hint()));
    return count;
  });
  return sayDone(context, argv.json, `${counted(removed, "job")} removed`, { removed });
}

function purgedJobs({ all, done }: { all: boolean; done: boolean }): "all" | "done" | "dead" {
  if (all && done) throw usageError("give at most one of --all and --done");
  if (all) return "all";
  return done ? "done" : "dead";
}

async function currentRevision(client: Client, { name }: Queue): Promise<number> {
  const page = await client.getRange({ prefix: new Layout(name).dead }, { limit: 1, keysOnly: true });
  return page.revision;
}

function unpurgeCommand(
  context: Context,
  argv: QueueArguments,
  { name }: Queue,
  revisions: number[],
): string {
  const namespace =
    argv.namespace === undefined ? [] : ["--namespace", nonEmptyText("--namespace", argv.namespace)];
  return suggested(context, argv, ["queue", "unpurge", ...namespace], [name, ...revisions.map(String)]);
}

export async function promote(context: Context, argv: QueueArguments & { id: string }): Promise<ExitCode> {
  const id = nonEmptyText("ID", argv.id);
  await withExistingQueue(context, argv, async (queue, client) => {
    if (!(await queue.promote(id))) throw jobNotFound("delayed job", id);
    await hintAtPause(context, argv, client, queue);
  });
  return sayDone(context, argv.json, "the job is due now", { promoted: 1 });
}

export async function remove(context: Context, argv: QueueArguments & { id: string }): Promise<ExitCode> {
  const id = nonEmptyText("ID", argv.id);
  let items = 0;
  const report = throttled((line) => void context.err.write(`${line}\n`));
  const onProgress = (removed: number): void => report(`${counted((items = removed), "item")} so far`);
  const removal = async (queue: Queue, client: Client) => {
    const ordered = client.orderedQueue(queue.name);
    if (await ((await ordered.get(id)) === null ? queue.remove(id) : ordered.remove(id, { onProgress })))
      return;
    throw jobNotFound("job or key", id, await keyHint(queue, id));
  };
  await withExistingQueue(context, argv, removal);
  const [removed, noun] = items === 0 ? [1, "job"] : [items, "item"];
  return sayDone(context, argv.json, `${counted(removed, noun)} removed`, { removed });
}

export async function pause(context: Context, argv: QueueArguments): Promise<ExitCode> {
  const { active } = await withExistingQueue(context, argv, async (queue) => {
    await queue.pause();
    return queue.counts();
  });
  const text = `the queue is paused, with ${counted(active, "job")} still running`;
  return sayDone(context, argv.json, text, { paused: true, active });
}

export async function resume(context: Context, argv: QueueArguments): Promise<ExitCode> {
  await withExistingQueue(context, argv, (queue) => queue.resume());
  return sayDone(context, argv.json, "the queue is running", { paused: false });
}

export async function unschedule(
  context: Context,
  argv: QueueArguments & { schedule: string },
): Promise<ExitCode> {
  const name = nonEmptyText("SCHEDULE", argv.schedule);
  if (!(await withExistingQueue(context, argv, (queue) => queue.unschedule(name))))
    throw new CliError(
      "SCHEDULE_NOT_FOUND",
      EXIT.negative,
      `the queue has no schedule ${JSON.stringify(name)}`,
    );
  return sayDone(context, argv.json, "1 schedule removed", { removed: 1 });
}
