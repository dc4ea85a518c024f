// `raftkv kv undo` and `kv undelete`, and the function `run`, which `kv revert` shares with them.
import type { Client, UndoOptions } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, counted, usageError } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { textArgument } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import { KEY_OR_ALL, keysOf, rangeOrAll } from "../../input/key-arguments.js";
import type { KeyArguments, OptionalKeyArguments } from "../../input/key-arguments.js";
import {
  meansYesterday,
  parseLastTimestamp,
  parsePastTimestamp,
  shownTimestamp,
} from "../../input/timestamp.js";
import { wholeNumber } from "../../input/numbers.js";
import { flagOption, requiredOperand, textOption } from "../../input/shared-options.js";
import { Progress, throttled } from "../../output/progress-lines.js";
import { RANGE, YES, rangeOptions, refuseEmptyStart, refuseTwoKeys } from "./options.js";
import { undeleteLine } from "./undelete-line.js";
import { report } from "./undo-report.js";
import type { Result } from "./undo-report.js";

interface RevertArguments extends ClusterOptions {
  readonly partial: boolean;
  readonly dryRun: boolean;
  readonly keyEncoding: Encoding;
}

export interface UndeleteArguments extends RevertArguments, KeyArguments {
  readonly since: string | undefined;
  readonly until: string | undefined;
  readonly by: string | undefined;
  readonly yes: boolean;
}

type Revert = (client: Client, options: UndoOptions) => Promise<Result>;

export const STEP_TIMEOUT = "the time limit for each step";
const PROGRESS_FROM_KEYS = 5_000;

/**
 * Runs `revert` with a progress display. An UNDO_CONFLICT is returned as a result, so that `report` can list the
 * conflicting keys before it fails.
 * @param continuationOf returns the command that continues after an interruption, if that is not the same command.
 * @param importAdvice says how to import the keys from a backup if their history is compacted.
 */
export async function run(
  context: Context,
  argv: RevertArguments,
  revert: Revert,
  continuationOf: ((extraFlags: readonly string[]) => string) | null = null,
  importAdvice = "`import` them over the current values",
): Promise<Result> {
  let done = 0;
  const reportProgress = throttled((line) => void context.err.write(`${line}\n`));
  const progress = new Progress(context.err, {
    shownFrom: PROGRESS_FROM_KEYS,
    format: (total) => `reverting {bar} {percentage}% of ${total} keys`,
    line: (percent) => `reverted ${counted(done, "key")}, ${percent}%`,
  });
  const onProgress: UndoOptions["onProgress"] = (update) => {
    // `total` is null while the keys are being checked, and a number once they are being written.
    const isFirstOfSeveralSteps = done === 0 && update.total !== null && update.done < update.total;
    if (isFirstOfSeveralSteps) {
      const how =
        continuationOf === null ? " the same command and --partial" : `: ${continuationOf(["--partial"])}`;
      context.err.write(`if this is interrupted, continue with${how}\n`);
    }
    ({ done } = update);
    if (update.total === null) reportProgress(`checked ${counted(update.checked, "key")}`);
    else progress.at(done, update.total);
  };
  try {
    const options = { partial: argv.partial, dryRun: argv.dryRun, onProgress };
    return await withClient(context, argv, (client) => revert(client, options).catch(conflictAsResult));
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    // A continuation needs --partial, because a restored key may change before the command is continued, and must not
    // block the rest. If no step is known to have been applied, the undo can still be all or nothing (F14).
    const extraFlags = argv.partial || done > 0 ? ["--partial"] : [];
    const continuation = (): string =>
      continuationOf === null
        ? ["the same command", ...extraFlags].join(" with ")
        : `\`${continuationOf(extraFlags)}\``;
    throw await withAdvice(error, done, continuation, importAdvice);
  } finally {
    progress.end();
  }
}

function conflictAsResult(error: unknown): Result {
  const { code, rest, result } = error as { code?: unknown; rest: Uint8Array[]; result: Result };
  if (code === "UNDO_CONFLICT") return { ...result, rest };
  throw error;
}

/** Tells the user how to go on after an undo that may be half done, or whose history is compacted. */
async function withAdvice(
  error: CliError,
  keysDone: number,
  continuation: () => string,
  importAdvice: string,
): Promise<CliError> {
  const { WORDING } = await import("@raftkv/client/internal");
  const mayHaveWritten = keysDone > 0 || error.code === "OUTCOME_UNKNOWN";
  const isCompacted = error.code === "COMPACTED" && WORDING.compactedRevision.test(error.message);
  if (!mayHaveWritten && !isCompacted) return error;
  const advice = mayHaveWritten
    ? `some keys may be reverted already, and ${continuation()} reverts the rest`
    : `take the keys from a backup with \`export --snapshot\`, and ${importAdvice}`;
  const problem = error.message.replace(
    WORDING.compactedRevision,
    "the state before the change is compacted",
  );
  return new CliError(error.code, error.exitCode, `${problem}; ${advice}`);
}

async function undo(
  context: Context,
  argv: RevertArguments & OptionalKeyArguments & { readonly revision: string },
): Promise<ExitCode> {
  const revision = wholeNumber("REVISION", argv.revision, 1);
  refuseTwoKeys(argv);
  const keys = rangeOrAll(argv);
  const result = await run(context, argv, (client, options) => client.undo(revision, { ...options, keys }));
  if (!argv.json && !argv.partial && result.skipped.some(({ reason }) => reason === "changed"))
    context.err.write(`\`kv revert KEY --from-revision ${revision}\` takes back a key's later changes too\n`);
  return report(
    context,
    argv,
    result,
    `revision ${revision} changed no ${argv.key === undefined ? "" : "such "}key, or none that you may read`,
  );
}

/** Parses --since, --until and --by. */
export function selectionOf(argv: UndeleteArguments): { since?: Date; until?: Date; by?: string } {
  const selection: { since?: Date; until?: Date; by?: string } = {};
  if (argv.since !== undefined) {
    selection.since = parsePastTimestamp("--since", argv.since);
    refuseYesterday("--since", argv.since);
  }
  if (argv.until !== undefined) {
    selection.until = parseLastTimestamp("--until", argv.until);
    refuseYesterday("--until", argv.until);
  }
  if (argv.by !== undefined) selection.by = textArgument("--by", argv.by);
  return selection;
}

/** A time that was meant in another zone could otherwise take back a whole day's changes. */
function refuseYesterday(flag: string, text: string): void {
  if (meansYesterday(textArgument(flag, text), Date.now()))
    throw usageError(
      `${flag} ${text} has not come yet today: add a zone or a date, or write "yesterday ${text}"`,
    );
}

export function sayTimes({ err }: Context, { since, until }: ReturnType<typeof selectionOf>): void {
  if (since !== undefined) err.write(`since ${shownTimestamp(since)}\n`);
  if (until !== undefined) err.write(`until ${shownTimestamp(until)}\n`);
}

async function undelete(context: Context, argv: UndeleteArguments): Promise<ExitCode> {
  refuseTwoKeys(argv);
  const keys = keysOf(argv);
  if (!argv.yes && !argv.dryRun) refuseEmptyStart(keys, "undelete");
  const isSingleKey = keys instanceof Uint8Array;
  if (argv.since === undefined && !isSingleKey)
    throw usageError(
      "a range needs --since, or old deletions would return too: `kv history --deleted` shows their times",
    );
  const selection = selectionOf(argv);
  sayTimes(context, selection);
  let until = new Date();
  const revert: Revert = async (client, options) => {
    // A continuation must select the same deletions, so the end is fixed by the cluster's clock and not by this one.
    if (selection.until === undefined && !argv.dryRun) {
      const since = selection.since === undefined ? {} : { since: selection.since };
      const [newest] = (await client.history(keys, { ...since, limit: 1 })).entries;
      if (newest !== undefined && newest.time !== null && !newest.isTimeApproximate) until = newest.time;
    }
    return client.undelete<Uint8Array>(keys, { ...options, ...selection });
  };
  const continuationOf = (extraFlags: readonly string[]): string =>
    undeleteLine(context, argv, { until, ...selection }, extraFlags);
  const result = await run(context, argv, revert, continuationOf, "use `import --if-absent`");
  const hints = [
    "found no such deletion by a client",
    ...(isSingleKey && argv.key.endsWith("/") ? ["--prefix selects the keys that start with KEY"] : []),
    "`kv history` shows what has expired, the authors that you may see, and whether older changes are compacted",
  ];
  return report(context, argv, result, hints.join("; "));
}

export function revertOptions<T>(parser: Argv<T>) {
  return parser
    .option("range", RANGE)
    .option("partial", flagOption("revert the other keys even if some must be skipped"))
    .option("dry-run", flagOption("only check what would happen"))
    .epilogue(
      "A key that has changed since is never touched, and times to live keep their end. More than 1,000 keys take " +
        "several steps, and an interrupted run can be continued.",
    );
}

export function undoCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "undo <revision> [key] [end]",
    "revert the changes of one revision",
    (command) =>
      revertOptions(
        rangeOptions(
          command.positional("revision", requiredOperand("as `kv history` shows it")),
          STEP_TIMEOUT,
        ),
      )
        .positional("key", KEY_OR_ALL)
        .example("$0 kv undo 8812", "writes nothing if a key must be skipped")
        .example("$0 kv undo 8812 orders/17", "reverts only this key")
        .example("$0 kv undo 8812 --partial", "lists the keys that it skips"),
    chosen.runs(undo),
  );
}

export function undeleteCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "undelete <key> [end]",
    "bring back keys that clients have deleted",
    (command) =>
      revertOptions(rangeOptions(command, STEP_TIMEOUT))
        .option("since", textOption("only deletions after this time: 2h, 09:41; required for a range"))
        .option("until", textOption("only deletions up to this time"))
        .option("by", textOption("only deletions by this user, client name or address"))
        .option("yes", YES)
        .example("$0 kv undelete orders/17", "one key")
        .example(
          "$0 kv undelete orders/ --prefix --since 30m --by ann",
          "what ann has deleted in half an hour",
        ),
    chosen.runs(undelete),
  );
}
