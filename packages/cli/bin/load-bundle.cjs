// Runs the files that scripts/bundle.mjs writes. Node.js's own loader is not used because it cannot cache compiled code
// on Node.js 20, and does not check who can write its cache on later versions.
"use strict";
const { readFileSync, realpathSync } = require("node:fs");
const { createRequire } = require("node:module");
const paths = require("node:path");
const { pathToFileURL } = require("node:url");
const { CodeCache } = require("./code-cache.cjs");

const BUNDLE = paths.join(__dirname, "..", "dist", "bundle");
/** This is not joined from literals, or tools that trace files would ship the whole folder. */
const ROOT = __dirname.split(paths.sep).slice(0, -3).join(paths.sep);
const requireInstalled = createRequire(paths.join(BUNDLE, "command.cjs"));
/** @type {Map<string, { exports: object }>} */
const chunks = new Map();

/** Implements `import.meta.url` for the module at `path`, which is relative to the bundle. */
function moduleUrl(/** @type {string} */ path) {
  const file = paths.join(BUNDLE, path);
  // pnpm links the packages, and a package finds its dependencies only from its real path.
  return pathToFileURL(path.startsWith("../") ? realpathSync.native(file) : file).href;
}

/** Most commands never call these built-in modules, which take a millisecond or more each to load. */
const RARELY_USED = /^(?:node:)?(?:child_process|crypto|dgram|https|tls)$/;

function atFirstUse(/** @type {string} */ id) {
  const load = () => requireInstalled(id);
  return new Proxy({}, { get: (_, name) => load()[name], ownKeys: () => Reflect.ownKeys(load()) });
}

/** Returns the exports of a chunk, and runs the chunk the first time. */
function loadChunk(/** @type {string} */ name, /** @type {CodeCache} */ cache) {
  const file = paths.join(BUNDLE, name);
  let chunk = chunks.get(file);
  if (chunk !== undefined) return chunk.exports;
  // Each chunk is one function expression.
  const run = cache.compile(readFileSync(file), file).runInThisContext();
  const requireAny = (/** @type {string} */ id) =>
    id.startsWith("./")
      ? loadChunk(id, cache)
      : RARELY_USED.test(id) && name !== "node.cjs"
        ? atFirstUse(id)
        : requireInstalled(id);
  chunks.set(file, (chunk = { exports: {} }));
  run(chunk.exports, requireAny, chunk, moduleUrl, BUNDLE);
  return chunk.exports;
}

/** Makes stack traces name the unbundled modules, or their sources. V8 formats a trace only when `stack` is first read. */
exports.translateStackTraces = function translateStackTraces() {
  const format = Error.prepareStackTrace?.bind(Error);
  if (format === undefined) return;
  Error.prepareStackTrace = (error, frames) => {
    const trace = format(error, frames);
    try {
      return require("./stack-traces.cjs").translate(trace, ROOT);
    } catch {
      // A process that has run out of file descriptors still needs its trace.
      return trace;
    }
  };
};

/** Runs the command line, whose first word is `command`. */
exports.runBundle = function runBundle(/** @type {string} */ command) {
  // Each command has its own cache, which holds the functions that this command calls.
  const cache = new CodeCache(process.env, `${BUNDLE} ${command}`);
  if (command === "node") {
    loadChunk("node.cjs", cache);
    // The node is about to change V8's flags, and the next start would reject code that was saved after that.
    cache.save();
  } else {
    // A command that failed has run little of its code, and its name may be a typo.
    process.once("exit", (code) => code <= 1 && cache.save());
    loadChunk(command === "kv" ? "kv.cjs" : "command.cjs", cache);
  }
};
