import { rm } from "node:fs/promises";
import { temporaryDirectory } from "@raftkv/kit";

const made: string[] = [];

/** A new directory, removed by `removeDirectories`. */
export async function makeDirectory({ disk = false } = {}): Promise<string> {
  const path = temporaryDirectory({ disk });
  made.push(path);
  return path;
}

/** For `afterEach`. */
export async function removeDirectories(): Promise<void> {
  for (const path of made.splice(0)) await rm(path, { recursive: true, force: true });
}
