// `snapshot restore` and `backup restore`. The source is a snapshot file or the location of a continuous backup. The
// target is a node with a settings file (--config), one member given by flags (--name), or a whole local cluster.
import { existsSync, readdirSync, statSync } from "node:fs";
import { resolve } from "node:path";
import type { InitialMember, RestoreOptions, Restored } from "@raftkv/node";
import { shellWord, visible } from "@raftkv/node/visible-text";
import {
  DEFAULT_DIRECTORY,
  checkWish,
  isForeignFile,
  makeDirectory,
  nodeDirectory,
  planCluster,
  readCluster,
  removeEmpty,
  splitAddress,
  untilSignalled,
  withClusterLock,
  writeCluster,
} from "@raftkv/launcher";
import type { ClusterState, ClusterWish } from "@raftkv/launcher";
import type { Context, ExitCode } from "@raftkv/base/command";
import { EXIT, counted, usageError } from "@raftkv/base/command";
import { directoryArgument } from "../../input/directory-argument.js";
import { wholeNumber } from "../../input/numbers.js";
import { say, sayJson } from "../../output/output.js";
import { readPointOf } from "../../connect/read-point.js";
import type { ReadPointArguments } from "../../connect/read-point.js";
import { isLocation, withCatalog, withSnapshotOf } from "../../input/files/backup-source.js";
import type { BackupArguments } from "../../input/files/backup-source.js";
import { bytesProgress } from "../../output/progress-lines.js";
import { addressOf } from "../../setup/machines.js";
import { asDamageError } from "./inspect.js";
import { beforeReplay, restoreWithSettings } from "./restore-node.js";

export interface RestoreArguments extends BackupArguments, ReadPointArguments {
  readonly file: string;
  readonly config: string | undefined;
  readonly dir?: string | undefined;
  readonly nodes?: string | undefined;
  readonly clientPort?: string | undefined;
  readonly peerPort?: string | undefined;
  readonly name: string | undefined;
  readonly dataDir: string | undefined;
  readonly initialCluster: string | undefined;
  readonly bumpRevision: string | undefined;
  readonly markCompacted: boolean;
  readonly holdExpiry: boolean;
  readonly control: boolean;
  readonly json: boolean;
  /** Set by `backup restore`, which refuses an unrelated cluster's data. `snapshot restore` only warns of it. */
  readonly isStrict?: boolean;
}

interface Placement {
  readonly members: readonly InitialMember[];
  readonly targets: readonly { readonly name: string; readonly dataDir: string }[];
}

export function restore(context: Context, typedArgv: RestoreArguments): Promise<ExitCode> {
  // A time such as "10m" would mean another moment on each member, so it is fixed here and printed for the others.
  const point = readPointOf(typedArgv);
  const argv = { ...typedArgv, at: point instanceof Date ? point.toISOString() : undefined };
  const { config, dataDir, initialCluster, name } = argv;
  if (config !== undefined) return restoreNode(context, argv, config);
  if (name === undefined && dataDir === undefined && initialCluster === undefined)
    return restoreCluster(context, argv);
  return restoreMember(context, argv);
}

export async function restoreBackup(
  context: Context,
  argv: Omit<RestoreArguments, "file"> & { readonly location: string },
): Promise<ExitCode> {
  const stats = statSync(resolve(context.cwd, argv.location), { throwIfNoEntry: false });
  const isFile = stats !== undefined && !stats.isDirectory();
  // An argument that is neither a file nor a backup is opened as a location, for its more helpful error.
  if (!isFile && argv.location !== "-" && !isLocation(context, argv.location))
    await withCatalog(context, argv.location, async ({ clusters, node, url }) =>
      node.choose(url, clusters, { cluster: null, point: null }),
    );
  return restore(context, { ...argv, file: argv.location, isStrict: true });
}

function refuseLocalOptions({ clientPort, dir, nodes, peerPort }: RestoreArguments, flag: string): void {
  const local = { "--dir": dir, "--nodes": nodes, "--client-port": clientPort, "--peer-port": peerPort };
  const localFlag = Object.entries(local).find(([, value]) => value !== undefined);
  if (localFlag !== undefined)
    throw usageError(`${localFlag[0]} applies to a local cluster, and cannot be used with ${flag}`);
}

/**
 * Checks that the backup's cluster, `source`, is the one that --cluster names, or else is in `lineage`: the node's own
 * cluster and those from which it was restored (B15).
 */
function approve(context: Context, argv: RestoreArguments, source: string, lineage: readonly string[]): void {
  const idPrefix = (argv.cluster ?? "").trim().toLowerCase();
  const sourceText = `the backup is of cluster ${source}`;
  if (!source.startsWith(idPrefix))
    throw usageError(`${sourceText}, and not of ${idPrefix}`, "BACKUP_MISSING");
  const isNamedByUser = idPrefix !== "";
  if (isNamedByUser || lineage.length === 0 || lineage.includes(source)) return;
  const text = `${sourceText}, but this node belongs to ${lineage[0]}, which is not known to descend from it`;
  if (argv.isStrict)
    throw usageError(`${text}. To take its data, give --cluster ${source}`, "BACKUP_AMBIGUOUS");
  context.err.write(`warning: ${visible(text)}\n`);
}

async function restoreNode(context: Context, argv: RestoreArguments, config: string): Promise<ExitCode> {
  refuseLocalOptions(argv, "--config");
  const overrides = { name: argv.name, dataDir: argv.dataDir, initialCluster: argv.initialCluster };
  const isFile = !isLocation(context, argv.file);
  // Replaying a location takes long, so the node is checked first. The check also returns the node's last cluster and
  // address, which help to tell its own backup from that of a copy.
  const { notes: replayNotes, ...identity } = isFile
    ? { notes: [] }
    : await beforeReplay(context, config, overrides, argv);
  // --cluster normally chooses within a location, and `withRestoreOptions` refuses it for a file. In `backup restore`
  // it is also the user's consent to another cluster's data, so with a file only `approve` gets to see it.
  const cluster = isFile && argv.isStrict ? undefined : argv.cluster;
  const approveSource = (source: string, lineage: readonly string[]): void =>
    approve(context, argv, source, lineage);
  const { dataDir, members, name, notes, restored } = await withRestoreOptions(
    context,
    { ...argv, ...identity, cluster },
    (options) => restoreWithSettings(context, config, overrides, options, approveSource),
  );
  const others = members.map((member) => member.name).filter((other) => other !== name);
  report(context, argv, restored, dataDir, [
    `restored ${name} in ${dataDir}`,
    others.length === 0
      ? `${name} is its only member. Start it.`
      : `Do the same for ${others.join(", ")}, with ${sameOptions(argv)}. Then start them all.`,
  ]);
  for (const note of [...notes, ...replayNotes]) context.err.write(`note: ${visible(note)}\n`);
  return EXIT.done;
}

async function restoreMember(context: Context, argv: RestoreArguments): Promise<ExitCode> {
  const { dataDir, initialCluster, name } = argv;
  if (name === undefined || dataDir === undefined || initialCluster === undefined)
    throw usageError(
      "--name, --data-dir and --initial-cluster must be given together to restore one member, unless --config names its settings",
    );
  refuseLocalOptions(argv, "--name");
  const { MEMBERS_ALLOWED, parseMembers } = await import("@raftkv/node");
  const members = parseMembers(initialCluster);
  if (members === null)
    throw usageError(`--initial-cluster is "${initialCluster}", but must be ${MEMBERS_ALLOWED}`);
  const path = directoryArgument(context, "--data-dir", dataDir);
  if (isLocation(context, argv.file)) await (await import("@raftkv/node")).requireEmptyDataDir(path);
  const targets = [{ name, dataDir: path }];
  const [peer = ""] = members
    .filter((member) => member.name === name)
    .map(({ host, port }) => addressOf(host, port));
  const restored = await withRestoreOptions(context, { ...argv, own: { clusterId: null, peer } }, (options) =>
    runRestore({ ...options, members, targets }),
  );
  report(context, argv, restored, path, [
    `restored ${name} in ${path}`,
    `Do the same for each member (${members.map((member) => member.name).join(", ")}), with ${sameOptions(argv)}. ` +
      "Put --join in place of any --cluster-id; then start them all.",
  ]);
  return EXIT.done;
}

async function restoreCluster(context: Context, argv: RestoreArguments): Promise<ExitCode> {
  const number = (option: string, text: string | undefined, from: number): number | null =>
    text === undefined ? null : wholeNumber(option, text, from);
  const wish: ClusterWish = {
    nodes: number("--nodes", argv.nodes, 1),
    clientPort: number("--client-port", argv.clientPort, 0),
    peerPort: number("--peer-port", argv.peerPort, 0),
  };
  checkWish(wish);
  const directory = directoryArgument(context, "--dir", argv.dir ?? DEFAULT_DIRECTORY);
  if (isLocation(context, argv.file)) requireEmpty(directory, argv.dir);
  const restored = await withRestoreOptions(context, argv, async (options) => {
    const createdDirectories = makeDirectory(directory);
    try {
      return await withClusterLock(directory, async () => {
        requireEmpty(directory, argv.dir);
        const state = await planCluster(wish);
        const result = await runRestore({ ...options, ...placementOf(directory, state) });
        // The cluster file is written last, and marks the nodes as initialized so that none starts empty (R25).
        const nodes = state.nodes.map((node) => ({ ...node, created: true }));
        writeCluster(directory, { ...state, nodes });
        return result;
      });
    } catch (error) {
      removeEmpty(createdDirectories);
      throw error;
    }
  });
  const dir = argv.dir === undefined ? "" : ` --dir ${shellWord(argv.dir)}`;
  report(context, argv, restored, directory, [
    `restored ${counted(wish.nodes ?? 3, "node")} in ${directory}`,
    "These are the nodes of a local cluster. To restore a deployed node instead, give --config with its settings.\n" +
      `Now type: ${context.commandName ?? "raftkv"} cluster start${dir}`,
  ]);
  return EXIT.done;
}

function requireEmpty(directory: string, typedDirectory: string | undefined): void {
  const name = typedDirectory ?? directory;
  if (readCluster(directory) !== null) {
    throw usageError(`${name} holds a cluster: restore into a new --dir`, "NOT_EMPTY");
  }
  const foreignEntry = existsSync(directory) ? readdirSync(directory).find(isForeignFile) : null;
  if (foreignEntry === null || foreignEntry === undefined) return;
  throw usageError(`${name} is not empty (${foreignEntry} …): restore into a new --dir`, "NOT_EMPTY");
}

function placementOf(directory: string, state: ClusterState): Placement {
  const members = state.nodes.flatMap(({ name, peer }) => {
    const address = splitAddress(peer);
    return address === null ? [] : [{ name, ...address, witness: false }];
  });
  return {
    members,
    targets: state.nodes.map(({ name }) => ({ name, dataDir: nodeDirectory(directory, name) })),
  };
}

async function runRestore(options: RestoreOptions): Promise<Restored> {
  return (await import("@raftkv/node")).restoreSnapshot(options);
}

function sameOptions({ at }: RestoreArguments): string {
  return at === undefined ? "the same backup and options" : `--at ${at} and the same other options`;
}

/** Opens the snapshot file, and runs `body` with the options that do not depend on the restore's target. */
function withRestoreOptions<T>(
  context: Context,
  argv: RestoreArguments,
  body: (options: Omit<RestoreOptions, keyof Placement>) => Promise<T>,
): Promise<T> {
  const { control, holdExpiry, markCompacted } = argv;
  const bumpRevision =
    argv.bumpRevision === undefined ? undefined : wholeNumber("--bump-revision", argv.bumpRevision, 0);
  const requestedOptions = { bumpRevision, control, holdExpiry, markCompacted };
  const source = { ...argv, location: argv.file };
  return withSnapshotOf(context, source, readPointOf(argv) || null, async (file, fetched) => {
    // `fetched` is null for a snapshot file.
    const options =
      fetched === null
        ? requestedOptions
        : {
            ...requestedOptions,
            highestRevision: fetched.highestRevision,
            markCompacted: markCompacted || bumpRevision === undefined,
          };
    const progress = bytesProgress(context, "restoring");
    try {
      return await untilSignalled(async (signal) => {
        const onProgress = (bytes: number, total: number): void => {
          // Throwing makes the restore remove its files, which would otherwise block the next restore.
          signal.throwIfAborted();
          progress.at(bytes, total);
        };
        const result = await body({ ...options, file, onProgress });
        if (signal.aborted) context.err.write("\nthe signal came too late: the snapshot has been restored\n");
        return result;
      });
    } catch (error) {
      throw asDamageError(error);
    } finally {
      progress.end();
    }
  });
}

function report(
  context: Context,
  argv: RestoreArguments,
  restored: Restored,
  directory: string,
  [summary = "", nextStep = ""]: readonly string[],
): void {
  const { about, floor, hash, index, keys, revision, source, stateHash } = restored;
  const { holdExpiry, json } = argv;
  const jumps = Number(argv.bumpRevision) !== 0;
  if (!jumps) context.err.write(`note: fencing tokens above ${revision} are given out again\n`);
  if (json) {
    sayJson(context, {
      directory,
      fromCluster: about.clusterId,
      index,
      revision,
      floor,
      keys,
      source,
      hash,
      stateHash,
    });
    return;
  }
  // `hash` is the hash of the restored keys and values, or null without --control. It is printed so that the user can
  // compare it with the output of `snapshot inspect`.
  const controlText = hash === null ? "" : `; controlled, hash ${hash}`;
  say(context, `${summary}: ${counted(keys, "key")} at revision ${revision}, index ${index}${controlText}`);
  say(
    context,
    `The backup was saved at ${about.savedAt}. With these options, its fingerprint on every member is ${source}.`,
  );
  say(context, `It is a new cluster: members and clients of ${about.clusterId} will not recognize it.`);
  if (jumps) say(context, "When it starts, its revision jumps above all earlier fencing tokens.");
  if (holdExpiry) say(context, "Nothing expires or is trimmed until: raftkv admin resume-expiry");
  say(context, nextStep);
}
