import { existsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, sep } from "node:path";
import { syncDirectory } from "../records/durable-file.js";
import { DataDirectoryError } from "../../base/errors.js";
import { visible } from "../../base/visible-text.js";
import { holdsData } from "../../settings/holds-data.js";
import { listedPoints, mountedPoints, readMountTables, resolveLinks } from "./mounts.js";
import type { MountTables } from "./mounts.js";

// A directory whose disk is not mounted looks unused, or shows an old copy of the data (R25). To detect this, the node
// puts a marker file next to each mount point, outside the disk. Only the marker's existence matters.

const MARKER_TEXT =
  "raftkv stores data on the disk mounted next to this file, and will not start a node there while it is unmounted.\n" +
  "Remove this file if that directory is no longer meant to be a mount point.\n";

/** `/mnt/disk` -> `/mnt/.disk.raftkv-mount`. */
export function markerOf(mountPoint: string): string {
  return join(dirname(mountPoint), `.${basename(mountPoint)}.raftkv-mount`);
}

/** Returns the directory and its ancestors except the root, nearest first. */
function pathsUpFrom(directory: string): readonly string[] {
  const paths: string[] = [];
  for (let at = resolveLinks(directory); dirname(at) !== at; at = dirname(at)) paths.push(at);
  return paths;
}

/**
 * Returns the paths at which a separate disk for the log may be mounted: `<dataDir>/wal` and its ancestors, with
 * symbolic links resolved. `dataDir` and its own ancestors are left out.
 */
function logOnlyPaths(dataDir: string): readonly string[] {
  const dataPaths = pathsUpFrom(dataDir);
  return pathsUpFrom(join(dataDir, "wal")).filter((path) => !dataPaths.includes(path));
}

/** Describes the first of `paths` that should be a mount point but is not, or returns null. */
function describeMissingMount(paths: readonly string[], tables: MountTables): string | null {
  // Without a mount table, as outside Linux, nothing can be checked.
  if (tables.mountinfo === "") return null;
  const mounted = mountedPoints(tables);
  const fstabPoints = listedPoints(tables);
  for (const path of paths.filter((candidate) => !mounted.has(candidate))) {
    const marker = markerOf(path);
    if (existsSync(marker))
      return `${path} was a mount point but is not mounted now: mount its disk, or remove ${marker} if it no longer has one`;
    if (fstabPoints.has(path))
      return `${path} is a mount point in /etc/fstab but is not mounted now: mount its disk, or remove that line`;
  }
  return null;
}

/**
 * Checks that the disks of a data directory are mounted. It changes nothing.
 * @throws {DataDirectoryError} NOT_MOUNTED if one is not.
 */
export function demandMounted(dataDir: string, tables: MountTables = readMountTables()): void {
  const problem = describeMissingMount([...pathsUpFrom(dataDir), ...logOnlyPaths(dataDir)], tables);
  if (problem === null) return;
  const found = holdsData(dataDir) ? "may hold an old copy of its data" : "holds no data";
  throw new DataDirectoryError("NOT_MOUNTED", visible(`${dataDir} ${found}, and ${problem}`));
}

/**
 * If the node belongs to a cluster that `npm start` created, returns the directory in which `npm start` ran, and its
 * ancestors. These paths need no markers: if one of them were unmounted, `npm start` could not be run there at all.
 */
function pathsAboveLocalCluster(dataDir: string): readonly string[] {
  const cluster = dirname(dataDir);
  const isLocal = basename(cluster) === ".raftkv" && existsSync(join(cluster, "cluster.json"));
  return isLocal ? pathsUpFrom(dirname(cluster)) : [];
}

/** Returns the mount points to mark. Shared temporary file systems such as /tmp and /dev/shm are left out. */
function pointsToMark(dataDir: string, tables: MountTables): readonly string[] {
  const mounted = mountedPoints(tables);
  const realDataDir = resolveLinks(dataDir);
  const tmpPaths = realDataDir.startsWith(resolveLinks(tmpdir()) + sep) ? pathsUpFrom(tmpdir()) : [];
  const exemptPaths = [...tmpPaths, ...pathsAboveLocalCluster(dataDir)];
  return [...logOnlyPaths(dataDir), ...pathsUpFrom(dataDir)].filter((path) => {
    const isExempt = exemptPaths.includes(path) || (path !== realDataDir && mounted.get(path) === "tmpfs");
    return mounted.has(path) && !isExempt;
  });
}

/**
 * Writes a marker next to each mount point above the data. Failure is not fatal, since the user may lack permission.
 * @returns a warning if the nearest mount point has neither a marker nor an entry in fstab.
 */
export function markMounts(dataDir: string, tables: MountTables = readMountTables()): readonly string[] {
  const points = pointsToMark(dataDir, tables);
  // All markers are written, but only a failure at the nearest mount point is reported.
  const [nearestFailure = null] = points.map((point) => writeMarker(markerOf(point)));
  const [nearest = ""] = points;
  if (nearestFailure === null || listedPoints(tables).has(nearest)) return [];
  return [
    visible(
      `${nearest} is a mount point, but the marker ${markerOf(nearest)} cannot be created (${nearestFailure}): without that disk this ` +
        "node would start empty. Remove --init and --join after the first start, or create that file, which may be empty",
    ),
  ];
}

/** Returns null if the marker exists or was written durably, otherwise the error code. */
function writeMarker(marker: string): string | null {
  if (existsSync(marker)) return null;
  try {
    writeFileSync(marker, MARKER_TEXT, { flag: "wx", flush: true });
    syncDirectory(dirname(marker));
    return null;
  } catch (error) {
    const { code = "EIO" } = error as NodeJS.ErrnoException;
    // EEXIST means that another node on the same disk wrote the marker first.
    return code === "EEXIST" ? null : code;
  }
}
