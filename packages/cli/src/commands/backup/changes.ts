import type { HistoryEntry } from "@raftkv/client";
import { visible } from "@raftkv/node/visible-text";
import type { Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { spanOf } from "../../export/chunks.js";
import { requireLatest, withBackup } from "../../input/files/backup-source.js";
import type { BackupArguments } from "../../input/files/backup-source.js";
import { rangeOrAll } from "../../input/key-arguments.js";
import type { OptionalKeyArguments } from "../../input/key-arguments.js";
import { parsePastTimestamp, shownTimestamp } from "../../input/timestamp.js";
import { bytesFields, sayChunk } from "../../output/output.js";
import { authorText, changeText } from "../kv/history.js";

interface ChangesArguments extends BackupArguments, OptionalKeyArguments {
  readonly location: string;
  readonly since: string | undefined;
  readonly deleted: boolean;
  readonly json: boolean;
}

/** The changes of one revision. */
type Summary = Pick<
  HistoryEntry<Uint8Array>,
  "revision" | "author" | "isTimeApproximate" | "keys" | "puts" | "deletes"
>;

const CLEAR_LINE = "\r\u001b[K";

/** `raftkv backup changes` prints each revision as the replay reaches it, because a week may have millions. */
export async function changes(context: Context, argv: ChangesArguments): Promise<ExitCode> {
  const { key } = argv;

  const range = spanOf(rangeOrAll(argv));
  const since = argv.since === undefined ? null : parsePastTimestamp("--since", argv.since);
  const query = { range, sinceMs: since?.getTime() ?? 0, isDeleted: argv.deleted };
  let count = 0;
  await withBackup(context, argv, { doing: "replaying", point: null }, async (opened) => {
    // A location has a backup for each of its `clusters`, because a restore creates a new one. `backup` is the chosen
    // one, `node` is the lazily loaded node package, and `work` has the replay's temporary directory and callbacks.
    const { backup, clusters, folder, node, work } = opened;
    // This call refuses to fall back silently to an older cluster.
    requireLatest(opened);
    const fromMs = Math.max(query.sinceMs, backup.periods[0]?.from.timeMs ?? 0);
    context.err.write(`cluster ${backup.clusterId}, since ${shownTimestamp(new Date(fromMs))}\n`);
    // Only one cluster is replayed, so the user is told of those that cover an earlier part of the requested time.
    const earlierClusters = clusters.filter(
      (other) => other !== backup && other.toMs > query.sinceMs && other.fromMs < fromMs,
    );
    for (const { clusterId } of earlierClusters)
      context.err.write(`note: --cluster ${clusterId} has earlier changes\n`);

    // On a terminal, the progress bar would be drawn over the lines. It is shown only until the first one replaces it.
    const isTerminal = context.out.isTTY === true;
    const onProgress: typeof work.onProgress = (...done) => {
      if (count === 0 || !isTerminal) work.onProgress(...done);
    };
    const revisions = node.changesIn(folder, backup, query, { ...work, onProgress });
    for await (const { timeMs, ...summary } of revisions) {
      const time = timeMs === null ? null : new Date(timeMs);
      const line = argv.json ? jsonLine(summary, time) : textLine(summary, time, argv);
      await sayChunk(context, `${count === 0 && isTerminal ? CLEAR_LINE : ""}${line}\n`);
      count += 1;
    }
  });
  if (count > 0) return EXIT.done;
  const hint = key !== undefined && !argv.prefix ? "; --prefix lists the keys that start with KEY" : "";
  throw new CliError("KEY_NOT_FOUND", EXIT.negative, `no changes found${hint}`);
}

function jsonLine(summary: Summary, time: Date | null): string {
  return JSON.stringify({ ...summary, time, keys: summary.keys.map((key) => bytesFields("key", key)) });
}

function textLine(summary: Summary, time: Date | null, { keyEncoding }: ChangesArguments): string {
  const { author, isTimeApproximate, revision } = summary;
  const when = time === null ? "-" : `${isTimeApproximate ? "about " : ""}${shownTimestamp(time)}`;
  return visible([revision, when, authorText(author) ?? "-", changeText(summary, keyEncoding)].join("  "));
}
