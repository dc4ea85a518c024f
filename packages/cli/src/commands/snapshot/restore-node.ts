// Restores one stopped node in place, as described by its settings file (`--config`).
import { existsSync, writeFileSync } from "node:fs";
import type { InitialMember, RestoreOptions, Restored } from "@raftkv/node";
import { parseMembers, parseNodeOptions } from "@raftkv/node/configuration";
import { changedSettings, openConfigFile, readBackupKeys } from "@raftkv/node/internal/light";
import type { Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { addressOf } from "../../setup/machines.js";
import { KEY_VARIABLE, findKeyFile, keyFileInSettings } from "../../input/files/backup-key.js";
import type { BackupArguments } from "../../input/files/backup-source.js";
import { fileArgument } from "../../input/directory-argument.js";
import { withNodeErrors } from "../../base/node-errors.js";

type Members = readonly InitialMember[];
type Overrides = Readonly<Record<"name" | "dataDir" | "initialCluster", string | undefined>>;

export interface NodeRestore {
  readonly restored: Restored;
  readonly name: string;
  readonly dataDir: string;
  readonly members: readonly InitialMember[];
  readonly notes: readonly string[];
}

/** The flags override the settings, as they do for `node start`. */
async function readSettings(context: Context, config: string, overrides: Overrides) {
  const path = fileArgument(context, "--config", config);
  const options = await withNodeErrors(async () => {
    // `KEY_VARIABLE` names the key for reading the backup. It must not override the key in the node's settings, with
    // which the node will write new backups.
    const hasKeyInSettings = existsSync(keyFileInSettings(context, config) ?? "");
    const env = hasKeyInSettings ? { ...context.env, [KEY_VARIABLE]: undefined } : context.env;
    return parseNodeOptions({ config: path, ...overrides }, env);
  });
  return { path, options };
}

/** Rewords the error that `work` throws if a running node has the log locked. */
function explainIfRunning<T>(name: string, work: Promise<T>): Promise<T> {
  return work.catch((error: Error & { code?: string }) => {
    if (error.code !== "WAL_LOCKED") throw error;
    error.message = `${name} is running: stop all nodes of the cluster before a restore (${error.message})`;
    return withNodeErrors(() => Promise.reject(error));
  });
}

/**
 * Checks the node's settings, and that it is stopped, before the backup's replay begins, which may take an hour.
 * Returns notes for the user, and as `own` the node's identity, which helps to recognize its cluster in the backup.
 */
export async function beforeReplay(
  context: Context,
  config: string,
  overrides: Overrides,
  argv: BackupArguments,
): Promise<Pick<BackupArguments, "own"> & { readonly notes: readonly string[] }> {
  const { formerClusterOf, membersToRestore, requireStopped } = await import("@raftkv/node");
  const { options } = await readSettings(context, config, overrides);
  const { advertisePeer, backupKeyFile, name } = options;
  await explainIfRunning(name, requireStopped(options));
  // This call is made only for its errors.
  if (overrides.initialCluster === undefined) membersToRestore(options);
  const readingKeyFile = findKeyFile(context, argv);
  // The node will encrypt with the first key of its `backupKeyFile`. The user's key file should have that key too.
  const hasWritingKey = readBackupKeys(readingKeyFile).some((key) =>
    key.equals(readBackupKeys(backupKeyFile ?? readingKeyFile)[0]),
  );
  const missingKeyNote = `${name} will encrypt with the key in ${backupKeyFile}, which ${readingKeyFile} lacks: keep that key too, or replace it before the start`;
  const own = {
    clusterId: formerClusterOf(options),
    backupTo: options.backupTo ?? null,
    peer: addressOf(advertisePeer.host, advertisePeer.port),
  };
  return { own, notes: hasWritingKey ? [] : [missingKeyNote] };
}

/**
 * Implements `snapshot restore --config`. `approve` throws to refuse the backup. It gets the id of the backup's
 * cluster, and the ids of the node's cluster and of those from which that was restored.
 */
export async function restoreWithSettings(
  context: Context,
  config: string,
  overrides: Overrides,
  restore: Omit<RestoreOptions, "members" | "targets">,
  approve: (source: string, lineage: readonly string[]) => void,
): Promise<NodeRestore> {
  const { membersToRestore, restoreNode } = await import("@raftkv/node");
  const { options, path } = await readSettings(context, config, overrides);
  const { dataDir, initialCluster, name } = options;
  const members = overrides.initialCluster === undefined ? membersToRestore(options) : initialCluster;
  const restored = await explainIfRunning(name, restoreNode(options, { ...restore, members }, approve));
  const { about, aside, formerCluster } = restored;
  const notes = updateSettingsFile(path, members);
  notes.push(...votersNotes(members, initialCluster, restored.standbys));
  if (aside !== null) notes.push(`the earlier data of ${name} is kept in ${aside}`);
  if (formerCluster !== null && formerCluster !== about.clusterId)
    notes.push(`the backup is of cluster ${about.clusterId}, but ${name} last belonged to ${formerCluster}`);
  notes.push(...omittedMembersNotes(name, members, initialCluster));
  return { restored, name, dataDir, members, notes };
}

/** Names the voters if they may surprise the user. A standby is a member that is meant to stay a learner. */
function votersNotes(members: Members, listedInSettings: Members, standbys: readonly string[]): string[] {
  const voters = members.map(({ name }) => name).filter((name) => !standbys.includes(name));
  const hasStandby = voters.length < members.length;
  // Only a cluster with a continuous backup records its standbys. In any other, a restore makes them voters.
  const mayHavePromotedStandby = members.length > listedInSettings.length || members.length % 2 === 0;
  if (!hasStandby && !mayHavePromotedStandby) return [];
  const learners = standbys.map((name) => `; ${name} stays a learner`).join("");
  return [`the voters are ${voters.join(", ")}${learners}`];
}

function omittedMembersNotes(name: string, members: Members, listedInSettings: Members): string[] {
  const omitted = listedInSettings.filter((listed) => !members.some((member) => member.name === listed.name));
  if (omitted.length === 0) return [];
  const names = omitted.map((member) => member.name).join(", ");
  return [
    `the settings also list ${names}, which ${name} last did not know as members; --initial-cluster chooses the members`,
  ];
}

/**
 * Rewrites the settings that would keep the restored cluster from forming: the old cluster id, and old addresses, which
 * would override the restored ones at the first start. It sets `join` instead, because a node with neither data nor a
 * cluster id could otherwise form a new cluster.
 */
export function updateSettingsFile(path: string, members: Members): string[] {
  const settingText = (option: string): string | null =>
    openConfigFile(path, undefined)?.given(option)?.text ?? null;
  const hasOldId = settingText("clusterId") !== null;
  const hasOldAddress = (parseMembers(settingText("initialCluster") ?? "") ?? []).some((listed) =>
    members.some((member) => member.name === listed.name && entryOf(member) !== entryOf(listed)),
  );
  if (!hasOldId && !hasOldAddress) return [];
  const memberEntries = members.map(entryOf);
  const changes = {
    "cluster-id": undefined,
    init: undefined,
    join: true,
    ...(hasOldAddress ? { "initial-cluster": memberEntries } : {}),
  };
  const changesText = [
    ...(hasOldId ? ['"join: true" in place of the old cluster-id'] : []),
    ...(hasOldAddress ? [`${memberEntries.join()} as initial-cluster`] : []),
  ].join(", and ");
  try {
    writeFileSync(path, changedSettings(path, changes), { flush: true });
  } catch (error) {
    throw usageError(
      `the data is restored, but ${path} still needs ${changesText} (${(error as Error).message})`,
      "BAD_OUTPUT",
    );
  }
  return [`${path} now has ${changesText}`];
}

function entryOf({ host, name, port, witness }: InitialMember): string {
  return `${name}=${addressOf(host, port)}${witness ? "/witness" : ""}`;
}
