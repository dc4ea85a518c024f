// Makes the commands of one checkout wait for each other. Node.js has no flock, and no library is installed yet.
//
// A claim is a file named after its process that holds the command line. It is valid only while that process runs, so a
// killed command blocks nothing. A command holds the lock if it finds no other claim after writing its own.
import { mkdirSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { uptime } from "node:os";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { run } from "../child.mjs";
import { withProgress } from "../progress.mjs";
import { identityOf, isRunning } from "./processes.mjs";

/** The folder in which the scripts keep their state. */
export const STATE = ".checkout";
const CLAIMS = join(STATE, "claims");
const POLL_MS = 100;
/** Shorter waits are not reported. A command with nothing to build finishes within this time. */
const QUIET_MS = 1000;
/** The children of a killed install or build are assumed to exit within this time. */
const ORPHANS_MS_MAX = 10 * 60_000;

/**
 * @typedef {"lock" | "group" | "start"} Kind A `group` is a child of the lock holder; `start` is a starting cluster.
 */
const DOING = { lock: "installs or builds", group: "installs or builds", start: "starts the cluster" };

const pathOf = (kind, pid) => join(CLAIMS, `${kind}.${identityOf(pid)}`);

/** Runs `change`, and ignores a read-only checkout. A user who cannot write cannot disturb a build either. */
export function ifWritable(change) {
  try {
    change();
  } catch (error) {
    if (!["EACCES", "EPERM", "EROFS"].includes(error.code)) throw error;
  }
}

/** @param {Kind} kind */
export function claim(kind, command, pid = process.pid) {
  ifWritable(() => {
    mkdirSync(CLAIMS, { recursive: true });
    writeFileSync(pathOf(kind, pid), command);
  });
}

/** @param {Kind} kind */
export function release(kind, pid = process.pid) {
  ifWritable(() => rmSync(pathOf(kind, pid), { force: true }));
}

function unlessMissing(read, otherwise) {
  try {
    return read();
  } catch (error) {
    if (error.code === "ENOENT") return otherwise;
    throw error;
  }
}

/** A process group whose leader has exited is known only by its id, which can be reused. Its claim must be recent. */
function isRecent(path) {
  const ageMs = Date.now() - unlessMissing(() => statSync(path).mtimeMs, 0);
  return Math.abs(ageMs) < Math.min(ORPHANS_MS_MAX, uptime() * 1000);
}

/** Describes a live claim of one of `kinds` by a process other than `pid`, or returns null. Removes stale claims. */
function rivalOf(kinds, pid) {
  const own = basename(pathOf("lock", pid));
  for (const name of unlessMissing(() => readdirSync(CLAIMS), [])
    .toSorted()
    .toReversed()) {
    const [kind, identity] = name.split(".");
    if (name === own || !kinds.includes(kind)) continue;
    const path = join(CLAIMS, name);
    if (isRunning(identity, { asGroup: kind === "group" && isRecent(path) })) {
      const command = unlessMissing(() => readFileSync(path, "utf8"), "") || "another command";
      return `${command} (process ${Number.parseInt(identity, 10)}), which ${DOING[kind]} in this checkout`;
    }
    ifWritable(() => rmSync(path, { force: true }));
  }
  return null;
}

/** Polls `obstacle` until it returns null. After a second, prints the obstacle to the user. */
function waitOut(obstacle) {
  const startMs = performance.now();
  return withProgress("waiting", async () => {
    let hasTold = false;
    for (let found = obstacle(); found !== null; found = obstacle()) {
      if (!hasTold && performance.now() - startMs >= QUIET_MS) {
        console.error(`waiting for ${found} …`);
        hasTold = true;
      }
      // The jitter keeps two commands that backed off together from colliding again.
      await sleep(POLL_MS * (0.5 + Math.random()));
    }
  });
}

/** Resolves once no other process has a claim of one of `kinds`. */
export function waitForOthers(kinds) {
  return waitOut(() => rivalOf(kinds, process.pid));
}

/** Resolves once process `pid` holds the lock. It keeps the lock until `release("lock", pid)` or until it exits. */
export function acquire(command, pid = process.pid) {
  const rival = () => rivalOf(["lock", "group"], pid);
  return waitOut(() => {
    const before = rival();
    if (before !== null) return before;
    claim("lock", command, pid);
    const after = rival();
    if (after !== null) release("lock", pid);
    return after;
  });
}

export async function withLock(command, work) {
  await acquire(command);
  try {
    return await work();
  } finally {
    release("lock");
  }
}

/**
 * Runs a program that changes the checkout, as `run` does. The program and its children block other commands even if
 * this process is killed, because they would keep writing.
 */
export async function runUnderLock(program, args, options = {}) {
  const onGroup = (pid) => claim("group", "a program of an earlier command", pid);
  const code = await run(program, args, { ...options, onGroup });
  // This call removes the claim, unless the program was killed and its children are still running.
  rivalOf(["group"], process.pid);
  return code;
}
