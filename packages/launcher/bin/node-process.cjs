// Holds the settings of a node that V8 and the C library read only when a process starts.
"use strict";

/**
 * A node produces little garbage, so a larger young generation would cost about 30 MiB and gain nothing. V8 gets one
 * background thread instead of four, which would compete with each other on a machine with few cores.
 */
const V8_OPTIONS = ["--max-semi-space-size=4", "--v8-pool-size=1"];
/**
 * These fixed thresholds make glibc return more freed memory than its defaults do. The second is as large as LevelDB's
 * two write buffers, or every large value would need new pages. Other C libraries ignore the variable.
 */
const ALLOCATOR = "glibc.malloc.mmap_threshold=1048576:glibc.malloc.trim_threshold=4194304";

/** Returns the options for Node.js that a node still needs, and its environment. The user's own values win. */
function tuning(/** @type {NodeJS.ProcessEnv} */ env, /** @type {readonly string[]} */ execArgv = []) {
  const { GLIBC_TUNABLES: own = "", NODE_OPTIONS = "" } = env;
  const given = [NODE_OPTIONS, ...execArgv].join(" ").replaceAll("_", "-");
  return {
    options: V8_OPTIONS.filter((option) => !given.includes(option.split("=")[0])),
    // The last value of a tunable wins.
    env: { ...env, GLIBC_TUNABLES: own === "" ? ALLOCATOR : `${ALLOCATOR}:${own}` },
  };
}

/** Returns true if the caller passed a descriptor beyond the standard three. Node.js would close it at the restart. */
function hasInheritedDescriptor() {
  const namesOne = (/** @type {string | undefined} */ text) => /\/(?:dev|proc\/self)\/fd\//.test(text ?? "");
  if (process.argv.some(namesOne) || Object.values(process.env).some(namesOne)) return true;
  // Node.js itself has opened only pipes and event descriptors so far.
  for (let fd = 3; fd < 64; fd += 1) {
    try {
      const stats = require("node:fs").fstatSync(fd);
      if (stats.isFile() || stats.isDirectory() || stats.isSocket()) return true;
    } catch {
      // The descriptor is not open.
    }
  }
  return false;
}

/** Replaces this process with a tuned one that has the same pid. That needs Node.js 22.15 or later. */
function restartTuned() {
  const { argv, execArgv, execPath, platform, versions } = process;
  // The channel of `child_process.fork` would not survive.
  if (!("execve" in process) || platform === "win32" || "bun" in versions || "send" in process) return;
  const { env, options } = tuning(process.env, execArgv);
  // Only the options decide, because glibc may remove its variable, and the process would restart forever.
  if (options.length === 0 || !(process.permission?.has("child") ?? true)) return;
  if (hasInheritedDescriptor() || !require("node:worker_threads").isMainThread) return;
  process.execve(execPath, [execPath, ...options, ...execArgv, ...argv.slice(1)], env);
}

module.exports = { restartTuned, tuning };
