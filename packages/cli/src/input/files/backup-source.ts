// Opens the continuous backup that a LOCATION argument names. A location has one folder for each cluster that has
// backed up there, named by the cluster's id. A restore creates a new cluster, so there may be several to choose from.
import { createReadStream, existsSync, mkdtempSync, readdirSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type * as NodePackage from "@raftkv/node";
import type { ClusterBackup, Fetched, Point, Work } from "@raftkv/node";
import { locationOf } from "@raftkv/node/internal/light";
import { visible } from "@raftkv/node/visible-text";
import type { Argv } from "yargs";
import type { Context, ExitCode } from "@raftkv/base/command";
import { removingAfterwards } from "@raftkv/launcher";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { withNodeErrors } from "../../base/node-errors.js";
import { bytesProgress } from "../../output/progress-lines.js";
import { KEY_VARIABLE, findKeyFile } from "./backup-key.js";
import type { KeyFileArguments } from "./backup-key.js";
import { exactTimestamp, shownTimestamp } from "../timestamp.js";
import { textOption } from "../shared-options.js";
import { withSnapshotFile } from "./snapshot-file.js";

export interface BackupArguments extends KeyFileArguments {
  readonly cluster: string | undefined;
  /** The node that is being restored, with its last cluster. `backupTo` is known only from a settings file. */
  readonly own?: {
    readonly clusterId: string | null;
    readonly peer: string;
    readonly backupTo?: string | null;
  };
}

export interface OpenBackup {
  /** The node package, which is loaded lazily. */
  readonly node: typeof NodePackage;
  readonly url: string;
  readonly clusters: readonly ClusterBackup[];
  readonly backup: ClusterBackup;
  readonly folder: ReturnType<NodePackage.Destination["folder"]>;
  /** The revision or time to restore, or null for the latest moment. */
  readonly point: Point;
  readonly work: Work;
  /** Whether the command chose the cluster by itself. */
  readonly isGuess: boolean;
  /** A message if the newest cluster was skipped because it has no complete snapshot, and otherwise null. */
  readonly unfinished: string | null;
}

const CLUSTER_FOLDER = /^[\da-f]{32}$/;
const READ_BYTES = 1024 * 1024;
/** A backup error with any other code is a usage error. */
const EXIT_BY_CODE: Readonly<Record<string, ExitCode>> = {
  BACKUP_UNAVAILABLE: EXIT.unavailable,
  BACKUP_DAMAGED: EXIT.negative,
  BACKUP_DIVERGED: EXIT.negative,
  BACKUP_GAP: EXIT.negative,
};

export function backupOptions<T>(parser: Argv<T>) {
  return parser
    .option("backup-key-file", textOption("the keys that encrypt the backup", `$${KEY_VARIABLE}`))
    .option("config", textOption("a node's settings file, which names the keys"))
    .option("cluster", textOption("the beginning of a cluster's id, if the location holds several"));
}

/**
 * Runs `body` with the clusters in a location. Naming a cluster's folder selects that cluster in the parent location.
 */
export async function withCatalog<T>(
  context: Context,
  typed: string,
  body: (
    catalog: Pick<OpenBackup, "node" | "url" | "clusters"> & { readonly cluster: string | null },
  ) => Promise<T>,
  depth: "names" | "sizes" = "names",
): Promise<T> {
  const node = await import("@raftkv/node");
  const list = (url: string): Promise<ClusterBackup[]> => {
    const location = new node.RetryingLocation(node.openLocation(url, context.env));
    return node.catalogOf(location, depth).finally(() => location.close());
  };
  try {
    const url = locationOf({ setting: "LOCATION", text: typed }, context);
    const clusters = await list(url);
    const folder = clusters.length === 0 ? asClusterFolder(url) : null;
    if (folder === null) return await body({ node, url, clusters, cluster: null });
    const { cluster, parentUrl } = folder;
    return await body({ node, url: parentUrl, clusters: await list(parentUrl), cluster });
  } catch (error) {
    throw asCliError(error);
  }
}

/** Gives an error of the backup its exit code, and returns any other as it is. */
export function asCliError(error: unknown): unknown {
  const { code = "", message, name } = error as NodeJS.ErrnoException;
  return name === "BackupError" ? new CliError(code, EXIT_BY_CODE[code] ?? EXIT.usage, message) : error;
}

/** Splits a URL whose path ends in a cluster's id. Returns null for any other. */
function asClusterFolder(url: string): { readonly parentUrl: string; readonly cluster: string } | null {
  const [, parent = "", cluster, query = ""] = /^([^?]+)\/([\da-f]{32})\/?(\?.*)?$/.exec(url) ?? [];
  return cluster === undefined ? null : { parentUrl: parent + query, cluster };
}

/** Runs `body` with one cluster's backup, and with a temporary directory and a progress bar for replaying it. */
export function withBackup<T>(
  context: Context,
  argv: BackupArguments & { readonly location: string },
  { doing, point }: { readonly doing: string; readonly point: Point },
  body: (opened: OpenBackup) => Promise<T>,
): Promise<T> {
  return withCatalog(context, argv.location, async ({ cluster, clusters, node, url }) => {
    const requestedCluster = argv.cluster === undefined ? cluster : argv.cluster.trim().toLowerCase();
    const backup = node.choose(url, clusters, { cluster: requestedCluster, point });
    const destination = new node.Destination(url, findKeyFile(context, argv), context.env);
    const onWarning = (text: string): void => void context.err.write(`warning: ${visible(text)}\n`);
    const newest = clusters.at(-1);
    const unfinished =
      requestedCluster === null && point === null && newest !== backup
        ? `cluster ${newest?.clusterId} wrote here later, but cannot be restored: it has no complete snapshot`
        : null;
    const progress = bytesProgress(context, doing);
    try {
      return await withScratch((directory) => {
        const work = {
          directory,
          onWarning,
          onProgress: (bytes: number, total: number) => progress.at(bytes, total),
        };
        return body({
          node,
          url,
          clusters,
          backup,
          folder: destination.folder(backup.clusterId),
          point,
          work,
          unfinished,
          isGuess: requestedCluster === null,
        });
      });
    } finally {
      progress.end();
      destination.location.close();
    }
  });
}

/** Runs `body` with a path in a temporary directory that only this user can read. */
export function withScratch<T>(body: (path: string) => Promise<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), "raftkv-backup-"));
  return removingAfterwards(directory, async () => {
    try {
      return await body(join(directory, "scratch"));
    } catch (error) {
      const { message } = error as Error;
      if (!message.includes(directory) || !/no space|quota/i.test(message)) throw error;
      throw usageError(
        `${tmpdir()} is too small for a copy of the data: set TMPDIR to a larger disk`,
        "NO_SPACE",
      );
    }
  });
}

/** Whether an argument that may also be a snapshot file names a backup's location. */
export function isLocation({ cwd }: Context, typed: string): boolean {
  const text = typed.trim();
  if (/^["']?(?:s3|https?):\/\//i.test(text)) return true;
  // An empty directory is probably a location whose disk is not mounted.
  return holdsBackup(resolve(cwd, text.replace(/^file:\/\//i, "")), { orNothing: text !== "" });
}

/** Whether the directory contains a cluster's folder, or is one. With `orNothing`, an empty directory counts too. */
export function holdsBackup(path: string, { orNothing = false } = {}): boolean {
  try {
    const names = readdirSync(path).filter((name) => name !== "lost+found");
    return (
      (orNothing && names.length === 0) ||
      [...names, path.slice(-32)].some((name) => CLUSTER_FOLDER.test(name))
    );
  } catch {
    return false;
  }
}

/** Refuses to fall back to an older cluster without --cluster, since that one may have been abandoned on purpose. */
export function requireLatest({ backup, unfinished }: OpenBackup): void {
  if (unfinished === null) return;
  const advice = `--cluster ${backup.clusterId} takes the one before it`;
  throw new CliError("BACKUP_GAP", EXIT.negative, `${unfinished}. ${advice}`);
}

/**
 * Handles a guessed cluster that may be a copy, such as a staging cluster, rather than the node's own (B15). In the
 * node's own location this throws BACKUP_AMBIGUOUS. In any other it only warns, since the user asked for that data.
 */
function refuseOrWarnOfCopy(
  { backup, clusters, url, work }: OpenBackup,
  argv: BackupArguments,
  formerClusterId: string | null,
): void {
  const doubt =
    formerClusterId === null
      ? "it is a copy of this node's cluster that ran on other machines"
      : `this node belonged to ${formerClusterId}`;
  const text = `cluster ${backup.clusterId} wrote to ${url} last, but ${doubt}`;
  // Without a settings file, the node's location is unknown, and one with several clusters is taken for it.
  const isOwnLocation = argv.own?.backupTo === undefined ? clusters.length > 1 : argv.own.backupTo === url;
  // A location that holds the node's former cluster is its own, by whatever path it is reached.
  if (!isOwnLocation && formerClusterId === null) return work.onWarning(text);
  throw usageError(`${text}. See \`raftkv backup list\`, and choose one with --cluster`, "BACKUP_AMBIGUOUS");
}

/** Says which moment of the backup was taken, since it may be earlier than the one that was asked for. */
export function reachedText({ clusterId, isTimeExact, revision, timeMs }: Fetched, point: Point): string {
  const reached = `revision ${revision} of cluster ${clusterId}, as of ${exactTimestamp(new Date(timeMs))}`;
  if (!isTimeExact)
    return `${reached}, a time that other changes may share: name the revision to get this state again`;
  const isShort = point instanceof Date && timeMs < point.getTime();
  return isShort ? `${reached}, where the backup ends; ${shownTimestamp(point)} was asked for` : reached;
}

export interface FromBackup extends Fetched {
  /** The highest revision in the location (B9). */
  readonly highestRevision: number;
}

/** Runs `body` with the path of a plain snapshot: the named file, or one that is fetched from the named location. */
export function withSnapshotOf<T>(
  context: Context,
  argv: BackupArguments & { readonly location: string },
  point: Point,
  body: (path: string, fetched: FromBackup | null) => Promise<T>,
): Promise<T> {
  if (!isLocation(context, argv.location))
    return withSnapshotFile(context, argv.location, (path) => {
      if (point === null && argv.cluster === undefined) return body(path, null);
      throw usageError(
        "a snapshot file holds one moment: --at, --revision and --cluster need a backup's location",
      );
    });
  return withScratch(async (path) => {
    const fetched = await withBackup(context, argv, { doing: "replaying", point }, (opened) =>
      fetchInto(path, opened, argv),
    );
    context.err.write(`taking ${reachedText(fetched, point)}\n`);
    return body(path, fetched);
  });
}

async function fetchInto(path: string, opened: OpenBackup, argv: BackupArguments): Promise<FromBackup> {
  requireLatest(opened);
  const { backup, clusters, isGuess, node, work } = opened;
  const formerCluster = clusters.find(({ clusterId }) => clusterId === argv.own?.clusterId);
  // The guess is doubtful if it began after the node's own cluster, or (below) if it ran on other machines.
  if (isGuess && formerCluster !== undefined && backup.fromMs > formerCluster.fromMs)
    refuseOrWarnOfCopy(opened, argv, formerCluster.clusterId);
  const file = await open(path, "wx", 0o600);
  try {
    const snapshot = await node.fetchSnapshot(opened, work, (piece) => file.writeFile(piece));
    if (isGuess && node.isCopyFor(snapshot.record, argv.own?.peer ?? ""))
      refuseOrWarnOfCopy(opened, argv, null);
    return { ...snapshot, highestRevision: node.highestRevision(clusters, snapshot.revision) };
  } finally {
    await file.close();
  }
}

/** Like `withSnapshotOf`, but runs `body` with the snapshot opened as a store. It also reads a stopped node's data. */
export async function withStoreOf<T>(
  context: Context,
  argv: BackupArguments & { readonly location: string },
  point: Point,
  body: (replay: NodePackage.Replay) => Promise<T>,
): Promise<T> {
  const dataDir = resolve(context.cwd, argv.location);
  if (point === null && existsSync(join(dataDir, "node.json"))) {
    const { withNodeState } = await import("@raftkv/node");
    context.err.write(
      "taking the end of this node's log, whose last writes may never have been acknowledged\n",
    );
    // Only the errors of opening are the node's. Those of `body`, such as a closed pipe, keep their meaning.
    const read = await withNodeErrors(() =>
      withNodeState(dataDir, (replay) => Promise.allSettled([body(replay)])),
    );
    if (read[0].status === "rejected") throw read[0].reason;
    return read[0].value;
  }
  return withSnapshotOf(context, argv, point, (path) =>
    withScratch(async (directory) => {
      const replay = await replayFile(context, path, directory);
      try {
        return await body(replay);
      } finally {
        await replay.close();
      }
    }),
  );
}

async function replayFile(context: Context, path: string, directory: string): Promise<NodePackage.Replay> {
  const { Replay } = await import("@raftkv/node");
  const progress = bytesProgress(context, "reading");
  const total = statSync(path).size;
  let done = 0;
  const onBytes = (bytes: number): void => progress.at((done += bytes), total);
  const input = createReadStream(path, { highWaterMark: READ_BYTES });
  return Replay.ofFile(path, input, { directory, onBytes })
    .catch((error: NodeJS.ErrnoException) => {
      throw error.code === "SNAPSHOT_DAMAGED"
        ? new CliError(error.code, EXIT.negative, error.message)
        : error;
    })
    .finally(() => progress.end());
}
