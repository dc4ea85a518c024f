// Follows README.md and docs/getting-started.md block by block, as a reader would. A `shell` is `{ cwd, env }`.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Failure, Skipped, newProject, step } from "../package/steps.mjs";
import { namedBlocks, runBlock, shellLine, whileRunning } from "./blocks.mjs";

/** `.ci/run` runs this command itself, once. */
export const TEST_COMMAND = "npm test";

const PAGES = ["README.md", "docs/getting-started.md"];
const BLOCKS = {
  raftkv: ["twoCommands", "transcript", "order", "runOrder"],
  Features: ["chaos"],
  Design: ["synced"],
  "Kill a node": ["start", "kill", "restart", "etcdctl", "demo"],
  "Install raftkv in your project": ["pack", "fromTarball", "fromGit"],
  "Write a program": ["program", "inProject"],
};
/** `kv get` prints no trailing newline unless its output is a terminal. */
const HELLO = /^hello/m;
const LOAD_ENTRY_POINTS =
  'import "raftkv"; import "raftkv/adapters"; import "raftkv/embed"; import "raftkv/http"; import "raftkv/node"; import "raftkv/testing";';

/** Returns both pages as one text. */
export function readPages() {
  return PAGES.map((page) => readFileSync(page, "utf8")).join("\n");
}

/** @throws {Failure} the pages have a block that is not run, or lack one that is. */
export function readmeBlocks(text = readPages()) {
  const blocks = namedBlocks(PAGES.join(" with "), text, BLOCKS);
  const [start, test] = blocks.twoCommands
    .replaceAll(/ +#.*/g, "")
    .trim()
    .split(/\n(.*)/s);
  const typed = (transcript) => transcript.match(/(?<=^\$ ).*\n/gm).join("");
  const firstScreen = `${start}\n${typed(blocks.transcript)}`;
  if (test !== TEST_COMMAND)
    throw new Failure(`README.md tests with \`${test}\`, and .ci/run with \`${TEST_COMMAND}\``);
  // A reader types the later blocks into the terminal in which an earlier one has set the PATH.
  const after = (earlier, block) => `${/^export .*\n/m.exec(earlier)?.[0] ?? ""}${block}`;
  const [restart, synced] = [after(blocks.kill, blocks.restart), after(firstScreen, blocks.synced)];
  return { ...blocks, firstScreen, restart, synced, chaos: after(firstScreen, typed(blocks.chaos)) };
}

/** Runs the commands for a project that has raftkv installed. The get and the program each print the value. */
export function useInProject(blocks, shell) {
  writeFileSync(join(shell.cwd, "app.mjs"), blocks.program);
  return runWithCluster(blocks.inProject, shell);
}

/** Runs commands that start a cluster in the background, print what is expected, and stop the cluster. */
async function runWithCluster(commands, shell, expected = /^hello\s*hello$/m) {
  try {
    await runBlock(commands, { ...shell, expected });
  } catch (error) {
    await step(["npx", "raftkv", "cluster", "stop"], { ...shell, isCleanUp: true }).catch(() => undefined);
    throw error;
  }
}

export function followFirstScreen(blocks, shell) {
  rmSync(join(shell.cwd, ".raftkv"), { recursive: true, force: true });
  writeFileSync(join(shell.cwd, "order.ts"), blocks.order);
  return runWithCluster(blocks.firstScreen + blocks.runOrder, shell, /^hello[^]*hello ann$/m);
}

/** Follows the README in the fresh clone `shell.cwd`. `check(title, work)` runs one part and records its result. */
export async function followReadme(blocks, { shell, folder, check, tryTypes }) {
  const clone = shell.cwd;
  const install = async (name, block) => {
    const project = { ...newProject(join(folder, name)), env: shell.env };
    await runBlock(block, { ...project, clone });
    await useInProject(blocks, project);
    await tryTypes(project);
  };

  await check("npm start in a fresh clone, and the first commands before it is up", () =>
    whileRunning(shellLine(blocks.start), { ...shell, signal: "SIGINT" }, async (printed) => {
      await printed(/ …$/m);
      await runBlock(blocks.kill, { ...shell, expected: HELLO });
      await runBlock(blocks.restart, shell);
      await printed(/The cluster is up/);
      await check("etcdctl", async () => {
        await step(["etcdctl", "version"], shell).catch(() => {
          throw new Skipped("etcdctl is not installed");
        });
        await runBlock(blocks.etcdctl, { ...shell, expected: HELLO });
      });
    }),
  );
  await check("the README's first screen, and its program", () => followFirstScreen(blocks, shell));
  await check("FSM_SYNC_MODE and raftkv bench", () => runWithCluster(blocks.synced, shell, /PASSED/));
  await check("raftkv chaos", () =>
    runBlock(blocks.chaos, { ...shell, expected: /^PASS: every acknowledged write/m }).catch((error) => {
      // The long run's other tests can starve the chaos tests, which then judge nothing.
      const [starved] = /^UNDECIDED: this machine is overloaded.*/m.exec(error.message) ?? [];
      throw starved === undefined ? error : new Skipped(starved);
    }),
  );
  // The demo must ignore the cluster that its user has chosen.
  await check("the demo", () => runBlock(`export RAFTKV_CLIENT_DIR=/nowhere\n${blocks.demo}`, shell));
  await check("a project with the tarball", async () => {
    await runBlock(blocks.pack, shell);
    await install("from-tarball", blocks.fromTarball);
  });
  await check("a project with the tarball of a plain npm pack", async () => {
    const project = { ...newProject(join(folder, "from-npm-pack")), env: shell.env };
    const name = await step(["npm", "pack", "--silent", "--pack-destination", project.cwd], shell);
    await step(["npm", "install", `./${name.trim().split("\n").at(-1)}`], project);
    await step(["npx", "raftkv", "--version"], project);
    await step(["node", "--input-type=module", "--eval", LOAD_ENTRY_POINTS], project);
  });
  await check("a project with the git URL", async () => {
    const version = (await step(["npm", "--version"], shell)).trim();
    if (Number.parseInt(version, 10) >= 12) throw new Skipped(`npm ${version} needs the tarball`);
    await install("from-git", blocks.fromGit);
  });
}
