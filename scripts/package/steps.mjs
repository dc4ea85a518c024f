// Runs other programs for `pack` and the checks, as a user would in a shell that knows nothing of this checkout.
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";

/** What the shell's test frameworks take for "skipped". */
const SKIPPED = 77;
const UNREACHABLE =
  /ENOTFOUND|ECONNREFUSED|ECONNRESET|ETIMEDOUT|EAI_AGAIN|ENETUNREACH|ENOTCACHED|ERR_SOCKET_TIMEOUT|\bE(?:429|5\d\d)\b/;
export const STEP_MS_MAX = 15 * 60_000;
/** What `npm run` has set for this checkout, and what would lead the command to a cluster of the user's. */
const NOT_INHERITED =
  /^(?:npm_(?!config_)|npm_config_(?:(?:local_|global_)?prefix|user_agent)$|INIT_CWD$|NODE_PATH$|RAFTKV_)/;

export class Failure extends Error {}
/** The machine lacks something, such as a registry, which says nothing about what was to be checked. */
export class Skipped extends Failure {}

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
  const end = await new Promise((resolve) => {
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], ...options });
    const limit = setTimeout(() => child.kill(), STEP_MS_MAX).unref();
    child.stdout.setEncoding("utf8").on("data", (text) => (printed.out += text));
    child.stderr.setEncoding("utf8").on("data", (text) => (printed.err += text));
    child.once("error", (error) => resolve(error.message));
    child.once("close", (code, signal) => {
      clearTimeout(limit);
      resolve(code ?? signal);
    });
  });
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
  console.log(`${title} …`);
  const startMs = performance.now();
  try {
    await check();
    console.log(`  ok, ${Math.round((performance.now() - startMs) / 1000)} s: ${title}`);
    return null;
  } catch (error) {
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
