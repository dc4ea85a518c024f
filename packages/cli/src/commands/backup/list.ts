// `raftkv backup list` shows what a location can restore, for each cluster that has backed up there. A "period" runs
// from a snapshot to the end of the unbroken log after it, and every moment in it can be restored.
import { formatSize } from "@raftkv/base";
import type { Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted } from "@raftkv/base/command";
import { withCatalog } from "../../input/files/backup-source.js";
import { shownTimestamp } from "../../input/timestamp.js";
import { sayJson, sayTable } from "../../output/output.js";

/** One moment of a backup. */
interface Mark {
  readonly revision: number;
  readonly timeMs: number;
}

export const markJson = ({ revision, timeMs }: Mark) => ({ revision, time: new Date(timeMs) });

export function list(
  context: Context,
  argv: { readonly location: string; readonly json: boolean },
): Promise<ExitCode> {
  return withCatalog(
    context,
    argv.location,
    async ({ clusters, url }) => {
      if (clusters.length === 0)
        throw new CliError("BACKUP_MISSING", EXIT.negative, `${url} holds no backup`);
      const found = clusters.map(({ clusterId, highestIndex, incomplete, logs, periods, snapshots }) => ({
        clusterId,
        periods: periods.map(({ from, to }) => ({ from: markJson(from), to: markJson(to) })),
        // Log entries beyond the last period cannot be replayed, since no snapshot leads up to them.
        awaitsSnapshot: (periods.at(-1)?.to.index ?? -1) < highestIndex,
        incomplete,
        snapshots: snapshots.length,
        bytes: [...snapshots, ...logs].reduce((sum, { bytes }) => sum + bytes, 0),
      }));
      const exitCode = found.some(({ periods }) => periods.length > 0) ? EXIT.done : EXIT.negative;
      if (argv.json) {
        sayJson(context, { location: url, clusters: found });
        return exitCode;
      }
      const rows = found.flatMap(({ bytes, clusterId, periods }) =>
        periods.map(({ from, to }, at) => [
          clusterId,
          shownTimestamp(from.time),
          shownTimestamp(to.time),
          `${from.revision} to ${to.revision}`,
          at === 0 ? formatSize(bytes) : null,
        ]),
      );
      await sayTable(context, ["cluster", "from", "to", "revisions", "size"], rows);
      for (const { awaitsSnapshot, clusterId, incomplete, periods } of found) {
        const warn = (text: string): void =>
          void context.err.write(`warning: cluster ${clusterId} ${text}\n`);
        if (incomplete.length > 0)
          warn(
            `has ${counted(incomplete.length, "object")} with a wrong size or without all parts, such as ${incomplete[0]}`,
          );
        if (periods.length > 1) warn("has gaps between its periods, which cannot be restored");
        if (awaitsSnapshot)
          warn("has later changes, which can be restored only once a new snapshot is complete");
      }
      return exitCode;
    },
    // The listing also checks each object's size, so that a truncated one does not count as restorable.
    "sizes",
  );
}
