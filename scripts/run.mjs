// Every script starts here, so `npm start` and `npm test` work in a fresh clone that has only Node.js and npm.
// It waits for other commands in this checkout, installs and builds whatever is outdated, and runs the task.
import { existsSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";

try {
  await import("./node-version.mjs");
} catch (error) {
  console.error(`error: ${error.message}`);
  process.exit(2);
}
const { withLock } = await import("./checkout/lock.mjs");
const { makeReady, start } = await import("./checkout/ready.mjs");
const { run } = await import("./child.mjs");
const { PROGRAMS, listing } = await import("./programs.mjs");

const startedIn = process.cwd();
process.chdir(fileURLToPath(new URL("..", import.meta.url)));

/** Each task is the path of a compiled file, or a function that takes the arguments and resolves with an exit code. */
const TASKS = {
  build: Object.assign(() => 0, { types: "checked" }),
  // The few tests that read the packages' declarations run this task first.
  declarations: Object.assign(() => 0, { productOnly: true, types: "declared" }),
  docs: Object.assign(async (args) => (await import("./site/build.mjs")).buildSite(args), {
    productOnly: true,
    types: "declared",
  }),
  demo: Object.assign((args) => compiled("packages/cli/dist/demo.js", args), { productOnly: true }),
  sim: (args) =>
    compiled(
      args.includes("--whole") ? "tests/sim/dist/main.js" : "packages/raft/dist-test/sim/main.js",
      args,
    ),
  mutants: "scripts/draw/main.mjs",
  jepsen: "tests/jepsen-lite/dist/jepsen.js",
  "power-loss": (args) =>
    args[0] === "disk"
      ? compiled("tests/power-loss/dist/disk-main.js", args.slice(1))
      : compiled(TASKS.jepsen, ["--rounds", "20", ...args]),
  test: async (args) => (await import("./test.mjs")).test(["quick"], args),
  "test:ci": async (args) => (await import("./test.mjs")).test(["ci"], args),
  "test:long": async (args) => (await import("./test.mjs")).test(["quick", "ci", "long"], args),
  "package:test": async (args) => {
    const { inPackage, test } = await import("./test.mjs");
    const folder = relative(".", startedIn);
    return test(["quick", "ci"], inPackage(folder, args), `${folder}/`);
  },
  lint: Object.assign(async () => (await import("./lint.mjs")).lint(), { types: "checked" }),
  format: async (args) => {
    (await import("./boundaries.mjs")).writeReferences();
    return run(join("node_modules", ".bin", "oxfmt"), args);
  },
};

/** These tasks install and build by themselves, because they need less, or keep other commands waiting for longer. */
const SELF_BUILDING = {
  start,
  pack: async (args) => (await import("./package/pack.mjs")).packPackages(args),
  "package:build": () => {
    const productOnly = dirname(relative(".", startedIn)) === "packages";
    return withLock("`pnpm build`", () => makeReady({ productOnly, types: "checked" }));
  },
};

function compiled(path, args) {
  const sourceLines = `--require=${resolve("tests/support/source-lines.cjs")}`;
  if (existsSync(path)) return run(process.execPath, [sourceLines, path, ...args]);
  console.error(`error: ${path} is missing although the build passed`);
  return 2;
}

/** Builds, then runs the program. A program may carry the options of `build`, if it needs less or more than usual. */
async function buildAndRun(task, program, args) {
  const command = task === "test" ? "`npm test`" : `\`npm run ${task}\``;
  const { productOnly, types } = program;
  const code = await withLock(command, () => makeReady({ productOnly, types }));
  // Lint also runs after a failed build, because it explains a forbidden import better than the compiler does.
  const isRun =
    code === 0 || (task === "lint" && code < 127 && existsSync(join("node_modules", ".bin", "oxlint")));
  if (!isRun) return code;
  return (await (typeof program === "string" ? compiled(program, args) : program(args))) || code;
}

/** Runs the check or benchmark that the first argument names, or lists the names. */
function runNamed(group, args) {
  const hasName = args.length > 0 && !args[0].startsWith("-");
  if (hasName && Object.hasOwn(PROGRAMS[group], args[0]))
    return buildAndRun(`${group} ${args[0]}`, PROGRAMS[group][args[0]][2], args.slice(1));
  if (group === "bench" && !hasName) {
    if (args.includes("--help")) console.log(`${listing(group)}\n`);
    return runNamed(group, ["compare", ...args]);
  }
  if (args.length === 0 || args[0] === "--help") {
    console.log(listing(group));
    return 0;
  }
  console.error(
    `error: ${hasName ? `unknown name "${args[0]}"` : "a name must come first"}\n\n${listing(group)}`,
  );
  return 2;
}

const [task = "", ...args] = process.argv.slice(2);
// npm removes the dashes before a script's arguments, but pnpm passes them on.
if (args[0] === "--") args.shift();
if (Object.hasOwn(SELF_BUILDING, task)) process.exitCode = await SELF_BUILDING[task](args);
else if (Object.hasOwn(PROGRAMS, task)) process.exitCode = await runNamed(task, args);
else if (Object.hasOwn(TASKS, task)) process.exitCode = await buildAndRun(task, TASKS[task], args);
else {
  const tasks = Object.keys({ ...SELF_BUILDING, ...TASKS, ...PROGRAMS });
  console.error(`error: unknown task "${task}"; the tasks are ${tasks.join(", ")}`);
  process.exitCode = 2;
}
