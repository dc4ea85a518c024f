// The README's commands may need Node.js, npm and `sh`, and nothing else. This file makes a machine that has no more.
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { copyCheckout } from "../package/fresh.mjs";
import { Skipped, userEnvironment } from "../package/steps.mjs";

/** Leaves `path` as a ZIP file and Finder may: without links and run bits, and with a `.DS_Store` in every folder. */
function asDownloaded(path) {
  const stats = lstatSync(path);
  if (stats.isDirectory()) {
    for (const name of readdirSync(path)) asDownloaded(join(path, name));
    writeFileSync(join(path, ".DS_Store"), "\0");
  } else if (stats.isSymbolicLink()) {
    const target = readlinkSync(path);
    rmSync(path);
    writeFileSync(path, target);
  } else chmodSync(path, 0o644);
}

/**
 * Copies the checkout into `folder`, and resolves with its shell. The PATH has the three programs and `more`, which are
 * looked for in `tools` first.
 */
export async function bareCheckout(folder, { more = [], tools = [] } = {}) {
  const [cwd, programs] = [await copyCheckout(join(folder, "raftkv")), join(folder, "programs")];
  asDownloaded(cwd);
  // The wrappers of a version manager may need other programs, so Node.js's own folder comes before them.
  const env = userEnvironment([...tools, dirname(process.execPath)]);
  mkdirSync(programs);
  for (const name of ["node", "npm", "sh", ...more]) {
    const found = env.PATH.split(delimiter)
      .map((place) => join(place, name))
      .find(existsSync);
    if (found === undefined) throw new Skipped(`this machine lacks ${name}`);
    symlinkSync(found, join(programs, name));
  }
  return { cwd, env: { ...env, PATH: programs, LC_ALL: "C", npm_config_ignore_scripts: "true" } };
}
