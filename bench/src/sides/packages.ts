import { execFile } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { homedir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

/** Installs a peer's packages from npm into the user's cache, unless they are there, and returns their `require`. */
export async function installed(packages: readonly string[]): Promise<NodeJS.Require> {
  const folder = join(
    process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"),
    "raftkv",
    packages.join("-"),
  );
  if (!existsSync(join(folder, "installed"))) {
    process.stderr.write(`installing ${packages.join(" and ")} in ${folder}\n`);
    mkdirSync(folder, { recursive: true });
    await promisify(execFile)("npm", [
      "install",
      "--prefix",
      folder,
      "--ignore-scripts",
      "--no-audit",
      ...packages,
    ]);
    writeFileSync(join(folder, "installed"), "");
  }
  return createRequire(join(folder, "index.js"));
}
