import { execFile } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { log } from "@raftkv/kit";

/** Before you raise the suite's version, check that it still names no address beyond loopback outside subscriptions. */
const LIBRARIES = [
  "@durable-streams/server-conformance-tests@0.3.6",
  "@durable-streams/client@0.2.7",
  "vitest@4.1.12",
];

export const FOLDER = join(
  process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"),
  "raftkv",
  "durable-streams",
);

/** Installs the libraries unless they are cached. Returns the reason if that fails, or null. */
export async function installLibraries(): Promise<string | null> {
  const marker = join(FOLDER, `installed-${LIBRARIES.map((name) => name.split("@").at(-1)).join("-")}`);
  if (existsSync(marker)) return null;
  log(`installing the protocol's suite and client in ${FOLDER}`);
  mkdirSync(FOLDER, { recursive: true });
  const args = ["install", "--prefix", ".", "--ignore-scripts", "--no-audit", ...LIBRARIES];
  try {
    await promisify(execFile)("npm", args, { cwd: FOLDER });
  } catch (error) {
    return `npm could not install the libraries: ${String(error)}`;
  }
  writeFileSync(marker, "");
  return null;
}
