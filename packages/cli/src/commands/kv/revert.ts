// `raftkv kv revert` takes back the changes of a period, such as those of a bad release. The client library does the
// work. This file fixes the period, so that an interrupted run can continue, and prints the follow-up commands.
import type { Client, RevertResult, UndoOptions } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context } from "../../base/context.js";
import { usageError } from "../../base/errors.js";
import type { ExitCode } from "../../base/exit-codes.js";
import { ownClientName } from "../../connect/cluster-request.js";
import { findEndpoints } from "../../connect/endpoints.js";
import { shownBytes } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import { keyRangeOf } from "../../input/key-arguments.js";
import { isTimeAgo, shownMoment } from "../../input/moment.js";
import { counted, wholeNumber } from "../../input/numbers.js";
import { flagOption, textOption } from "../../input/shared-options.js";
import { bytesFields, sayTable } from "../../output/output.js";
import { authorText, shortened } from "./history.js";
import { rangeOptions } from "./options.js";
import { RevertNote } from "./revert-note.js";
import type { Begun, Span } from "./revert-note.js";
import { lineOnKeys } from "./undelete-line.js";
import { STEP_TIMEOUT, report, revertOptions, run, sayTimes, selectionOf } from "./undo.js";
import type { UndeleteArguments } from "./undo.js";

interface RevertArguments extends UndeleteArguments {
  readonly fromRevision: string | undefined;
  readonly toRevision: string | undefined;
  readonly keepUndos: boolean;
  readonly valueEncoding: Encoding;
}

type Preview = RevertResult<Uint8Array>["preview"];

/** Long values are shown from this many bytes before their first difference. */
const CONTEXT_BYTES = 20;
/** A write within this time before the period causes a warning, since it may belong to the same incident. */
const NEAR_MS = 300_000;
/** The search for later writes reads this many revisions, to get past those that the revert itself has written. */
const OWN_REVISIONS_MAX = 200;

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

/** Returns a row of the dry run's table: the key, its value now (`from`), and its value after the revert (`to`). */
function rowOf(
  { from, key, to }: Preview[number],
  { keyEncoding, valueEncoding }: RevertArguments,
): string[] {
  let commonBytes = 0;
  while (commonBytes < (from?.length ?? 0) && from?.[commonBytes] === to?.[commonBytes]) commonBytes += 1;
  let start = commonBytes > 2 * CONTEXT_BYTES ? commonBytes - CONTEXT_BYTES : 0;
  // The cut must not divide a character of UTF-8.
  while (start > 0 && start < commonBytes && (from?.[start] ?? 0) >> 6 === 0b10) start += 1;
  const cell = (value: Uint8Array | null): string =>
    value === null ? "(no key)" : (start > 0 ? "…" : "") + shortened(value.subarray(start), valueEncoding);
  return [shownBytes(key, keyEncoding), cell(from), cell(to)];
}

function jsonOf({ from, key, to }: Preview[number]): object {
  return {
    ...bytesFields("key", key),
    from: from && bytesFields("value", from),
    to: to && bytesFields("value", to),
  };
}

/**
 * Yields warnings about writes just before or after the period. A period that covers only a part of a bad release's
 * writes leaves bad values, or even restores them.
 */
async function* writesAround(
  client: Client,
  keys: ReturnType<typeof keyRangeOf>,
  { since, toRevision, by }: Span & { readonly by: string | undefined },
  ownName: string,
): AsyncGenerator<string> {
  const filter = {
    ...(by !== undefined && { by }),
    ...(since && { since: new Date(Math.max(0, +since - NEAR_MS)) }),
    fold: true,
  };
  const clientWrites = async (page: { limit: number; toRevision?: number }) =>
    (await client.history(keys, { ...filter, ...page })).entries.filter(
      ({ author }) => author?.kind === "client" || author?.kind === "hidden",
    );
  // The history may begin within the period.
  const revisionBeforePeriod =
    since && (await client.revisionAt(new Date(+since - 1)).catch(() => undefined));
  const [writeBefore] =
    revisionBeforePeriod === undefined
      ? []
      : await clientWrites({ limit: 1, toRevision: revisionBeforePeriod });
  if (writeBefore?.time)
    yield `${authorText(writeBefore.author)} also wrote just before the period, at ${shownMoment(writeBefore.time)}: if that was bad too, revert with an earlier --since`;
  if (toRevision === undefined) return;
  const newestWrites = await clientWrites({ limit: by === undefined ? OWN_REVISIONS_MAX : 1 });
  const writeAfter = newestWrites.find(
    ({ author, revision }) => revision > toRevision && author?.client !== ownName,
  );
  if (writeAfter !== undefined)
    yield `${authorText(writeAfter.author)} also wrote after the period: if that is the bad release, stop it and revert again`;
}

async function revert(context: Context, argv: RevertArguments): Promise<ExitCode> {
  const keys = keyRangeOf(argv);
  const { by, ...times } = selectionOf(argv);
  let span: Span = { ...times, ...revisionsOf(argv) };
  // A relative period such as `10m` soon covers only the revert's own writes, and repeating the command would then
  // bring the bad values back. So a relative time implies --keep-undos.
  const keepUndos = argv.keepUndos || (argv.since !== undefined && isTimeAgo(argv.since));
  const printNote = (line: string): void => void context.err.write(`${line}\n`);
  /** Returns this command with absolute times and revisions, so that it always selects the same changes. */
  const exactCommand = (): string =>
    lineOnKeys(context, argv, "revert", [
      ...flagsOf(span, by),
      ...(keepUndos ? ["--keep-undos"] : []),
      ...(argv.partial ? ["--partial"] : []),
    ]);
  // The history keeps at most 64 bytes of a client's name, and this name is compared with those.
  const ownName = ownClientName(context).slice(0, 64);
  // `sendRevert` sets these four. The resume file records the period, so that a later run can continue this one.
  // `interruptedRun` is what an earlier run has left in that file, if anything. `revision` is the cluster's revision
  // before this run writes.
  let resumeFile = null as RevertNote | null;
  let interruptedRun = null as Begun | null;
  let preview: Preview = [];
  let revision = 0;

  const sendRevert = async (client: Client, options: UndoOptions) => {
    const cluster = findEndpoints(argv.endpoints, context.env, context.cwd).map(({ address }) => address);
    const typed = [argv.since, argv.until, argv.fromRevision, argv.toRevision];
    resumeFile = new RevertNote(context, { subject: [cluster, keys, by], typed });
    interruptedRun = resumeFile.read(span);
    span = interruptedRun?.span ?? span;
    if (interruptedRun !== null) printNote(`this continues an interrupted revert: ${exactCommand()}`);
    sayTimes(context, span);
    ({ revision } = await client.getRange(keys, { limit: 1, keysOnly: true }));
    // An open period ends now, so that a continuation does not select the revert's own writes.
    if (span.until === undefined && span.toRevision === undefined) span = { ...span, toRevision: revision };
    // The resume file is written at the first progress report. A dry run needs none, and a continuation has one.
    let isResumeFileDone = argv.dryRun || interruptedRun !== null;
    const onProgress: UndoOptions["onProgress"] = (progress) => {
      if (!isResumeFileDone && resumeFile?.write({ span, revision }) === false)
        printNote(`only this command selects the same changes again: ${exactCommand()}`);
      isResumeFileDone = true;
      options.onProgress?.(progress);
    };
    const result = await client.revert<Uint8Array>(keys, {
      ...options,
      ...span,
      ...(by !== undefined && { by }),
      keepUndos,
      onProgress,
    });
    ({ preview } = result);
    // The warnings are about a bad release's writes, and do not apply when an undo is taken back.
    if (by?.startsWith("undo:") === true) return result;
    try {
      for await (const line of writesAround(client, keys, { ...span, by }, ownName))
        printNote(`warning: ${line}`);
    } catch (error) {
      // The revert is done, so its result must still be shown.
      printNote(
        `warning: the writes before and after the period could not be read: ${(error as Error).message}`,
      );
    }
    return result;
  };
  const result = await run(context, argv, sendRevert, exactCommand).catch((error: { code?: string }) => {
    if (error.code === "COMPACTED" || error.code === "NOT_UPGRADED") resumeFile?.remove();
    throw error;
  });
  if (!argv.dryRun) resumeFile?.remove();
  if (!argv.json && (result.rest?.length ?? 0) > 0)
    printNote(`to select the same changes again: ${exactCommand()}`);

  // The revisions that this revert has written, including those of an interrupted run.
  const [fromRevision, toRevision] = [
    interruptedRun === null ? result.revisions[0] : interruptedRun.revision + 1,
    result.revisions.at(-1) ?? revision,
  ];
  if (!argv.json && preview.length > 0) {
    await sayTable(
      context,
      ["key", "now", "after the revert"],
      preview.map((change) => rowOf(change, argv)),
    );
    if (result.restored > preview.length)
      printNote(`and ${counted(result.restored - preview.length, "more key")}`);
    printNote(`to do exactly this: ${exactCommand()}`);
  }
  if (!argv.json && !argv.dryRun && fromRevision !== undefined && fromRevision <= toRevision) {
    const ownWritesFlags = flagsOf({ fromRevision, toRevision }, `undo:${ownName}`);
    printNote(`to undo this: ${lineOnKeys(context, argv, "revert", ownWritesFlags)}`);
  }
  const hints = [
    "found no such change by a client",
    ...(argv.prefix ? [] : ["--prefix selects the keys that start with KEY"]),
    ...(keepUndos ? ["to take back an undo or a revert, give its time of day or --from-revision"] : []),
    "`kv history` shows the times, and the authors that you may see",
  ];
  const { stopsRevert } = await import("@raftkv/client/internal");
  return report(context, argv, result, hints.join("; "), {
    stops: stopsRevert,
    json: argv.dryRun ? { preview: preview.map(jsonOf) } : {},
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
