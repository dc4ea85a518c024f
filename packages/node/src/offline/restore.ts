import { createReadStream, statSync } from "node:fs";
import { readdir, rm, rmdir } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import {
  SnapshotFileParser,
  Store,
  hashMetadata,
  hashWhole,
  inspectSnapshot,
  installSnapshot,
  receiveSnapshot,
} from "@raftkv/store";
import type { Checkpoint, SnapshotAbout, SnapshotWriter } from "@raftkv/store";
import { standbysIn } from "../backup/promise/record.js";
import { demandMounted, markMounts, markerOf } from "../data-dir/disks/mount-marker.js";
import { DataDirectoryError } from "../base/errors.js";
import { FIRST_GROUP } from "../group/open-group.js";
import { changedHead, replayedDigest, originOf } from "../group/snapshot/restored-head.js";
import { createDirectory, newRecord, saveRecord } from "../data-dir/identity.js";
import { ConfigurationError } from "../settings/settings.js";
import { refuseUnknown } from "../settings/unknown-settings.js";
import { requireWritable } from "../data-dir/disks/writable-directory.js";
import type { InitialMember } from "../settings/node-options.js";

const READ_BYTES = 1024 * 1024;

export interface RestoreOptions {
  /** The path of a file written by `raftkv snapshot save`. */
  readonly file: string;
  /** All members of the new cluster. */
  readonly members: readonly InitialMember[];
  /** The members whose data directories are created by this call. */
  readonly targets: readonly { readonly name: string; readonly dataDir: string }[];
  /** The least number of revisions to skip. The first leader jumps further, unless this is 0 (B9). */
  readonly bumpRevision?: number | undefined;
  /** A revision that the lost cluster is known to have reached after the snapshot. */
  readonly highestRevision?: number;
  /** Marks all older revisions as compacted, so that a client cannot resume a read or watch from the old cluster. */
  readonly markCompacted: boolean;
  /** Suspends expiry, trimming and age-based compaction until the operator resumes them. */
  readonly holdExpiry?: boolean;
  /** Verifies each new store by reading it back and comparing its hash with the snapshot's. */
  readonly control: boolean;
  /** `total` is the size of the file. With `control`, `bytes` also stands for the passes that verify. */
  readonly onProgress: (bytes: number, total: number) => void;
}

const OPTION_NAMES = Object.keys({
  file: true,
  members: true,
  targets: true,
  bumpRevision: true,
  highestRevision: true,
  markCompacted: true,
  holdExpiry: true,
  control: true,
  onProgress: true,
} satisfies Record<keyof RestoreOptions, true>);

export interface Restored {
  readonly about: SnapshotAbout;
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  readonly floor: number;
  readonly keys: number;
  /** A fingerprint of the snapshot and the restore options. Members form a cluster only if theirs are equal. */
  readonly source: string;
  /** The hash of the keys and values, as `inspectSnapshot` reports it. Null unless `control` was set. */
  readonly hash: string | null;
  /** The hash of the restored state, which omits the snapshot's sessions. Null unless `control` was set. */
  readonly stateHash: string | null;
}

interface CreatedDirectory {
  readonly dataDir: string;
  /** The outermost directory that the restore created, or null if all existed. */
  readonly outermost: string | null;
}

interface OpenTarget {
  readonly name: string;
  readonly dataDir: string;
  readonly groupDir: string;
  /** Null for a witness. */
  readonly writer: SnapshotWriter | null;
}

/**
 * Creates the data directories of a new cluster's members from a saved snapshot. `node.json` is written last, so `node
 * start` rejects a directory until all its contents are durable. A failed restore removes only the files it created.
 * @throws {SnapshotFileError} if the snapshot is damaged.
 * @throws {DataDirectoryError} FOREIGN_DATA if a directory is not empty.
 */
export async function restoreSnapshot(options: RestoreOptions): Promise<Restored> {
  refuseUnknown("restoreSnapshot()", options, OPTION_NAMES);
  const { members, targets } = options;
  for (const { name } of targets) {
    if (members.some((member) => member.name === name)) continue;
    const names = members.map((member) => member.name).join(", ");
    throw new ConfigurationError("--name", name, `one of --initial-cluster: ${names}`);
  }
  if (members.every(({ witness }) => witness)) {
    throw new ConfigurationError("--initial-cluster", null, "a cluster needs a member with data");
  }
  for (const { dataDir } of targets) {
    demandMounted(resolve(dataDir));
    requireWritable(resolve(dataDir));
    await requireEmptyDataDir(dataDir);
  }
  const createdDirs: CreatedDirectory[] = [];
  const openTargets: OpenTarget[] = [];
  try {
    for (const { dataDir, name } of targets) {
      createdDirs.push({ dataDir, outermost: createDirectory(resolve(dataDir)) });
      openTargets.push(await openTarget({ name, dataDir }, members));
    }
    const restored = await fillTargets(options, openTargets);
    // The warnings that `markMounts` returns are ignored, because the node logs them when it starts.
    for (const { dataDir } of targets) markMounts(resolve(dataDir));
    return restored;
  } catch (error) {
    for (const { writer } of openTargets) await writer?.abort();
    // Clean up in reverse order, because the first target may have created the common parent directory.
    for (const directory of createdDirs.toReversed()) await removeCreated(directory);
    throw error;
  }
}

/** Removes a failed restore's files. The directory was empty or missing before, so no other node's files are lost. */
async function removeCreated({ dataDir, outermost }: CreatedDirectory): Promise<void> {
  for (const name of ["node.json.tmp", "node.json", join("groups", String(FIRST_GROUP))])
    await rm(join(dataDir, name), { recursive: true, force: true });
  // The folder stays if it is a mount point, and a witness has none.
  await rmdir(join(dataDir, "groups")).catch(() => undefined);
  if (outermost === null) return;
  try {
    let at = resolve(dataDir);
    await rmdir(at);
    for (; at !== outermost; at = dirname(at)) await rmdir(dirname(at));
  } catch (error) {
    // Another process has put files there, so the directory stays.
    if ((error as NodeJS.ErrnoException).code !== "ENOTEMPTY") throw error;
  }
}

/** Lists a directory, without the `lost+found` that every new file system has. */
async function namesIn(directory: string): Promise<readonly string[]> {
  const names = await readdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return [];
    throw error;
  });
  return names.filter((name) => name !== "lost+found");
}

export async function requireEmptyDataDir(dataDir: string): Promise<void> {
  const allowedNames: string[] = [];
  // These two are allowed if they are empty, because each may be the mount point of a disk of its own.
  for (const part of ["wal", "groups"]) {
    const path = join(dataDir, part);
    const isFolder = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
    if (isFolder && (await namesIn(path)).length === 0) allowedNames.push(part, basename(markerOf(path)));
  }
  const foreignNames = (await namesIn(dataDir)).filter((name) => !allowedNames.includes(name));
  if (foreignNames.length === 0) return;
  throw new DataDirectoryError(
    "FOREIGN_DATA",
    `${dataDir} is not empty (${foreignNames[0]} …): a snapshot is restored into a new directory`,
  );
}

async function openTarget(
  { name, dataDir }: { readonly name: string; readonly dataDir: string },
  members: readonly InitialMember[],
): Promise<OpenTarget> {
  const groupDir = join(dataDir, "groups", String(FIRST_GROUP));
  const isWitness = members.some((member) => member.name === name && member.witness);
  if (isWitness) return { name, dataDir, groupDir, writer: null };
  createDirectory(groupDir);
  return { name, dataDir, groupDir, writer: await receiveSnapshot(groupDir) };
}

async function fillTargets(options: RestoreOptions, openTargets: readonly OpenTarget[]): Promise<Restored> {
  const { control, file, onProgress } = options;
  const fileBytes = statSync(file).size;
  const storeCount = openTargets.filter(({ writer }) => writer !== null).length;
  const report = progressReports(options, fileBytes, storeCount);
  const inspection = control ? await inspectSnapshot(file, report.inspected) : null;
  const contentsHash = inspection?.hash ?? null;
  const parser = await readInto(file, openTargets, report.written);
  const { about, digest, head } = parser;
  if (about === null || digest === null || head === null) throw new Error("a snapshot that ended is whole");
  const newHead = await changedHead(head, options);
  for (const { groupDir, writer } of openTargets) {
    if (writer === null) continue;
    await writer.finish(() => newHead);
    await installSnapshot(groupDir);
  }
  const stateHash =
    contentsHash === null ? null : await verifyStores(openTargets, newHead, contentsHash, report.verified);
  const { index, term, revision, floor, keys } = newHead;
  const identity = about.isReplayed === true ? replayedDigest(about.clusterId, head) : digest;
  const origin = originOf(identity, newHead, {
    isHeld: options.holdExpiry === true,
    jumps: options.bumpRevision !== 0,
  });
  // This is the caller's last chance to give up, which it does by throwing.
  onProgress(fileBytes, fileBytes);
  for (const { name, dataDir } of openTargets) {
    saveRecord(
      dataDir,
      newRecord(name, options.members, {
        restored: {
          ...origin,
          jumpsAbove: options.highestRevision ?? 0,
          ...standbysIn(head, about.clusterId),
        },
      }),
    );
  }
  return { about, index, term, revision, floor, keys, source: origin.source, hash: contentsHash, stateHash };
}

/**
 * Returns a progress callback for each phase of a restore. Progress is counted in passes over the data, and reported as
 * a share of the file's size. Writing a store is one pass. Verification (`control`) adds one for the file and one for
 * each store, as each takes about as long.
 */
function progressReports({ control, onProgress }: RestoreOptions, fileBytes: number, storeCount: number) {
  const inspectionPasses = control ? 1 : 0;
  const passes = control ? 2 * storeCount + 1 : storeCount;
  const report = (passesDone: number): void =>
    onProgress(Math.round((fileBytes * passesDone) / Math.max(passes, 1)), fileBytes);
  return {
    inspected: (bytes: number): void => report(bytes / fileBytes),
    written: (bytes: number): void =>
      report(inspectionPasses + (Math.max(storeCount, 1) * bytes) / fileBytes),
    verified: (stores: number): void => report(inspectionPasses + storeCount + stores),
  };
}

/** Reads only the file's beginning. Returns null if that is cut short, which the restore then reports. */
export async function clusterOfFile(file: string): Promise<string | null> {
  const parser = new SnapshotFileParser(file, { chunk: () => undefined });
  for await (const piece of createReadStream(file)) {
    parser.push(piece as Buffer);
    if (parser.about !== null) return parser.about.clusterId;
  }
  return null;
}

async function readInto(
  file: string,
  openTargets: readonly OpenTarget[],
  onRead: (bytes: number) => void,
): Promise<SnapshotFileParser> {
  let chunks: Buffer[] = [];
  const parser = new SnapshotFileParser(file, { chunk: ({ bytes }) => chunks.push(bytes) });
  const stream = createReadStream(file, { highWaterMark: READ_BYTES });
  let bytes = 0;
  for await (const piece of stream) {
    parser.push(piece as Buffer);
    for (const chunk of chunks) for (const { writer } of openTargets) await writer?.add(chunk);
    chunks = [];
    bytes += (piece as Buffer).length;
    onRead(bytes);
  }
  parser.end();
  return parser;
}

/** Opens each store as a node would, verifies its contents against the snapshot, and returns the state hash. */
async function verifyStores(
  openTargets: readonly OpenTarget[],
  head: Checkpoint,
  contentsHash: string,
  onVerified: (storeCount: number) => void,
): Promise<string> {
  let verified = 0;
  const expected = hashWhole(head, contentsHash, await hashMetadata(head.state, head.floor));
  for (const { dataDir, groupDir, writer } of openTargets) {
    if (writer === null) continue;
    const store = await Store.open(groupDir);
    try {
      const { hash } = await store.hashState((keys) => onVerified(verified + keys / Math.max(head.keys, 1)));
      verified += 1;
      onVerified(verified);
      if (hash === expected) continue;
      throw new DataDirectoryError(
        "DAMAGED",
        `${dataDir} does not match the snapshot: expected the hash ${expected}, found ${hash}`,
      );
    } finally {
      await store.close();
    }
  }
  return expected;
}
