import { accessSync, constants, statfsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

const IN_MEMORY = "/dev/shm";
const FREE_BYTES_MIN = 2 ** 30;

/**
 * These tests sync and remove tens of thousands of small files, and on a disk they mostly wait for that. No test can see
 * what a sync does, since power losses are played from a record of the calls. So they use memory, unless TMPDIR is set.
 */
function chooseParent(): string {
  if (process.env["TMPDIR"] !== undefined) return tmpdir();
  try {
    accessSync(IN_MEMORY, constants.W_OK);
    const { bavail, bsize } = statfsSync(IN_MEMORY);
    return bavail * bsize >= FREE_BYTES_MIN ? IN_MEMORY : tmpdir();
  } catch {
    return tmpdir();
  }
}

const parent = chooseParent();
const made: string[] = [];

/** A new directory, removed by `removeDirectories`. */
export async function makeDirectory(): Promise<string> {
  const path = await mkdtemp(join(parent, "raftkv-store-"));
  made.push(path);
  return path;
}

/** For `afterEach`. */
export async function removeDirectories(): Promise<void> {
  for (const path of made.splice(0)) await rm(path, { recursive: true, force: true });
}
