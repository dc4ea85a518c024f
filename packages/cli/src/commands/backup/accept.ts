// A cluster records which backup it expects: the location, the key and the retention. That record is its "promise", and
// a deviation from it is a "finding". `raftkv backup accept` makes the current settings the new promise.
import type { BackupPromise, NodeStatus } from "@raftkv/node";
import { formatLongDuration } from "@raftkv/node/duration";
import { keyIdOf, readBackupKeys } from "@raftkv/node/internal/light";
import { visible } from "@raftkv/node/visible-text";
import type { Context, ExitCode } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import type { NodeRow } from "../../connect/node-table.js";
import { postToLeader } from "../../connect/post-to-leader.js";
import { findKeyFile } from "../../input/files/backup-key.js";
import { say, sayJson } from "../../output/output.js";

/** The kinds of findings that come from a member's settings. */
const OF_SETTINGS = ["stopped", "location", "key", "retention"];

/** Requires that the members agree, because the settings of whichever one leads become the promise. */
function requireAgreement(rows: readonly NodeRow[]): void {
  const statuses = rows.flatMap(({ status }) => status ?? []);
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
  for (const { backup, backupPromise, name } of statuses) {
    const isMoved = backupPromise?.findings.some(({ kind }) => kind === "location");
    // A BACKUP_KEY failure is expected here, because a leader uses a new key only after it has been accepted.
    if (isMoved && backup?.failure && backup.failure.code !== "BACKUP_KEY")
      throw usageError(`${name} cannot use the new location: ${backup.failure.message}`, "BACKUP_MISSING");
  }
}

/** Returns the path of the key file that other commands would use if that file lacks the key, and otherwise null. */
function staleKeyFile(context: Context, keyId: string): string | null {
  try {
    const path = findKeyFile(context, {});
    return readBackupKeys(path).some((key) => keyIdOf(key) === keyId) ? null : path;
  } catch {
    // This command needs no key.
    return null;
  }
}

function* consequences(context: Context, before: BackupPromise, { keyId }: BackupPromise): Generator<string> {
  if (before.keyId !== keyId) {
    yield `keep a copy of the nodes' new key file away from the cluster: key ${before.keyId} restores nothing from now on`;
    yield `all earlier moments are given up, unless that file still has key ${before.keyId} as a further line`;
  }
  for (const { kind, message } of before.findings)
    if (kind === "loss") yield `it is accepted that ${message}`;
  const stale = staleKeyFile(context, keyId);
  if (stale !== null)
    yield `${stale} lacks key ${keyId}: replace it, and every other copy, with a node's key file`;
}

export async function accept(context: Context, argv: ClusterOptions): Promise<ExitCode> {
  let before = null as BackupPromise | null;
  const answer = await postToLeader<Pick<NodeStatus, "backupPromise">>(context, argv, {
    path: "/v1/admin/accept-backup",
    otherwise: "the backup may not have been accepted",
    onRows: (rows) => {
      requireAgreement(rows);
      before ??= rows.flatMap(({ status }) => status?.backupPromise ?? [])[0] ?? null;
    },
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
  if (before && promise)
    for (const note of consequences(context, before, promise)) context.err.write(`note: ${visible(note)}\n`);
  return EXIT.done;
}
