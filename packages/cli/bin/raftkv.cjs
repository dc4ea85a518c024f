#!/usr/bin/env node
// CommonJS on purpose: it is read synchronously, so nothing has used libuv's pool before its size is set. LevelDB's work and the log's fsync
// share it, and four threads are too few for both (J).
"use strict";
process.env.UV_THREADPOOL_SIZE ??= "8";
// Node.js 22 keeps what it compiled: a tenth of the time to start.
require("node:module").enableCompileCache?.();
// In a checkout, a command that somebody typed waits for the build, or mends it. Programs start this file by its path, and are not held up.
const beforeCommand = `${__dirname}/../../../scripts/checkout/before-command.mjs`;
if (process.argv[1].endsWith("/raftkv") && require("node:fs").existsSync(beforeCommand))
  require("node:child_process").spawnSync(process.execPath, [beforeCommand], { stdio: ["ignore", 2, 2] });
import("../dist/main.js").catch((error) => {
  // Not built, or built badly. Node.js would end with 1, which is an answer here.
  console.error(error);
  process.exitCode = 70;
});
