import type { Client, DeadJob, Queue, QueueCounts } from "@raftkv/client";
import type { Argv } from "yargs";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { dataInput } from "../connect/login.js";
import type { Chosen, Context } from "../base/context.js";
import { CliError, usageError } from "../base/errors.js";
import { EXIT } from "../base/exit-codes.js";
import type { ExitCode } from "../base/exit-codes.js";
import { shownBytes } from "../input/byte-text.js";
import { parseLongDuration } from "../input/duration.js";
import { counted, wholeNumber } from "../input/numbers.js";
import { readText } from "../input/standard-input.js";
import { say, sayJson, sayTable } from "../output/output.js";
import { clusterOptions, flagOption, textOption } from "../input/shared-options.js";
import { namespaceHint } from "./queue/namespace-hint.js";
import { nonEmptyText } from "./stream/options.js";

interface QueuesArguments extends ClusterOptions {
  readonly namespace: string | undefined;
}

interface QueueArguments extends QueuesArguments {
  readonly name: string;
}

type Texts<Name extends string> = { readonly [Key in Name]?: string | undefined };

type Hint = (name: string | null) => Promise<string | null>;

const STATES = ["waiting", "delayed", "active", "dead"] as const;
const SHOWN_CHARACTERS = 100;

function inNamespace<T>(
  context: Context,
  argv: QueuesArguments,
  body: (client: Client, hint: Hint) => Promise<T>,
): Promise<T> {
  const prefix = argv.namespace === undefined ? "" : nonEmptyText("--namespace", argv.namespace);
  return withClient(context, argv, (client) =>
    body(prefix === "" ? client : client.namespace(prefix), (name) => namespaceHint(client, prefix, name)),
  );
}

function sayHint(context: Context, hint: string | null): void {
  if (hint !== null) context.err.write(`hint: ${hint}\n`);
}

/** Adds the hint to an error's message, because a script may read all of standard error as one JSON object. */
function hinted(message: string, hint: string | null): string {
  return hint === null ? message : `${message}; ${hint}`;
}

function withQueue<T>(
  context: Context,
  argv: QueueArguments,
  body: (queue: Queue, hint: () => Promise<string | null>, client: Client) => Promise<T>,
): Promise<T> {
  const name = nonEmptyText("NAME", argv.name);
  return inNamespace(context, argv, (client, hint) => body(client.queue(name), () => hint(name), client));
}

/** Shortens a text to one cell of a table. `--json` prints it whole. */
function cellOf(text: string): string {
  const short = text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}…` : text;
  return shownBytes(Buffer.from(short.replaceAll(/\s+/g, " ")), "raw");
}

function sayCounts(context: Context, queues: readonly (QueueCounts & { name: string })[]): Promise<void> {
  const rows = queues.map((queue) => [queue.name, ...STATES.map((state) => queue[state])]);
  return sayTable(context, ["name", ...STATES], rows);
}

async function list(context: Context, argv: QueuesArguments): Promise<ExitCode> {
  const queues: (QueueCounts & { name: string })[] = [];
  await inNamespace(context, argv, async (client, hint) => {
    for await (const name of client.queues()) queues.push({ name, ...(await client.queue(name).counts()) });
    if (argv.namespace === undefined || queues.length === 0) sayHint(context, await hint(null));
  });
  if (argv.json) sayJson(context, queues);
  else await sayCounts(context, queues);
  return EXIT.done;
}

async function show(context: Context, argv: QueueArguments & Texts<"limit">): Promise<ExitCode> {
  const limit = wholeNumber("--limit", argv.limit ?? "20", 1);
  const deadJobs: DeadJob[] = [];
  const counts = await withQueue(context, argv, async (queue, hint) => {
    for await (const job of queue.dead()) if (deadJobs.push(job) === limit) break;
    const found = await queue.counts();
    if (argv.namespace === undefined || STATES.every((state) => found[state] === 0))
      sayHint(context, await hint());
    return { name: queue.name, ...found };
  });
  if (argv.json) {
    sayJson(context, { ...counts, deadJobs });
    return EXIT.done;
  }
  await sayCounts(context, [counts]);
  if (deadJobs.length === 0) return EXIT.done;
  const rows = deadJobs.map(({ attempts, data, diedAtMs, error, id }) => {
    const shownData = data === undefined ? null : cellOf(JSON.stringify(data));
    return [cellOf(id), attempts, new Date(diedAtMs).toJSON(), shownData, cellOf(error)];
  });
  say(context, "");
  await sayTable(context, ["id", "attempts", "died", "data", "error"], rows);
  return EXIT.done;
}

async function dataOf(context: Context, argv: QueueArguments & Texts<"data">): Promise<unknown> {
  const given = argv.data === undefined ? "-" : nonEmptyText("DATA", argv.data);
  const text = given === "-" ? await readText(dataInput(argv, context)) : given;
  try {
    return JSON.parse(text.replace(/^\uFEFF/, ""), (_, value: unknown) => {
      if (typeof value !== "number" || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
      throw usageError("DATA has a number that JavaScript cannot hold exactly: write it as a string");
    });
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw usageError(`DATA must be JSON, such as '{"to":"ann"}' or '"a text"'`);
  }
}

async function add(
  context: Context,
  argv: QueueArguments & Texts<"data" | "id" | "delay" | "attempts" | "backoff">,
): Promise<ExitCode> {
  const options = {
    id: argv.id === undefined ? undefined : nonEmptyText("--id", argv.id),
    delayMs: argv.delay === undefined ? undefined : parseLongDuration("--delay", argv.delay),
    attempts: argv.attempts === undefined ? undefined : wholeNumber("--attempts", argv.attempts, 1),
    backoffMs: argv.backoff === undefined ? undefined : parseLongDuration("--backoff", argv.backoff),
  };
  const data = await dataOf(context, argv);
  const { added, id } = await withQueue(context, argv, async (queue, hint, client) => {
    // Only the first job of a queue pays for the search. A user who may not read the stream gets no hint.
    const time = client.stream(`queues/${queue.name}/v1/time`);
    const elsewhere = (await time.info().catch(() => undefined)) === null ? await hint() : null;
    const result = await queue.add(data, options);
    if (result.added) sayHint(context, elsewhere);
    return result;
  });
  if (!added)
    throw new CliError("JOB_EXISTS", EXIT.negative, `the queue already has a job ${JSON.stringify(id)}`);
  if (argv.json) sayJson(context, { id });
  else say(context, id);
  return EXIT.done;
}

async function retry(
  context: Context,
  argv: QueueArguments & Texts<"id"> & { all: boolean },
): Promise<ExitCode> {
  if (argv.all === (argv.id !== undefined)) throw usageError("give one of ID and --all");
  const id = argv.id === undefined ? null : nonEmptyText("ID", argv.id);
  let retried = 0;
  const elsewhere = await withQueue(context, argv, async (queue, hint) => {
    for await (const job of id === null ? queue.dead() : [{ id }]) {
      // A damaged job must not keep the others from being retried.
      if ("data" in job && job.data === undefined)
        context.err.write(`warning: the job ${cellOf(job.id)} is damaged\n`);
      else if (await queue.retry(job.id)) retried += 1;
    }
    return retried === 0 ? hint() : null;
  });
  if (id !== null && retried === 0)
    throw new CliError(
      "JOB_NOT_FOUND",
      EXIT.negative,
      hinted(`the queue has no dead job ${JSON.stringify(id)}`, elsewhere),
    );
  sayHint(context, elsewhere);
  if (argv.json) sayJson(context, { retried });
  else say(context, `${counted(retried, "job")} retried`);
  return EXIT.done;
}

async function purge(
  context: Context,
  argv: QueueArguments & { all: boolean; yes: boolean },
): Promise<ExitCode> {
  const removed = await withQueue(context, argv, async (queue, hint) => {
    if (argv.yes) {
      const count = await queue.purge(argv.all ? "all" : "dead");
      if (count === 0) sayHint(context, await hint());
      return count;
    }
    const counts = await queue.counts();
    const states = argv.all ? STATES : (["dead"] as const);
    const jobs = states.map((state) => `${counts[state]} ${state}`).join(", ");
    throw new CliError(
      "NOT_CONFIRMED",
      EXIT.usage,
      hinted(`nothing was changed: add --yes to remove the jobs (${jobs})`, await hint()),
    );
  });
  if (argv.json) sayJson(context, { removed });
  else say(context, `${counted(removed, "job")} removed`);
  return EXIT.done;
}

export function register(parser: Argv, chosen: Chosen): Argv {
  const common = <T>(command: Argv<T>) =>
    clusterOptions(command, "the time limit for each request").option(
      "namespace",
      textOption("the prefix that the program passes to client.namespace", "none"),
    );
  const named = (command: Argv) =>
    common(command.positional("name", { type: "string", demandOption: true, describe: "the queue's name" }));
  return parser
    .usage("$0 queue <command>\n\nA queue holds jobs for the workers that programs start with queue.work().")
    .command(
      "list",
      "list the queues, with the number of jobs in each state",
      (command) => common(command).example("$0 queue list", "one row per queue"),
      chosen.runs(list),
    )
    .command(
      "show <name>",
      "show a queue's counts, and its dead jobs with their errors",
      (command) =>
        named(command)
          .option("limit", textOption("the maximum number of dead jobs", "20"))
          .example("$0 queue show mail --json", "with the whole data and error of each dead job"),
      chosen.runs(show),
    )
    .command(
      "add <name> [data]",
      "add a job, and print its id",
      (command) =>
        named(command)
          .positional("data", {
            type: "string",
            describe: "the job's data as JSON; by default, or with -, standard input",
          })
          .option("id", textOption("add the job only if no other job has this id", "a random id"))
          .option("delay", textOption("the time before the job may begin: 30s, 2h, 7d", "none"))
          .option("attempts", textOption("the number of attempts before the job is dead", "5"))
          .option("backoff", textOption("the pause after the first failure, which then doubles", "1s"))
          .example(`$0 queue add mail '{"to":"ann"}' --delay 10m`, "a job that is due in ten minutes"),
      chosen.runs(add),
    )
    .command(
      "retry <name> [id]",
      "give a dead job all its attempts again",
      (command) =>
        named(command)
          .positional("id", { type: "string", describe: "the id that `queue show` prints" })
          .option("all", flagOption("retry all dead jobs"))
          .example("$0 queue retry mail --all", "after the cause of the failures is fixed"),
      chosen.runs(retry),
    )
    .command(
      "purge <name>",
      "remove the dead jobs, or all jobs",
      (command) =>
        named(command)
          .option("all", flagOption("remove waiting, delayed and active jobs too"))
          .option("yes", flagOption("remove the jobs; without this, only count them"))
          .example("$0 queue purge mail --yes", "remove the dead jobs"),
      chosen.runs(purge),
    )
    .demandCommand(1, "queue needs a command: list, show, add, retry or purge");
}
