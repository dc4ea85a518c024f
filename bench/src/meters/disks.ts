import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { promisify } from "node:util";

const run = promisify(execFile);

/** /proc/diskstats counts in sectors of this size, whatever the disk's real sector size is. */
const SECTOR_BYTES = 512;
const NAME = 2;
const SECTORS_WRITTEN = 9;

/**
 * Returns the bytes that all processes have written to disk since boot, or 0 without /proc. `write_bytes` in
 * /proc/PID/io is unsuitable, because it counts a whole folio whenever a few bytes become dirty. That overstates a
 * frequently synced log tenfold.
 */
export function writtenToDisks(isDisk: (name: string) => boolean = isHardware): number {
  let statistics: string;
  try {
    statistics = readFileSync("/proc/diskstats", "utf8");
  } catch {
    return 0;
  }
  return sumOf(statistics, isDisk);
}

/** Flushes all dirty pages to disk, if the `sync` program exists. */
export async function syncDisks(): Promise<void> {
  await run("sync").catch(() => undefined);
}

/** `isDisk` must reject partitions and virtual devices, whose writes would be counted twice. */
export function sumOf(statistics: string, isDisk: (name: string) => boolean): number {
  let sectors = 0;
  for (const line of statistics.split("\n")) {
    const fields = line.trim().split(/\s+/);
    if (isDisk(fields[NAME] ?? "")) sectors += Number(fields[SECTORS_WRITTEN]);
  }
  return sectors * SECTOR_BYTES;
}

function isHardware(name: string): boolean {
  return name !== "" && existsSync(`/sys/block/${name}/device`);
}
