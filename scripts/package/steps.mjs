// Runs programs for `pack` and the install checks, in an environment that has no trace of this checkout.
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { FORWARDED, signalGroup } from "../child.mjs";

/** The exit code that test harnesses such as Automake's treat as "skipped". */
const SKIPPED = 77;
const UNREACHABLE =
  /ENOTFOUND|ECONNREFUSED|ECONNRESET|ETIMEDOUT|EAI_AGAIN|ENETUNREACH|ENOTCACHED|ERR_SOCKET_TIMEOUT|\bE(?:429|5\d\d)\b/;
const STEP_MS_MAX = 15 * 60_000;
/** This leaves a cluster time to stop its nodes cleanly. */
const GRACE_MS = 30_000;
/** These variables were set by `npm run`, or could point the command at one of the user's own clusters. */
const NOT_INHERITED =
  /^(?:npm_(?!config_)|npm_config_(?:(?:local_|global_)?prefix|user_agent)$|INIT_CWD$|NODE_PATH$|RAFTKV_)/;

export class Failure extends Error {}
/** The check cannot run, because the machine lacks something such as a registry. */
export class Skipped extends Failure {}

/** This error is not a `Failure`, so `attempt` does not catch it. */
class Interrupted extends Error {
  constructor(signal) {
    super(`interrupted by ${signal}`);
    this.signal = signal;
  }
}
const interruption = new AbortController();

/**
 * Resolves with the exit code of `work`. A signal stops the running steps instead of this process, so `work` can clean
 * up.
 */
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
 * Starts a command in its own process group. `stop`, the time limit and an interrupt each send `signal` to the group,
 * followed by SIGKILL after `graceMs`. `ended` resolves with the exit code, or with a text that describes how the
 * command ended. A command with `isCleanUp` runs even after an interrupt.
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

/** Returns `env` without the checkout's variables, and with the folders in `tools` first on the PATH. */
export function userEnvironment(tools = [], env = process.env) {
  const path = (env.PATH ?? "").split(delimiter).filter((folder) => !folder.includes("node_modules"));
  return {
    ...Object.fromEntries(Object.entries(env).filter(([name]) => !NOT_INHERITED.test(name))),
    PATH: [...tools, ...path].join(delimiter),
    // If the install has failed, `npx raftkv` must not fetch a package of that name from the registry.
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
 * Resolves with the command's standard output.
 * @throws {Failure} the command failed, or its output does not match `expected`.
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

/** Installs a package from the registry below `folder`, and resolves with the folder of its commands. */
export async function fetchTool(spec, folder) {
  const prefix = join(folder, "tools", spec.replace("@", "-"));
  await installStep(["npm", "install", "--prefix", prefix, spec], { cwd: folder, env: userEnvironment() });
  return join(prefix, "node_modules", ".bin");
}

/** Runs one check and prints the result. Resolves with its `Failure`, or with null. */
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

/** Returns 0 if every attempt passed, 77 if the others were only skipped, and 1 otherwise. */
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
