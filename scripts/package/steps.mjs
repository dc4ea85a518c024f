// Runs other programs for `pack` and the checks, as a user would in a shell that knows nothing of this checkout.
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { FORWARDED, signalGroup } from "../child.mjs";

/** What the shell's test frameworks take for "skipped". */
const SKIPPED = 77;
const UNREACHABLE =
  /ENOTFOUND|ECONNREFUSED|ECONNRESET|ETIMEDOUT|EAI_AGAIN|ENETUNREACH|ENOTCACHED|ERR_SOCKET_TIMEOUT|\bE(?:429|5\d\d)\b/;
const STEP_MS_MAX = 15 * 60_000;
/** A cluster needs some of this time to stop its nodes in order. */
const GRACE_MS = 30_000;
/** What `npm run` has set for this checkout, and what would lead the command to a cluster of the user's. */
const NOT_INHERITED =
  /^(?:npm_(?!config_)|npm_config_(?:(?:local_|global_)?prefix|user_agent)$|INIT_CWD$|NODE_PATH$|RAFTKV_)/;

export class Failure extends Error {}
/** The machine lacks something, such as a registry, which says nothing about what was to be checked. */
export class Skipped extends Failure {}

/** This is no `Failure`, so it passes every `attempt`. */
class Interrupted extends Error {
  constructor(signal) {
    super(`interrupted by ${signal}`);
    this.signal = signal;
  }
}
const interruption = new AbortController();

/** Resolves with the exit code of `work`. A signal ends the steps of `work` in place of this process, so that it can clean up. */
export async function interruptible(work) {
  const interrupt = (signal) => interruption.abort(new Interrupted(signal));
  for (const signal of FORWARDED) process.on(signal, interrupt);
  try {
    const code = await work();
    interruption.signal.throwIfAborted();
    return code;
  } catch (error) {
    if (!interruption.signal.aborted) throw error;
    return 128 + constants.signals[interruption.signal.reason.signal];
  } finally {
    for (const signal of FORWARDED) process.off(signal, interrupt);
  }
}

/**
 * Starts a command line in a process group of its own. `stop`, the time limit and an interrupt send `signal` to the group, and
 * SIGKILL after the grace. `ended` resolves with the exit code, or with words for another end.
 * A command with `isCleanUp` runs in spite of an interrupt.
 */
export function startGroup([program, ...args], options) {
  const {
    signal = "SIGTERM",
    limitMs = STEP_MS_MAX,
    graceMs = GRACE_MS,
    isCleanUp = false,
    ...shell
  } = options;
  if (!isCleanUp) interruption.signal.throwIfAborted();
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], ...shell, detached: true });
  let grace = null;
  let hasEnded = false;
  let isLate = false;
  const stop = () => {
    if (hasEnded || grace !== null) return;
    signalGroup(child.pid, signal);
    grace = setTimeout(() => {
      signalGroup(child.pid, "SIGKILL");
      // A process that has left the group may still hold the pipes.
      for (const stream of [child.stdout, child.stderr]) stream.destroy();
    }, graceMs);
  };
  const limit = setTimeout(() => {
    isLate = true;
    stop();
  }, limitMs);
  if (!isCleanUp) interruption.signal.addEventListener("abort", stop);
  const ended = new Promise((resolve) => {
    child.once("error", (error) => resolve(error.message));
    child.once("close", (code, killer) =>
      resolve(isLate ? `the time limit of ${limitMs} ms` : (code ?? killer)),
    );
  }).finally(() => {
    hasEnded = true;
    clearTimeout(limit);
    clearTimeout(grace);
    interruption.signal.removeEventListener("abort", stop);
  });
  return { child, stop, ended };
}

/** `env` without the checkout, and with the folders of `tools` first on the PATH. */
export function userEnvironment(tools = [], env = process.env) {
  const path = (env.PATH ?? "").split(delimiter).filter((folder) => !folder.includes("node_modules"));
  return {
    ...Object.fromEntries(Object.entries(env).filter(([name]) => !NOT_INHERITED.test(name))),
    PATH: [...tools, ...path].join(delimiter),
    // Where the install has failed, `npx raftkv` must not fetch whatever has that name in the registry.
    npm_config_yes: "false",
    npm_config_prefer_offline: "true",
    npm_config_audit: "false",
    npm_config_update_notifier: "false",
  };
}

/** Makes an empty project in `folder`, and returns its shell, which finds the commands in `tools` first. */
export function newProject(folder, tools = []) {
  mkdirSync(folder, { recursive: true });
  const manifest = { name: "stranger", version: "1.0.0", private: true, type: "module" };
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
  return { cwd: folder, env: userEnvironment(tools) };
}

/**
 * Resolves with what the command line printed on its standard output.
 * @throws {Failure} it ended badly, or printed something that `expected` does not match.
 */
export async function step([program, ...args], { expected = /^/, ...options } = {}) {
  const printed = { out: "", err: "" };
  const { child, ended } = startGroup([program, ...args], options);
  child.stdout.setEncoding("utf8").on("data", (text) => (printed.out += text));
  child.stderr.setEncoding("utf8").on("data", (text) => (printed.err += text));
  const end = await ended;
  if (end === 0 && expected.test(printed.out)) return printed.out;
  const why = end === 0 ? `did not print ${expected}` : `ended with ${end}`;
  throw new Failure(`\`${[program, ...args].join(" ")}\` ${why}:\n${printed.out}${printed.err}`);
}

/** A `step` that needs the registry. */
export async function installStep(line, options) {
  try {
    return await step(line, options);
  } catch (error) {
    throw UNREACHABLE.test(error.message) ? new Skipped(error.message) : error;
  }
}

/** Installs a package of the registry for the check alone, and resolves with the folder of its commands. */
export async function fetchTool(spec, folder) {
  const prefix = join(folder, "tools", spec.replace("@", "-"));
  await installStep(["npm", "install", "--prefix", prefix, spec], { cwd: folder, env: userEnvironment() });
  return join(prefix, "node_modules", ".bin");
}

/** Runs one check and prints how it went. Resolves with its `Failure`, or with null. */
export async function attempt(title, check) {
  interruption.signal.throwIfAborted();
  console.log(`${title} …`);
  const startMs = performance.now();
  try {
    await check();
    console.log(`  ok, ${Math.round((performance.now() - startMs) / 1000)} s: ${title}`);
    return null;
  } catch (error) {
    interruption.signal.throwIfAborted();
    if (!(error instanceof Failure)) throw error;
    console.log(`  ${error instanceof Skipped ? "skipped" : "FAILED"}: ${error.message}`);
    return error;
  }
}

/** 0 when every attempt passed, 77 when only the registry was missing, otherwise 1. */
export function exitCodeOf(failures) {
  if (failures.every((failure) => failure === null)) return 0;
  return failures.every((failure) => failure === null || failure instanceof Skipped) ? SKIPPED : 1;
}

export async function inTemporaryFolder(work) {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "raftkv-packages-")));
  try {
    return await work(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
