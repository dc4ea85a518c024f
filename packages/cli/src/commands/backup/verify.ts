// `raftkv backup verify` rehearses a restore. A location holds a backup for each cluster that has written there, and a
// restore creates a new cluster. `--all` verifies the earlier clusters too, since their moments can still be restored.
import { visible } from "@raftkv/node/visible-text";
import type { Context, ExitCode } from "@raftkv/base/command";
import { EXIT, counted } from "@raftkv/base/command";
import { withBackup, withCatalog } from "../../input/files/backup-source.js";
import type { BackupArguments } from "../../input/files/backup-source.js";
import { parseLongDuration } from "../../input/duration.js";
import { shownTimestamp } from "../../input/timestamp.js";
import { say, sayJson } from "../../output/output.js";
import { markJson } from "./list.js";

interface VerifyArguments extends BackupArguments {
  readonly location: string;
  readonly all: boolean;
  readonly maxAge: string | undefined;
  readonly json: boolean;
}

/** As a `lastMomentMinMs`, this accepts a backup of any age. */
const ANY_AGE = 0;

export async function verify(context: Context, argv: VerifyArguments): Promise<ExitCode> {
  const lastMomentMinMs =
    argv.maxAge === undefined ? ANY_AGE : Date.now() - parseLongDuration("--max-age", argv.maxAge);
  const clusters = argv.all && argv.cluster === undefined ? await allClusters(context, argv) : [argv.cluster];
  let exitCode: ExitCode = EXIT.done;
  for (const cluster of clusters) {
    const isNewest = cluster === clusters.at(-1);
    const outcome = await verifyOne(context, { ...argv, cluster }, isNewest ? lastMomentMinMs : ANY_AGE);
    if (outcome !== EXIT.done) exitCode = EXIT.negative;
  }
  return exitCode;
}

/** Returns a value of --cluster for each cluster, oldest first. `undefined` leaves the choice to `withBackup`. */
function allClusters(context: Context, { location }: VerifyArguments): Promise<(string | undefined)[]> {
  return withCatalog(context, location, async ({ cluster, clusters }) => {
    const namesOneCluster = cluster !== null;
    return namesOneCluster || clusters.length < 2 ? [undefined] : clusters.map(({ clusterId }) => clusterId);
  });
}

/** Verifies one cluster's backup, and prints the result. It is stale if it ends before `lastMomentMinMs`. */
async function verifyOne(
  context: Context,
  argv: VerifyArguments,
  lastMomentMinMs: number,
): Promise<ExitCode> {
  const { clusterId, compared, entries, last, problems, snapshots } = await withBackup(
    context,
    argv,
    { doing: "verifying", point: null },
    async ({ backup, folder, node, unfinished, work }) => {
      const verdict = await node.verifyBackup(folder, backup, argv.all, work);
      // `unfinished` is a message if a newer cluster was skipped because it has no complete snapshot.
      const passedOver = unfinished === null ? [] : [{ code: "BACKUP_GAP", message: unfinished }];
      const message = `nothing was backed up in the last ${argv.maxAge}: see \`raftkv status\``;
      const isStale = verdict.last !== null && verdict.last.timeMs < lastMomentMinMs;
      const stale = isStale ? [{ code: "BACKUP_STALE", message }] : [];
      return {
        ...verdict,
        problems: [...verdict.problems, ...passedOver, ...stale],
        clusterId: backup.clusterId,
      };
    },
  );
  const exitCode = problems.length === 0 ? EXIT.done : EXIT.negative;
  if (argv.json) {
    const found = problems.map(({ code, message }) => ({ code, message }));
    sayJson(context, {
      clusterId,
      problems: found,
      last: last && markJson(last),
      snapshots,
      entries,
      compared,
    });
    return exitCode;
  }
  for (const { code, message } of problems) context.err.write(`error: ${visible(message)} (${code})\n`);
  if (problems.some(({ code }) => code === "BACKUP_DAMAGED"))
    context.err.write(
      "note: a running cluster with --backup-verify-ms mends damage in or after the newest snapshot by itself. To mend it sooner, delete each damaged object, and run `raftkv leader transfer` or restart a single node\n",
    );
  const outcome = problems.length === 0 ? "is intact" : `has ${counted(problems.length, "problem")}`;
  say(
    context,
    `the backup of cluster ${clusterId} ${outcome}: read ${counted(snapshots, "snapshot")}, replayed the log over ${entries} entries`,
  );
  if (compared > 0)
    say(context, `${counted(compared, "snapshot")} had the same hash as the replay before it`);
  say(
    context,
    last === null
      ? "nothing that was read can be restored"
      : `the last moment that can be restored is ${shownTimestamp(new Date(last.timeMs))}, revision ${last.revision}`,
  );
  return exitCode;
}
