// Uses an installed raftkv as a new user would. A `shell` is `{ cwd, env }`: a project's folder and its environment.
import { cpSync } from "node:fs";
import { join } from "node:path";
import { readmeBlocks, useInProject } from "../readme/readme.mjs";
import { refuseBusyPorts } from "./fresh.mjs";
import { Failure, inTemporaryFolder, step } from "./steps.mjs";
import { checkConsole } from "./user/console.mjs";

/** Runs three nodes on free ports while `use` runs, and passes their endpoints to it. */
export async function withCluster(shell, command, use) {
  const freePorts = ["--client-port", "0", "--peer-port", "0"];
  const start = [...command, "cluster", "start", "--detach", "--json", ...freePorts];
  const { nodes } = JSON.parse(await step(start, shell));
  try {
    if (nodes.length !== 3) throw new Failure(`${nodes.length} nodes were started, not three`);
    await use(nodes.map(({ client }) => client));
  } finally {
    await step([...command, "cluster", "stop"], { ...shell, isCleanUp: true });
  }
}

/** Tries a put, a get after a killed node, and the console, `lock` and `setup`, which find files by their paths. */
export function tryCommand(shell, command) {
  return withCluster(shell, command, async ([endpoint]) => {
    await checkConsole(endpoint).catch(({ message }) => {
      throw new Failure(`the console at ${endpoint} does not work: ${message}`);
    });
    await step([...command, "kv", "put", "greeting", "hello"], shell);
    await step([...command, "cluster", "kill", "n1"], shell);
    await step([...command, "kv", "get", "greeting"], { ...shell, expected: /^hello$/m });
    await step([...command, "lock", "nightly", "--", "echo", "held"], { ...shell, expected: /^held$/m });
    await inTemporaryFolder((folder) =>
      step([...command, "setup", "n1=localhost", "--dir", join(folder, "setup")], shell),
    );
  });
}

/** Copies a program of `user/` into the project, and runs it there. */
export function runUserProgram(shell, name) {
  cpSync(new URL(`user/${name}`, import.meta.url), join(shell.cwd, name));
  return step(["node", name], { ...shell, expected: /^ok$/m });
}

/** Runs the steps of Getting started and loads every entry point, in a project that has `raftkv` installed. */
export async function tryProject(shell) {
  await refuseBusyPorts();
  await useInProject(readmeBlocks(), shell);
  cpSync(new URL("user/console.mjs", import.meta.url), join(shell.cwd, "console.mjs"));
  await runUserProgram(shell, "entry-points.mjs");
}
