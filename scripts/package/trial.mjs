// What a new user does once raftkv is installed. A `shell` is `{ cwd, env }`: the folder of a project, and its variables.
import { cpSync } from "node:fs";
import { join } from "node:path";
import { readmeBlocks, useInProject } from "../readme/readme.mjs";
import { refuseBusyPorts } from "./fresh.mjs";
import { Failure, step } from "./steps.mjs";

/** Three nodes on free ports run while `use` does, which gets their endpoints. */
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

/** Three nodes, a put, a node killed, a get, and a command under a lock, which starts a program of raftkv's by its path. */
export function tryCommand(shell, command) {
  return withCluster(shell, command, async () => {
    await step([...command, "kv", "put", "greeting", "hello"], shell);
    await step([...command, "cluster", "kill", "n1"], shell);
    await step([...command, "kv", "get", "greeting"], { ...shell, expected: /^hello$/m });
    await step([...command, "lock", "nightly", "--", "echo", "held"], { ...shell, expected: /^held$/m });
  });
}

/** Copies a program of `user/` into the project, and runs it there. */
export function runUserProgram(shell, name) {
  cpSync(new URL(`user/${name}`, import.meta.url), join(shell.cwd, name));
  return step(["node", name], { ...shell, expected: /^ok$/m });
}

/** For a project that depends on `raftkv`: the commands and program of Getting started, and every entry point. */
export async function tryProject(shell) {
  await refuseBusyPorts();
  await useInProject(readmeBlocks(), shell);
  await runUserProgram(shell, "entry-points.mjs");
}
