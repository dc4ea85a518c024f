// Prints the result of `kv undo`, `kv undelete` and `kv revert`. Each selected key was restored, needed no change, or
// was skipped for one of `REASONS`. The command fails with a conflict if all keys were skipped, or if a skip is
// "blocking" and --partial is not given. For `kv revert` only some skips are blocking, and for the others all but
// those of a bench's keys are.
import type { RevertResult, SkipReason, UndoResult } from "@raftkv/client";
import type { Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted } from "@raftkv/base/command";
import { shownBytes } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import { bytesFields, say, sayChunk, sayJson } from "../../output/output.js";
import { someKeys } from "./history.js";

/** After a conflict, `rest` has the keys that --partial would revert. */
export type Result = UndoResult<Uint8Array> &
  Pick<RevertResult<Uint8Array>, "partlyReverted"> & { readonly rest?: readonly Uint8Array[] };

interface ReportArguments {
  readonly key: string | undefined;
  readonly partial: boolean;
  readonly dryRun: boolean;
  readonly json: boolean;
  readonly keyEncoding: Encoding;
}

const REST_KEYS_NAMED_MAX = 50;
const PARTLY =
  "somebody else wrote between the selected changes, and the revert goes back only to that value";
const REASONS: Readonly<Record<SkipReason, string>> = {
  changed: "it has changed since",
  expired: "its time to live is over",
  lease: "it belongs to a lease",
  stream: "it belongs to a stream",
  queue: "it belongs to a queue",
  compacted: "its history was compacted",
  denied: "this user may not write it",
};

/**
 * Prints the result, and throws UNDO_CONFLICT if skipped keys have prevented the undo.
 * @param notFoundMessage the message if no key was selected.
 * @param revertExtras only for `kv revert`: which skipped keys make it fail, and its further fields for --json.
 */
export async function report(
  context: Context,
  argv: ReportArguments,
  result: Result,
  notFoundMessage: string,
  revertExtras?: { readonly stops: (skip: Result["skipped"][number]) => boolean; readonly json: object },
): Promise<ExitCode> {
  const { partlyReverted = [], restored, revisions, skipped, unchanged } = result;
  if (restored + unchanged + skipped.length === 0)
    throw new CliError("KEY_NOT_FOUND", EXIT.negative, notFoundMessage);
  const { isOfBench } = await import("@raftkv/client/internal");
  const isBlocking = (skip: Result["skipped"][number]): boolean =>
    !isOfBench(skip) && (revertExtras?.stops(skip) ?? true);
  const blockingSkips = skipped.filter(isBlocking);
  const isAllSkipped = restored + unchanged === 0;
  const isConflict = isAllSkipped || (blockingSkips.length > 0 && !argv.partial);

  if (argv.json) {
    const skips = skipped.map(({ key, reason }) => ({ ...bytesFields("key", key), reason }));
    const partly = partlyReverted.length > 0 && {
      partlyReverted: partlyReverted.map((key) => bytesFields("key", key)),
    };
    sayJson(context, { restored, unchanged, revisions, skipped: skips, ...partly, ...revertExtras?.json });
  } else {
    const listedSkips = revertExtras === undefined ? skipped : skipped.filter(needsAttention);
    if (listedSkips.length < skipped.length)
      say(context, `skipped ${counted(skipped.length - listedSkips.length, "key")} of queues and streams`);
    for (const { key, reason } of listedSkips) {
      const verdict = isConflict && isBlocking({ key, reason }) ? "cannot revert" : "skipped";
      await sayChunk(context, `${verdict} ${shownBytes(key, argv.keyEncoding)}: ${REASONS[reason]}\n`);
    }
    for (const key of partlyReverted)
      await sayChunk(
        context,
        `an earlier change may remain in ${shownBytes(key, argv.keyEncoding)}: ${PARTLY}\n`,
      );
    if (!isConflict || restored > 0) say(context, summaryLine(argv, result));
  }
  if (!isConflict) return EXIT.done;

  const conflictingSkips = blockingSkips.length > 0 ? blockingSkips : skipped;
  const problem = `${counted(conflictingSkips.length, "key")} cannot be reverted`;
  const outcome = revisions.length === 0 ? "nothing was written" : "the undo stopped there";
  throw new CliError("UNDO_CONFLICT", EXIT.refused, `${problem}, so ${outcome}${partialHint(argv, result)}`);
}

/** A revert only counts the skipped keys of queues and streams, which would drown out the others. */
function needsAttention({ reason }: { readonly reason: SkipReason }): boolean {
  return reason !== "queue" && reason !== "stream";
}

function summaryLine({ dryRun, keyEncoding }: ReportArguments, result: Result): string {
  const { keys, restored, revisions, skipped, unchanged } = result;
  const keyNames = restored === 0 ? "" : ` (${someKeys(keys, restored, keyEncoding)})`;
  const parts = [
    `${dryRun ? "would revert" : "reverted"} ${counted(restored, "key")}${keyNames}`,
    unchanged > 0 && `${unchanged} needed no change`,
    skipped.length > 0 && `${skipped.length} skipped`,
    revisions.length === 1 && `revision ${revisions[0]}`,
    revisions.length > 1 && `revisions ${revisions.join(" ")}`,
  ];
  return parts.filter(Boolean).join(", ");
}

/** Says which keys --partial would revert, or returns "" if there are none. */
function partialHint(argv: ReportArguments, { keys, rest = [], restored }: Result): string {
  // A dry run reports these keys as restored, and a real run returns them as `rest`.
  const count = argv.dryRun ? restored : rest.length;
  if (count === 0) return "";
  const names = someKeys(argv.dryRun ? keys : rest, count, argv.keyEncoding, REST_KEYS_NAMED_MAX);
  const narrowingHint =
    count > 1 && argv.key === undefined ? "; to revert fewer, name a key after the revision" : "";
  return `: --partial would revert ${counted(count, "other key")} (${names})${narrowingHint}`;
}
