// `raftkv kv revert` takes back the changes of a period, such as those of a bad release. The client library does the
// work. This file fixes the period, so that an interrupted run can continue, and prints the follow-up commands.
import type { Client, UndoOptions } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { counted, usageError } from "@raftkv/base/command";
import { ownAuthor } from "../../connect/cluster-request.js";
import { findEndpoints } from "../../connect/endpoints.js";
import type { Encoding } from "../../input/byte-text.js";
import { keyRangeOf, keysOf } from "../../input/key-arguments.js";
import { isTimeAgo } from "../../input/timestamp.js";
import { wholeNumber } from "../../input/numbers.js";
import { flagOption, textOption } from "../../input/shared-options.js";
import { printNote, sayTable } from "../../output/output.js";
import { YES, rangeOptions, refuseEmptyStart, refuseTwoKeys } from "./options.js";
import { RevertNote } from "./revert-note.js";
import type { Begun, Span } from "./revert-note.js";
import { previewJson, previewRow } from "./revert-preview.js";
import type { Preview } from "./revert-preview.js";
import { writesAround } from "./revert-warnings.js";
import { lineOnKeys } from "./undelete-line.js";
import { withEndpoints } from "../../connect/suggestion.js";
import { report } from "./undo-report.js";
import { STEP_TIMEOUT, revertOptions, run, sayTimes, selectionOf } from "./undo.js";
import type { UndeleteArguments } from "./undo.js";

interface RevertArguments extends UndeleteArguments {
  readonly fromRevision: string | undefined;
  readonly toRevision: string | undefined;
  readonly keepUndos: boolean;
  readonly valueEncoding: Encoding;
}

/** `--by undo:NAME` selects the writes that the undos and reverts of NAME have made. */
const UNDO_AUTHOR_PREFIX = "undo:";

function revisionsOf({ fromRevision, since, toRevision, until }: RevertArguments): Span {
  if ((since === undefined) === (fromRevision === undefined))
    throw usageError("give either --since or --from-revision: `kv history` shows when the bad changes began");
  if (until !== undefined && toRevision !== undefined)
    throw usageError("give at most one of --until and --to-revision");
  return {
    ...(fromRevision !== undefined && { fromRevision: wholeNumber("--from-revision", fromRevision, 1) }),
    ...(toRevision !== undefined && { toRevision: wholeNumber("--to-revision", toRevision, 1) }),
  };
}

function flagsOf({ fromRevision, since, toRevision, until }: Span, by: string | undefined): string[] {
  const valuesByFlag = {
    since: since?.toISOString(),
    "from-revision": fromRevision,
    until: until?.toISOString(),
    "to-revision": toRevision,
    by,
  };
  return Object.entries(valuesByFlag).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}`, `${value}`],
  );
}

/**
 * One run of the command. `--since 10m` selects other changes each time, so `send` fixes the period in three steps:
 * 1. If a local resume file shows that the same command was interrupted, that run's period replaces the given one.
 * 2. A period without an end gets the cluster's current revision as its end.
 * 3. At the first progress report, the period goes into the resume file, unless this is a dry run or a continuation.
 *
 * The caller removes the file when there is nothing left to continue.
 */
class RevertRun {
  readonly keepUndos: boolean;
  /** The changes that a dry run would make. `send` sets it. */
  preview: Preview = [];
  readonly #context: Context;
  readonly #argv: RevertArguments;
  readonly #keys: ReturnType<typeof keyRangeOf>;
  readonly #by: string | undefined;
  readonly #ownName: string;
  /** The period, by times or revisions. */
  #span: Span;
  #resumeFile: RevertNote | null = null;
  /** What an earlier run has left in the resume file, if anything. */
  #interruptedRun: Begun | null = null;
  /** The cluster's revision before this run writes. */
  #startRevision = 0;

  constructor(context: Context, argv: RevertArguments) {
    this.#context = context;
    this.#argv = argv;
    this.#keys = keyRangeOf(argv);
    const { by, ...times } = selectionOf(argv);
    this.#by = by;
    this.#span = { ...times, ...revisionsOf(argv) };
    // A relative period such as `10m` soon covers only the revert's own writes, and repeating the command would then
    // bring the bad values back. So a relative time implies --keep-undos.
    this.keepUndos = argv.keepUndos || (argv.since !== undefined && isTimeAgo(argv.since));
    this.#ownName = ownAuthor(context);
  }

  /** Returns this command with absolute times and revisions, so that it always selects the same changes. */
  exactCommand(): string {
    return lineOnKeys(this.#context, this.#argv, "revert", [
      ...flagsOf(this.#span, this.#by),
      ...(this.keepUndos ? ["--keep-undos"] : []),
      ...(this.#argv.partial ? ["--partial"] : []),
    ]);
  }

  async send(client: Client, options: UndoOptions) {
    this.#openResumeFile();
    sayTimes(this.#context, this.#span);
    const { revision } = await client.getRange(this.#keys, { limit: 1, keysOnly: true });
    this.#startRevision = revision;
    // An open period ends now, so that a continuation does not select the revert's own writes.
    if (this.#span.until === undefined && this.#span.toRevision === undefined)
      this.#span = { ...this.#span, toRevision: revision };

    let needsResumeFile = !this.#argv.dryRun && this.#interruptedRun === null;
    const result = await client.revert<Uint8Array>(this.#keys, {
      ...options,
      ...this.#span,
      ...(this.#by !== undefined && { by: this.#by }),
      keepUndos: this.keepUndos,
      onProgress: (progress) => {
        if (needsResumeFile) this.#writeResumeFile();
        needsResumeFile = false;
        options.onProgress?.(progress);
      },
    });
    this.preview = result.preview;
    // The warnings are about a bad release's writes, and do not apply when an undo is taken back.
    const isTakingBackUndo = this.#by?.startsWith(UNDO_AUTHOR_PREFIX) === true;
    if (!isTakingBackUndo) await this.#warnOfWritesAround(client);
    return result;
  }

  /** Adopts the period of an interrupted run, if this command continues one. */
  #openResumeFile(): void {
    const { endpoints, fromRevision, since, toRevision, until } = this.#argv;
    const cluster = findEndpoints(endpoints, this.#context.env, this.#context.cwd);
    this.#resumeFile = new RevertNote(this.#context, {
      subject: [cluster.map(({ address }) => address), this.#keys, this.#by],
      typed: [since, until, fromRevision, toRevision],
    });
    this.#interruptedRun = this.#resumeFile.read(this.#span);
    this.#span = this.#interruptedRun?.span ?? this.#span;
    if (this.#interruptedRun !== null)
      printNote(this.#context, `this continues an interrupted revert: ${this.exactCommand()}`);
  }

  #writeResumeFile(): void {
    if (this.#resumeFile?.write({ span: this.#span, revision: this.#startRevision }) === false)
      printNote(this.#context, `only this command selects the same changes again: ${this.exactCommand()}`);
  }

  removeResumeFile(): void {
    this.#resumeFile?.remove();
  }

  async #warnOfWritesAround(client: Client): Promise<void> {
    const period = { ...this.#span, by: this.#by };
    try {
      for await (const line of writesAround(client, this.#keys, period, this.#ownName))
        printNote(this.#context, `warning: ${line}`);
    } catch (error) {
      // The revert is done, so its result must still be shown.
      printNote(
        this.#context,
        `warning: the writes before and after the period could not be read: ${(error as Error).message}`,
      );
    }
  }

  /** Suggests the command that takes back the writes of this run and of the interrupted one, if there were any. */
  suggestUndo(writtenRevisions: readonly number[]): void {
    const interrupted = this.#interruptedRun;
    const fromRevision = interrupted === null ? writtenRevisions[0] : interrupted.revision + 1;
    const toRevision = writtenRevisions.at(-1) ?? this.#startRevision;
    if (fromRevision !== undefined && fromRevision <= toRevision) {
      const flags = flagsOf({ fromRevision, toRevision }, UNDO_AUTHOR_PREFIX + this.#ownName);
      const argv = withEndpoints(this.#context, this.#argv);
      printNote(this.#context, `to undo this: ${lineOnKeys(this.#context, argv, "revert", flags)}`);
    }
  }
}

async function revert(context: Context, argv: RevertArguments): Promise<ExitCode> {
  refuseTwoKeys(argv);
  const revertRun = new RevertRun(context, argv);
  if (!argv.yes && !argv.dryRun) refuseEmptyStart(keysOf(argv), "revert");
  const result = await run(
    context,
    argv,
    (client, options) => revertRun.send(client, options),
    () => revertRun.exactCommand(),
  ).catch((error: { code?: string }) => {
    if (error.code === "COMPACTED" || error.code === "NOT_UPGRADED") revertRun.removeResumeFile();
    throw error;
  });
  if (!argv.dryRun) revertRun.removeResumeFile();

  const { keepUndos, preview } = revertRun;
  // After a conflict, `rest` has the keys that --partial would revert.
  if (!argv.json && (result.rest?.length ?? 0) > 0)
    printNote(context, `to select the same changes again: ${revertRun.exactCommand()}`);
  if (!argv.json && preview.length > 0) {
    const rows = preview.map((change) => previewRow(change, argv));
    await sayTable(context, ["key", "now", "after the revert"], rows);
    if (result.restored > preview.length)
      printNote(context, `and ${counted(result.restored - preview.length, "more key")}`);
    printNote(context, `to do exactly this: ${revertRun.exactCommand()}`);
  }
  if (!argv.json && !argv.dryRun) revertRun.suggestUndo(result.revisions);

  const notFoundHints = [
    "found no such change by a client",
    ...(argv.prefix ? [] : ["--prefix selects the keys that start with KEY"]),
    ...(keepUndos ? ["to take back an undo or a revert, give its time of day or --from-revision"] : []),
    "`kv history` shows the times, and the authors that you may see",
  ];
  const { stopsRevert } = await import("@raftkv/client/internal");
  return report(context, argv, result, notFoundHints.join("; "), {
    stops: stopsRevert,
    json: argv.dryRun ? { preview: preview.map(previewJson) } : {},
  });
}

export function revertCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "revert <key> [end]",
    "take back all changes of a period, such as a bad release's",
    (command) =>
      revertOptions(rangeOptions(command, STEP_TIMEOUT))
        .option("since", textOption("the changes from this time on: 10m, 09:41"))
        .option("until", textOption("only changes up to this time"))
        .option("by", textOption("only changes by this user, client name or address"))
        .option("from-revision", textOption("the first revision, in place of --since"))
        .option("to-revision", textOption("the last revision, in place of --until"))
        .option("keep-undos", flagOption("select no write of an undo or revert; a time ago implies it"))
        .option("yes", YES)
        .example(
          "$0 kv revert prices/ --prefix --since 15m --by shop --dry-run",
          "shows the old and new values",
        )
        .example(
          "$0 kv revert prices/ --prefix --since 09:41 --until 09:52",
          "everybody's changes of that period",
        ),
    chosen.runs(revert),
  );
}
