import type { NodeStatus } from "@raftkv/node";
import { formatLongDuration } from "@raftkv/node/duration";
import { visible } from "@raftkv/node/visible-text";
import type { Context } from "../../base/context.js";
import { CliError, usageError } from "../../base/errors.js";
import { EXIT } from "../../base/exit-codes.js";
import type { ExitCode } from "../../base/exit-codes.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import type { NodeRow } from "../../connect/node-table.js";
import { postToLeader } from "../../connect/post-to-leader.js";
import { say, sayJson } from "../../output/output.js";

const OF_SETTINGS = ["stopped", "location", "key", "retention"];

/** The leader's settings become the promise, so it must not be a matter of chance who leads. */
function requireAgreement(rows: readonly NodeRow[]): void {
  const statuses = rows.flatMap(({ status }) => status ?? []);
  if (statuses.some(({ backupPromise }) => backupPromise === undefined))
    throw new CliError(
      "NOT_UPGRADED",
      EXIT.refused,
      "a cluster remembers its backup only once every member runs 0.5.0",
    );
  if (statuses.some(({ backup }) => backup) && !statuses.some(({ backupPromise }) => backupPromise))
    throw usageError(
      "the cluster has recorded no backup yet: it must reach the location, and have log format 9. See `raftkv status`",
      "BACKUP_MISSING",
    );
  const changes = statuses.flatMap(({ backupPromise }) =>
    backupPromise
      ? JSON.stringify(backupPromise.findings.filter(({ kind }) => OF_SETTINGS.includes(kind)))
      : [],
  );
  if (new Set(changes).size > 1)
    throw usageError(
      "the members' backup settings differ: see `raftkv status`, and make them equal first",
      "BACKUP_AMBIGUOUS",
    );
}

export async function accept(context: Context, argv: ClusterOptions): Promise<ExitCode> {
  const answer = await postToLeader<Pick<NodeStatus, "backupPromise">>(context, argv, {
    path: "/v1/admin/accept-backup",
    otherwise: "the backup may not have been accepted",
    onRows: requireAgreement,
  });
  const promise = answer.backupPromise;
  if (argv.json) sayJson(context, answer);
  else if (!promise) say(context, "the cluster now expects no backup");
  else
    say(
      context,
      visible(
        `the cluster now expects its backup in ${promise.location}, with key ${promise.keyId}, for ${formatLongDuration(promise.keepMs)}`,
      ),
    );
  return EXIT.done;
}
