// Restores one stopped node in place, as described by its settings file (`--config`).
import { existsSync, writeFileSync } from "node:fs";
import type { InitialMember, RestoreOptions, Restored } from "@raftkv/node";
import { parseMembers, parseNodeOptions } from "@raftkv/node/configuration";
import { changedSettings, openConfigFile, readBackupKeys } from "@raftkv/node/internal/light";
import { addressOf } from "../../setup/machines.js";
import type { Context } from "../../base/context.js";
import { usageError } from "../../base/errors.js";
import { unescapeText } from "../../input/arguments.js";
import { KEY_VARIABLE, findKeyFile, keyFileInSettings } from "../../input/backup-key.js";
import type { BackupArguments } from "../../input/backup-source.js";
import { fileArgument } from "../../input/directory-argument.js";
import { withNodeErrors } from "../../base/node-errors.js";

/**
 * A restore raises the revision by this much, so that fencing tokens keep rising. It exceeds a month of writes at
 * 30,000 a second, and leaves room for 45,000 restores.
 */
export const BUMP_REVISION = 100_000_000_000;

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
  const path = fileArgument(context, "--config", unescapeText(config));
  const given = Object.entries(overrides).map(([key, text]) => [key, text && unescapeText(text)] as const);
  const options = await withNodeErrors(async () => {
    // The variable names the key that reads the backup, which need not be the one that the node writes with.
    const hasOwnKey = existsSync(keyFileInSettings(context, config) ?? "");
    const env = hasOwnKey ? { ...context.env, [KEY_VARIABLE]: undefined } : context.env;
    return parseNodeOptions({ config: path, ...Object.fromEntries(given) }, env);
  });
  return { path, options };
}

function whileStopped<T>(name: string, work: Promise<T>): Promise<T> {
  return work.catch((error: Error & { code?: string }) => {
    if (error.code !== "WAL_LOCKED") throw error;
    error.message = `${name} is running: stop all nodes of the cluster before a restore (${error.message})`;
    return withNodeErrors(() => Promise.reject(error));
  });
}

/** Checks the node's settings, and that it is stopped, before the backup's replay begins, which may take an hour. */
export async function beforeReplay(
  context: Context,
  config: string,
  overrides: Overrides,
  argv: BackupArguments,
): Promise<Pick<BackupArguments, "own"> & { readonly notes: readonly string[] }> {
  const { formerClusterOf, membersToRestore, requireStopped } = await import("@raftkv/node/internal");
  const { options } = await readSettings(context, config, overrides);
  const { advertisePeer, backupKeyFile, name } = options;
  await whileStopped(name, requireStopped(options));
  if (overrides.initialCluster === undefined) membersToRestore(options);
  const keyFile = findKeyFile(context, argv);
  const isKept = readBackupKeys(keyFile).some((key) =>
    key.equals(readBackupKeys(backupKeyFile ?? keyFile)[0]),
  );
  const note = `${name} will encrypt with the key in ${backupKeyFile}, which ${keyFile} lacks: keep that key too, or replace it before the start`;
  const own = {
    clusterId: formerClusterOf(options),
    backupTo: options.backupTo ?? null,
    peer: addressOf(advertisePeer.host, advertisePeer.port),
  };
  return { own, notes: isKept ? [] : [note] };
}

/** Implements `snapshot restore --config`. */
export async function restoreWithSettings(
  context: Context,
  config: string,
  overrides: Overrides,
  restore: Omit<RestoreOptions, "members" | "targets">,
  approve: (source: string, lineage: readonly string[]) => void,
): Promise<NodeRestore> {
  const { membersToRestore, restoreNode } = await import("@raftkv/node/internal");
  const { options, path } = await readSettings(context, config, overrides);
  const { dataDir, initialCluster, name } = options;
  const members = overrides.initialCluster === undefined ? membersToRestore(options) : initialCluster;
  const restored = await whileStopped(name, restoreNode(options, { ...restore, members }, approve));
  const { about, aside, formerCluster, formerRevision, revision } = restored;
  const notes = fitSettings(path, members);
  const voters = members.map((member) => member.name).filter((one) => !restored.standbys.includes(one));
  // Names the voters whenever they may not be the expected ones. Only a cluster with a continuous backup records its
  // standbys (permanent learners), and one that has grown may have had some.
  if (voters.length < members.length || members.length > initialCluster.length || members.length % 2 === 0)
    notes.push(
      `the voters are ${voters.join(", ")}${restored.standbys.map((one) => `; ${one} stays a learner`).join("")}`,
    );
  if (aside !== null) notes.push(`the earlier data of ${name} is kept in ${aside}`);
  if (formerCluster !== null && formerCluster !== about.clusterId)
    notes.push(`the backup is of cluster ${about.clusterId}, but ${name} last belonged to ${formerCluster}`);
  // The node may have missed many of its cluster's last writes, so the new revision must be well above its old one.
  const leadMin = Math.min(restore.bumpRevision, BUMP_REVISION) / 10;
  if (formerRevision > 0 && revision < formerRevision + leadMin) {
    const enough = (Math.round(formerRevision / BUMP_REVISION) + 1) * BUMP_REVISION;
    notes.push(
      `${name} had reached revision ${formerRevision}, so fencing tokens may repeat. To keep them rising, ` +
        `restore every member again with --bump-revision ${enough}`,
    );
  }
  const omitted = initialCluster.filter((listed) => !members.some((member) => member.name === listed.name));
  if (omitted.length > 0) {
    const names = omitted.map((member) => member.name).join(", ");
    notes.push(
      `the settings also list ${names}, which ${name} last did not know as members; --initial-cluster chooses the members`,
    );
  }
  return { restored, name, dataDir, members, notes };
}

/**
 * Rewrites the settings that would keep the restored cluster from forming: the old cluster id, and old addresses, which
 * would override the restored ones at the first start. It sets `join` instead, because a node with neither data nor a
 * cluster id could otherwise form a new cluster.
 */
function fitSettings(path: string, members: readonly InitialMember[]): string[] {
  const given = (option: string): string | null =>
    openConfigFile(path, undefined)?.given(option)?.text ?? null;
  const hasOldId = given("clusterId") !== null;
  const hasOldAddress = (parseMembers(given("initialCluster") ?? "") ?? []).some((listed) =>
    members.some((member) => member.name === listed.name && entryOf(member) !== entryOf(listed)),
  );
  if (!hasOldId && !hasOldAddress) return [];
  const list = members.map(entryOf);
  const changes = {
    "cluster-id": undefined,
    init: undefined,
    join: true,
    ...(hasOldAddress ? { "initial-cluster": list } : {}),
  };
  const what = [
    ...(hasOldId ? ['"join: true" in place of the old cluster-id'] : []),
    ...(hasOldAddress ? [`${list.join()} as initial-cluster`] : []),
  ].join(", and ");
  try {
    writeFileSync(path, changedSettings(path, changes), { flush: true });
  } catch (error) {
    throw usageError(
      `the data is restored, but ${path} still needs ${what} (${(error as Error).message})`,
      "BAD_OUTPUT",
    );
  }
  return [`${path} now has ${what}`];
}

function entryOf({ host, name, port, witness }: InitialMember): string {
  return `${name}=${addressOf(host, port)}${witness ? "/witness" : ""}`;
}
