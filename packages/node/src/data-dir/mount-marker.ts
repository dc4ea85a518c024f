import { existsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, sep } from "node:path";
import { syncDirectory } from "./durable-file.js";
import { DataDirectoryError } from "../base/errors.js";
import { visible } from "../base/visible-text.js";
import { holdsData } from "../settings/holds-data.js";
import { listedPoints, mountedPoints, readMountTables, realPlace } from "./mounts.js";
import type { MountTables } from "./mounts.js";

// A directory whose disk is not mounted looks like one that was never used, and --init would begin a new cluster in it (R25).
// So a marker lies beside each mount point of the data, where it is seen without the disk. Only its name counts.

const MARKER_TEXT =
  "raftkv keeps data on what is mounted beside this file, and makes no new node there while nothing is mounted.\n" +
  "Remove this file if that directory is not to be a mount point any more.\n";

/** `/mnt/disk` -> `/mnt/.disk.raftkv-mount`. */
export function markerOf(mountPoint: string): string {
  return join(dirname(mountPoint), `.${basename(mountPoint)}.raftkv-mount`);
}

/** The directory and those above it, the nearest first, without the root. */
function placesOf(directory: string): readonly string[] {
  const places: string[] = [];
  for (let at = realPlace(directory); dirname(at) !== at; at = dirname(at)) places.push(at);
  return places;
}

/** The log may have a disk of its own. */
function placesOfLog(dataDir: string): readonly string[] {
  const shared = placesOf(dataDir);
  return placesOf(join(dataDir, "wal")).filter((place) => !shared.includes(place));
}

/** Says which of the places should be a mount point and is none; null when all is well. */
function missingMount(places: readonly string[], tables: MountTables): string | null {
  // Nobody can tell what is mounted.
  if (tables.mountinfo === "") return null;
  const mounted = mountedPoints(tables);
  const listed = listedPoints(tables);
  for (const place of places.filter((candidate) => !mounted.has(candidate))) {
    const marker = markerOf(place);
    if (existsSync(marker))
      return `${place} was a mount point and is none now: mount its disk, or remove ${marker} if it is to have none`;
    if (listed.has(place))
      return `${place} is a mount point in /etc/fstab and is none now: mount its disk, or take that line out`;
  }
  return null;
}

/**
 * Changes nothing. A directory that holds data is let be, and so is one that was emptied on its disk.
 * @throws {DataDirectoryError} NOT_MOUNTED: nothing is there, and the disk that it lies on is missing.
 */
export function demandMounted(dataDir: string, tables: MountTables = readMountTables()): void {
  for (const [directory, places] of [
    [dataDir, placesOf(dataDir)],
    [join(dataDir, "wal"), placesOfLog(dataDir)],
  ] as const) {
    const missing = holdsData(directory) ? null : missingMount(places, tables);
    if (missing !== null)
      throw new DataDirectoryError("NOT_MOUNTED", visible(`${directory} holds no data, and ${missing}`));
  }
}

/** What to tell of data that lies where a disk should cover it: it was moved there, or it is an old copy. */
export function remarksOnMounts(dataDir: string, tables: MountTables = readMountTables()): readonly string[] {
  const missing = missingMount([...placesOfLog(dataDir), ...placesOf(dataDir)], tables);
  return missing === null ? [] : [visible(`the data in ${dataDir} may be an old copy, since ${missing}`)];
}

/** `npm start` keeps its cluster in the folder in which it is typed, and nobody types in a folder whose disk is missing. */
function placesAboveLocalCluster(dataDir: string): readonly string[] {
  const cluster = dirname(dataDir);
  const isLocal = basename(cluster) === ".raftkv" && existsSync(join(cluster, "cluster.json"));
  return isLocal ? placesOf(dirname(cluster)) : [];
}

/** The mount points to remember. Whoever keeps a node in /tmp or /dev/shm for a test wants no marker beside these. */
function pointsToMark(dataDir: string, tables: MountTables): readonly string[] {
  const mounted = mountedPoints(tables);
  const real = realPlace(dataDir);
  const temporary = real.startsWith(realPlace(tmpdir()) + sep) ? placesOf(tmpdir()) : [];
  const others = [...temporary, ...placesAboveLocalCluster(dataDir)];
  return [...placesOfLog(dataDir), ...placesOf(dataDir)].filter((place) => {
    const isShared = others.includes(place) || (place !== real && mounted.get(place) === "tmpfs");
    return mounted.has(place) && !isShared;
  });
}

/**
 * Puts a marker beside each mount point that the data lies on. A node starts without one too: its user may write nowhere else.
 * @returns what to tell when nothing would show that the nearest disk is missing.
 */
export function markMounts(dataDir: string, tables: MountTables = readMountTables()): readonly string[] {
  const points = pointsToMark(dataDir, tables);
  const [failure = null] = points.map((point) => writeMarker(markerOf(point)));
  const [nearest = ""] = points;
  if (failure === null || listedPoints(tables).has(nearest)) return [];
  return [
    visible(
      `${nearest} is a mount point, and ${markerOf(nearest)} cannot be made to say so (${failure}): without that disk this ` +
        "node would begin anew. Take --init and --join out after the first start, or make that file, which may be empty",
    ),
  ];
}

/** Null: it is there, and durable. Else the code of what failed. */
function writeMarker(marker: string): string | null {
  if (existsSync(marker)) return null;
  try {
    writeFileSync(marker, MARKER_TEXT, { flag: "wx", flush: true });
    syncDirectory(dirname(marker));
    return null;
  } catch (error) {
    const { code = "EIO" } = error as NodeJS.ErrnoException;
    // Another node on that disk was quicker.
    return code === "EEXIST" ? null : code;
  }
}
