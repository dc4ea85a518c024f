// What a new user does once raftkv is installed. A `shell` is `{ cwd, env }`: the folder of a project, and its variables.
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Failure, step, userEnvironment } from "./steps.mjs";

const NPX = ["npx", "raftkv"];
const README_ENDPOINTS = /\[(?:"127\.0\.0\.1:740\d",? ?)+\]/;

/** An empty project in `folder`, whose shell finds the commands in `tools` first. */
export function newProject(folder, tools = []) {
  mkdirSync(folder, { recursive: true });
  const manifest = { name: "stranger", version: "1.0.0", private: true, type: "module" };
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
  return { cwd: folder, env: userEnvironment(tools) };
}

/** The program of the README, for a cluster at other addresses than the usual ones. */
export function readmeProgram(readme, endpoints) {
  const program = /^```ts\n(.*?)^```$/ms.exec(readme)?.[1] ?? "";
  if (!program.includes('from "raftkv"') || !README_ENDPOINTS.test(program))
    throw new Failure('the first program of README.md must import "raftkv" and name the local cluster');
  return program.replace(README_ENDPOINTS, JSON.stringify(endpoints));
}

/** Three nodes on free ports run while `use` does, which gets their endpoints. */
export async function withCluster(shell, command, use) {
  const freePorts = ["--client-port", "0", "--peer-port", "0"];
  const start = [...command, "cluster", "start", "--detach", "--json", ...freePorts];
  const { nodes } = JSON.parse(await step(start, shell));
  try {
    if (nodes.length !== 3) throw new Failure(`${nodes.length} nodes were started, not three`);
    await use(nodes.map(({ client }) => client));
  } finally {
    await step([...command, "cluster", "stop"], shell);
  }
}

/** Three nodes, a put, a node killed, a get, and a command under a lock, which starts a program of raftkv's by its path. */
export function tryCommand(shell, command, andThen = async () => undefined) {
  return withCluster(shell, command, async (endpoints) => {
    await step([...command, "kv", "put", "greeting", "hello"], shell);
    await step([...command, "cluster", "kill", "n1"], shell);
    await step([...command, "kv", "get", "greeting"], { ...shell, expected: /^hello$/m });
    await step([...command, "lock", "nightly", "--", "echo", "held"], { ...shell, expected: /^held$/m });
    await andThen(endpoints);
  });
}

/** Copies a program of `user/` into the project, and runs it there. */
export function runUserProgram(shell, name) {
  cpSync(new URL(`user/${name}`, import.meta.url), join(shell.cwd, name));
  return step(["node", name], { ...shell, expected: /^ok$/m });
}

/** For a project that depends on `raftkv`: the command, the README's program, and every entry point. */
export async function tryProject(shell) {
  await tryCommand(shell, NPX, (endpoints) => {
    writeFileSync(join(shell.cwd, "hello.mjs"), readmeProgram(readFileSync("README.md", "utf8"), endpoints));
    return step(["node", "hello.mjs"], { ...shell, expected: /^hello$/m });
  });
  await runUserProgram(shell, "entry-points.mjs");
}
