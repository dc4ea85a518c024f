import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import { clusterOptions, flagOption, requiredOperand, textOption } from "../input/shared-options.js";
import { add, pause, promote, purge, remove, resume, retry, unschedule } from "./queue/change.js";
import { keys, skip } from "./queue/ordered.js";
import { JOB_STATES, get, jobs, list, show, status } from "./queue/look.js";

export function register(parser: Argv, chosen: Chosen): Argv {
  const commonOptions = <T>(command: Argv<T>) =>
    clusterOptions(command, "the time limit for each request").option(
      "namespace",
      textOption("the prefix that the program passes to client.namespace", "none"),
    );
  const withName = (command: Argv) =>
    commonOptions(command.positional("name", requiredOperand("the queue's name")));
  const withId = (command: Argv) =>
    withName(command).positional("id", requiredOperand("the id that `queue jobs` prints"));
  return parser
    .usage("$0 queue <command>\n\nA queue holds jobs for the workers that programs start with queue.work().")
    .command(
      "list",
      "list the queues, with the number of jobs in each state",
      (command) => commonOptions(command).example("$0 queue list", "one row per queue"),
      chosen.runs(list),
    )
    .command(
      "status <name>",
      "show a queue's counts, workers, pause and schedules",
      (command) =>
        withName(command).example("$0 queue status mail", "with the age of the oldest waiting job"),
      chosen.runs(status),
    )
    .command(
      "jobs <name>",
      "list the jobs in each state",
      (command) =>
        withName(command)
          .option("state", { ...textOption("list only the jobs in this state"), choices: JOB_STATES })
          .option("limit", textOption("the maximum number of jobs in each state", "20"))
          .example("$0 queue jobs mail --state active", "which worker runs each job, and since when"),
      chosen.runs(jobs),
    )
    .command(
      "keys <name>",
      "show each key's backlog and error in an ordered queue",
      (command) =>
        withName(command)
          .option("limit", textOption("the maximum number of keys", "20"))
          .example("$0 queue keys hooks", "the dead keys come first"),
      chosen.runs(keys),
    )
    .command(
      "get <name> <id>",
      "show one job, with its data, progress, result and error",
      (command) => withId(command).example("$0 queue get mail welcome-ann", "why this job has failed"),
      chosen.runs(get),
    )
    .command(
      "show <name>",
      // `status` and `jobs` cover this command, so the help does not list it.
      false,
      (command) =>
        withName(command)
          .option("limit", textOption("the maximum number of dead jobs, and of active ones", "20"))
          .example("$0 queue show mail --json", "with the whole data and error of each dead job"),
      chosen.runs(show),
    )
    .command(
      "add <name> [data]",
      "add a job, and print its id",
      (command) =>
        withName(command)
          .positional("data", {
            type: "string",
            describe: "the job's data as JSON; by default, or with -, standard input",
          })
          .option("id", textOption("add the job only if no other job has this id", "a random id"))
          .option("delay", textOption("the time before the job may begin: 30s, 2h, 7d", "none"))
          .option("attempts", textOption("the number of attempts before the job is dead", "5"))
          .option("backoff", textOption("the pause after the first failure, which then doubles", "1s"))
          .option("priority", {
            ...textOption("a job begins only while none of a higher one waits", "normal"),
            choices: ["high", "normal", "low"] as const,
          })
          .option("keep", textOption("the time for which the finished job and its result are kept", "none"))
          .option("once", flagOption("do not add the job while a result is kept under --id"))
          .example(`$0 queue add mail '{"to":"ann"}' --delay 10m`, "a job that is due in ten minutes"),
      chosen.runs(add),
    )
    .command(
      "retry <name> [id]",
      "give a dead job or key all its attempts again",
      (command) =>
        withName(command)
          .positional("id", { type: "string", describe: "the id that `queue jobs` prints" })
          .option("all", flagOption("retry all dead jobs"))
          .example("$0 queue retry mail --all", "after the cause of the failures is fixed"),
      chosen.runs(retry),
    )
    .command(
      "skip <name> <key>",
      "drop the dead item that holds up a key of an ordered queue",
      (command) =>
        withName(command)
          .positional("key", requiredOperand("the key that `queue keys` prints"))
          .example("$0 queue skip hooks tenant-7", "the key goes on with its next item"),
      chosen.runs(skip),
    )
    .command(
      "promote <name> <id>",
      "end a job's delay or backoff",
      (command) => withId(command).example("$0 queue promote mail welcome-ann", "run it now"),
      chosen.runs(promote),
    )
    .command(
      "remove <name> <id>",
      "remove a job in any state, or a key with all its items",
      (command) =>
        withId(command).example("$0 queue remove mail welcome-ann", "a running handler is told to stop"),
      chosen.runs(remove),
    )
    .command(
      "pause <name>",
      "keep the workers from beginning jobs",
      (command) => withName(command).example("$0 queue pause mail", "running jobs go on"),
      chosen.runs(pause),
    )
    .command(
      "resume <name>",
      "end a pause",
      (command) => withName(command).example("$0 queue resume mail", "the workers go on"),
      chosen.runs(resume),
    )
    .command(
      "unschedule <name> <schedule>",
      "end a schedule that a program has declared",
      (command) =>
        withName(command)
          .positional("schedule", requiredOperand("the name that `queue status` prints"))
          .example("$0 queue unschedule mail digest", "the jobs that it has added stay"),
      chosen.runs(unschedule),
    )
    .command(
      "purge <name>",
      "remove the dead jobs, or all jobs",
      (command) =>
        withName(command)
          .option("all", flagOption("remove the jobs in every state"))
          .option("done", flagOption("remove the finished jobs that are kept, and no others"))
          .option("yes", flagOption("remove the jobs; without this, only count them"))
          .example("$0 queue purge mail --yes", "remove the dead jobs"),
      chosen.runs(purge),
    )
    .command(
      "unpurge <name> <from> [to]",
      "bring back the jobs that a purge has removed",
      (command) =>
        withName(command)
          .positional("from", requiredOperand("the purge's first revision"))
          .positional("to", { type: "string", describe: "its last revision" })
          .example("$0 queue unpurge mail 8812 8815", "as the purge has printed it"),
      chosen.runs(async (context, argv) => (await import("./queue/unpurge.js")).unpurge(context, argv)),
    );
}
