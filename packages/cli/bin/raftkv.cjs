#!/usr/bin/env node
// This file is CommonJS so that it loads synchronously and can size libuv's thread pool before its first use. LevelDB
// and the log's fsync share the pool, and the default of four threads is too few for both (J).
"use strict";
// A program after the dashes would inherit the variable.
if (process.argv[2] === "node" || !process.argv.includes("--")) process.env.UV_THREADPOOL_SIZE ??= "8";
// Log rotation sends these signals. Without a listener, the first opens Node.js's debugger and the second kills.
for (const signal of ["SIGUSR1", "SIGUSR2"]) process.on(signal, () => undefined);
// A launcher that loads this file must not run a second time.
if (require.main === module && process.argv[2] === "node" && process.argv[3] === "start")
  require("@raftkv/launcher/node-process").restartTuned();
// In a source checkout, `raftkv` first brings the build up to date. Programs that run this file by its path skip that.
const stamp = `${__dirname}/../../../scripts/checkout/stamp.cjs`;
const isCheckout = require("node:fs").existsSync(stamp);
if (isCheckout && process.argv[1].endsWith("/raftkv")) require(stamp).beforeCommand();

/** Reports a missing or broken build. Node.js would exit with 1, which raftkv reserves for a negative answer. */
async function failToLoad(/** @type {unknown} */ failure) {
  process.exitCode = 70;
  // On a machine without native builds, LevelDB may fail first, but the file lock's error says what to do.
  const cause = await import("@raftkv/node/internal/platform").catch((thrown) => thrown);
  if (cause.code !== "UNSUPPORTED_PLATFORM") return console.error(failure);
  console.error(`error: ${cause.message} (${cause.code})`);
  process.exitCode = 2;
}

/** Debuggers and coverage tools find the sources only through the maps of the separate modules. */
const isObserved = () =>
  Boolean(process.env.NODE_V8_COVERAGE || (process.features.inspector && require("node:inspector").url()));

try {
  const { runBundle, translateStackTraces } = require("./load-bundle.cjs");
  translateStackTraces();
  // Tests that patch modules as they load need the separate modules too.
  if (process.env.RAFTKV_TEST_UNBUNDLED === "1" || (isCheckout && isObserved()))
    import("../dist/main.js").catch(failToLoad);
  else runBundle(process.argv[2] ?? "");
} catch (error) {
  void failToLoad(error);
}
