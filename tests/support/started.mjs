// Notices the processes and nodes that tests start, so that the root hook can hold the name of a file to its word.
import childProcess from "node:child_process";
import { syncBuiltinESMExports } from "node:module";
import { Server } from "node:net";
import { marksOf } from "../../scripts/suite/marks.mjs";

/**
 * Whatever the test does, the store may ask stat(1) for the size of a block, the kit keeps a shell that clears up, and
 * the command asks ps(1) where there is no /proc.
 */
const UNASKED =
  /\/(?:store\/\w+\/disk\/file-system-space|kit\/\w+\/directory|launcher\/\w+\/cluster-dir\/process)\./;
const FRAMES = 40;

let started = {};

function before(owner, method, notice) {
  const original = owner[method];
  owner[method] = function (...args) {
    notice(...args);
    return original.apply(this, args);
  };
}

function noticeProcess(file) {
  if (!UNASKED.test(callers())) started.processes ??= `the process ${file}`;
}

/** Every node listens when it starts. The stack tells it from other servers, so the node needs no hook for tests. */
function noticeNode() {
  if (/\/node\/\w+\/start-node\./.test(callers())) started.nodes = "a node";
}

function callers() {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = FRAMES;
  const { stack } = new Error();
  Error.stackTraceLimit = limit;
  return stack;
}

before(childProcess.ChildProcess.prototype, "spawn", ({ file }) => noticeProcess(file));
for (const method of ["spawnSync", "execFileSync", "execSync"]) before(childProcess, method, noticeProcess);
syncBuiltinESMExports();
before(Server.prototype, "listen", noticeNode);

/** Returns an error if something was started since the last call that the name of none of `files` allows. */
export function misnamed(files) {
  const { processes, nodes } = started;
  started = {};
  const marks = files.map((file) => marksOf(file).starts);
  if (marks.includes("processes")) return undefined;
  if (processes !== undefined) return lacks(processes, "processes");
  return nodes === undefined || marks.includes("nodes") ? undefined : lacks(nodes, "nodes");
}

function lacks(what, mark) {
  return new Error(`a test started ${what}, so its file must be named *.${mark}.test.ts`);
}
