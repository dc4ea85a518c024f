import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, readdirSync, statSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { cpus, loadavg, release, totalmem } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Machine, Origin } from "./report/results.js";
import { measureRaw } from "./wal/raw-disk.js";

const SYNC_BYTES = 4096;
const PACKAGES = fileURLToPath(new URL("../../packages", import.meta.url));

export function describeThisRun(): Origin {
  return {
    at: new Date().toISOString(),
    commit: currentCommit(),
    source: hashOfProduct(),
    machine: describeThisMachine(),
  };
}

function describeThisMachine(): Machine {
  return {
    cpu: cpus()[0]?.model.trim() ?? "unknown",
    cores: cpus().length,
    memoryBytes: totalmem(),
    kernel: release(),
    node: process.versions.node,
    nodeBuild: describeNodeBuild(),
    loadBefore: loadavg()[0] ?? 0,
  };
}

/** Builds of one version differ in speed. A distribution's build links shared libraries, and the official one none. */
function describeNodeBuild(): string {
  const variables: Record<string, unknown> = process.config.variables;
  const isShared = Object.entries(variables).some(
    ([name, value]) => name.startsWith("node_shared") && value === true,
  );
  return isShared ? "a distribution's build, with shared libraries" : "a static build, like the official one";
}

/** Hashes the product's source as it is on the disk, so that a change of pages, tests or benchmarks keeps the hash. */
function hashOfProduct(): string {
  const files = readdirSync(PACKAGES)
    .flatMap((name) => ["src", "bin"].map((part) => join(PACKAGES, name, part)))
    .filter((folder) => existsSync(folder))
    .flatMap((folder) =>
      readdirSync(folder, { encoding: "utf8", recursive: true }).map((file) => join(folder, file)),
    )
    .filter((file) => !/\.(?:md|test\.ts)$/.test(file) && statSync(file).isFile());
  const hash = createHash("sha256");
  for (const file of files.sort()) hash.update(readFileSync(file));
  return hash.digest("hex").slice(0, 8);
}

/** Describes the working tree's commit, or returns "unknown" outside a git clone. */
function currentCommit(): string {
  try {
    return execFileSync("git", ["describe", "--always", "--dirty"], {
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    }).trim();
  } catch {
    return "unknown";
  }
}

/** Returns the number of synced 4 KiB writes per second that a single writer achieves on this disk. */
export async function measureDiskSyncs(parent: string, seconds: number): Promise<number> {
  const directory = await mkdtemp(join(parent, "disk-"));
  try {
    return await measureRaw(join(directory, "file"), { entryBytes: SYNC_BYTES, inFlight: 1, seconds });
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
