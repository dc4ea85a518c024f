import { visible } from "@raftkv/node/visible-text";
import type { Context } from "../../base/context.js";
import { EXIT } from "../../base/exit-codes.js";
import type { ExitCode } from "../../base/exit-codes.js";
import { withBackup } from "../../input/backup-source.js";
import type { BackupArguments } from "../../input/backup-source.js";
import { shownMoment } from "../../input/moment.js";
import { counted } from "../../input/numbers.js";
import { say, sayJson } from "../../output/output.js";
import { markJson } from "./list.js";

interface VerifyArguments extends BackupArguments {
  readonly location: string;
  readonly all: boolean;
  readonly json: boolean;
}

export async function verify(context: Context, argv: VerifyArguments): Promise<ExitCode> {
  const { clusterId, compared, entries, last, others, problems, snapshots } = await withBackup(
    context,
    argv,
    { doing: "verifying", point: null },
    async ({ backup, clusters, folder, node, unfinished, work }) => {
      const verdict = await node.verifyBackup(folder, backup, argv.all, work);
      return {
        ...verdict,
        problems: [
          ...verdict.problems,
          ...(unfinished === null ? [] : [{ code: "BACKUP_GAP", message: unfinished }]),
        ],
        clusterId: backup.clusterId,
        others: clusters.filter((other) => other !== backup).map((other) => other.clusterId),
      };
    },
  );
  const exitCode = problems.length === 0 ? EXIT.done : EXIT.negative;
  if (argv.all && argv.cluster === undefined && others.length > 0)
    context.err.write(`note: --cluster verifies the other clusters that are there: ${others.join(", ")}\n`);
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
      : `the last moment that can be restored is ${shownMoment(new Date(last.timeMs))}, revision ${last.revision}`,
  );
  return exitCode;
}
