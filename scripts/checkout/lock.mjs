// Lets the commands of one checkout wait for each other. Node.js has no flock, and no library is installed yet.
//
// A claim is a file that is named after its process, and says what the user typed. It counts for as long as that process runs, so
// a killed command blocks nobody. A command has the lock when it has written its claim and then finds no other.
import { mkdirSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { uptime } from "node:os";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { run } from "../child.mjs";
import { withProgress } from "../progress.mjs";
import { identityOf, isRunning } from "./processes.mjs";

/** The scripts keep here what they know about this checkout. */
export const STATE = ".checkout";
const CLAIMS = join(STATE, "claims");
const POLL_MS = 100;
/** A wait for a command that has nothing to build is over by then, and is not worth a line. */
const QUIET_MS = 1000;
/** The children of a killed install or build have ended by then. */
const ORPHANS_MS_MAX = 10 * 60_000;

/** @typedef {"lock" | "group" | "start"} Kind A `group` is a program that the lock's holder started; `start` is a cluster that is coming up. */
const DOING = { lock: "installs or builds", group: "installs or builds", start: "starts the cluster" };

const pathOf = (kind, pid) => join(CLAIMS, `${kind}.${identityOf(pid)}`);

/** Runs `change`, unless the user may not write to this checkout. Such a user cannot disturb a build either. */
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

/** A group without its leader is known only by its number, which a later group may have. So only a recent claim of this boot counts. */
function isRecent(path) {
  const ageMs = Date.now() - unlessMissing(() => statSync(path).mtimeMs, 0);
  return Math.abs(ageMs) < Math.min(ORPHANS_MS_MAX, uptime() * 1000);
}

/** Describes a claim of one of `kinds` by another running process than `pid`, or returns null. Removes the claims of the dead. */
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

/** Calls `obstacle` until it returns null, and tells the user what it returned before. */
function waitOut(obstacle) {
  const startMs = performance.now();
  return withProgress("waiting", async () => {
    let hasTold = false;
    for (let found = obstacle(); found !== null; found = obstacle()) {
      if (!hasTold && performance.now() - startMs >= QUIET_MS) {
        console.error(`waiting for ${found} …`);
        hasTold = true;
      }
      // Two that stepped back for each other must not come again at the same moment.
      await sleep(POLL_MS * (0.5 + Math.random()));
    }
  });
}

/** Resolves once no other process has a claim of one of `kinds`. */
export function waitForOthers(kinds) {
  return waitOut(() => rivalOf(kinds, process.pid));
}

/** Resolves once the process `pid` has the lock, which it keeps until `release("lock", pid)` or its end. */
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
 * Runs a program that changes the checkout, as `run` does. The program and its children keep other commands waiting even if
 * this process is killed, since they would go on writing.
 */
export async function runUnderLock(program, args, options = {}) {
  const onGroup = (pid) => claim("group", "a program of an earlier command", pid);
  const code = await run(program, args, { ...options, onGroup });
  // This removes the claim, unless the program was killed and its children still write.
  rivalOf(["group"], process.pid);
  return code;
}
