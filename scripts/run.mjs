// The door of every root script: `npm start`, `npm test` … work in a fresh clone that has only Node.js and npm.
// It waits for other commands of the checkout, installs and builds what has changed or is damaged, and runs the task.
import { existsSync } from "node:fs";
import { join } from "node:path";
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

process.chdir(fileURLToPath(new URL("..", import.meta.url)));

/** What each task runs once everything is installed and built. Resolves with its exit code. */
const TASKS = {
  build: () => 0,
  demo: (args) => compiled("packages/cli/dist/demo.js", args),
  bench: (args) => compiled("bench/dist/bench.js", args),
  "bench:failover": (args) => compiled("bench/dist/failover.js", args),
  "bench:growth": (args) => compiled("bench/dist/growth.js", args),
  "bench:streams": (args) => compiled("bench/dist/by-turns/streams.js", args),
  "bench:counters": (args) => compiled("bench/dist/by-turns/counters.js", args),
  "bench:report": (args) => compiled("bench/dist/report.js", args),
  "bench:wal": (args) => compiled("bench/dist/wal.js", args),
  "bench:store": (args) => compiled("bench/dist/store.js", args),
  sim: (args) => compiled("packages/raft/dist-test/sim/main.js", args),
  "sim:mutants": (args) => compiled("packages/raft/dist-test/sim/mutants/main.js", args),
  "store:mutants": (args) => mutants("store", args),
  "node:mutants": (args) => mutants("node", args),
  "etcd:mutants": (args) => mutants("etcd", args),
  "client:mutants": (args) => mutants("client", args),
  "fsm:histories": (args) => compiled("packages/fsm/dist-test/histories/main.js", args),
  "fsm:mutants": (args) => mutants("fsm", args),
  "bench:core": (args) => compiled("packages/raft/dist-test/bench/core.js", args),
  "bench:checker": (args) => compiled("bench/dist/checker.js", args),
  jepsen: (args) => compiled("tests/jepsen-lite/dist/jepsen.js", args),
  "jepsen:controls": (args) => compiled("tests/jepsen-lite/dist/run/controls/main.js", args),
  "check:appender": (args) => compiled("tests/jepsen-lite/dist/appender/main.js", args),
  "check:crash": (args) => compiled("tests/jepsen-lite/dist/crash/main.js", args),
  "check:damage": (args) => compiled("tests/jepsen-lite/dist/damage/main.js", args),
  "check:etcdctl": (args) => compiled("tests/jepsen-lite/dist/etcd/etcdctl-main.js", args),
  "check:etcd-clients": (args) => compiled("tests/jepsen-lite/dist/etcd-clients/main.js", args),
  "check:etcd-watches": (args) => compiled("tests/jepsen-lite/dist/etcd-clients/many-watches-main.js", args),
  "check:etcd": (args) => compiled("tests/jepsen-lite/dist/etcd/main.js", args),
  "check:exactly-once": (args) => compiled("tests/jepsen-lite/dist/exactly-once/main.js", args),
  "check:hostile": (args) => compiled("tests/jepsen-lite/dist/hostile/main.js", args),
  "check:http2": (args) => compiled("tests/jepsen-lite/dist/hostile/http2/main.js", args),
  "check:members": (args) => compiled("tests/jepsen-lite/dist/members/members-main.js", args),
  "check:rolling": (args) => compiled("tests/jepsen-lite/dist/members/rolling-main.js", args),
  "check:snapshot": (args) => compiled("tests/jepsen-lite/dist/snapshot/main.js", args),
  "check:watches": (args) => compiled("tests/jepsen-lite/dist/watches/main.js", args),
  "check:users": (args) => compiled("tests/jepsen-lite/dist/users/main.js", args),
  "check:sync-order": (args) => compiled("tests/jepsen-lite/dist/sync-order/main.js", args),
  "check:group-commit": (args) => compiled("tests/jepsen-lite/dist/group-commit/main.js", args),
  "power-loss": (args) => compiled("tests/jepsen-lite/dist/power-loss/main.js", args),
  "power-loss:disk": (args) => compiled("tests/jepsen-lite/dist/power-loss/disk-main.js", args),
  "check:packages": (args) => check("./package/check.mjs", "checkPackages", args),
  "check:readme": (args) => check("./readme/check.mjs", "checkReadme", args),
  "check:node-versions": (args) => check("./package/node-versions.mjs", "checkVersions", args),
  test: async (args) => (await import("./test.mjs")).test(args),
  "test:tools": async (args) => (await import("./test.mjs")).testTools(args),
  lint: async () => (await import("./lint.mjs")).lint(),
  format: (args) => run(join("node_modules", ".bin", "oxfmt"), args),
};

/** These tasks install and build by themselves, since they keep other commands waiting for longer. */
const OWN_WAY = {
  start,
  pack: async (args) => (await import("./package/pack.mjs")).packPackages(args),
};
/** These tasks need no compiled tests. */
const PRODUCT_ONLY = ["demo", "check:packages", "check:node-versions", "check:readme"];

async function mutants(name, args) {
  return (await import("./mutants.mjs")).mutants(name, args);
}

/** These checks have temporary folders and nodes to remove when they are interrupted. */
async function check(path, name, args) {
  const { interruptible } = await import("./package/steps.mjs");
  return interruptible(async () => (await import(path))[name](args));
}

function compiled(path, args) {
  if (existsSync(path)) return run(process.execPath, [path, ...args]);
  console.error(`error: ${path} is not there although the build passed`);
  return 2;
}

const [task = "", ...args] = process.argv.slice(2);
if (Object.hasOwn(OWN_WAY, task)) {
  process.exitCode = await OWN_WAY[task](args);
} else if (Object.hasOwn(TASKS, task)) {
  const command = task === "test" ? "`npm test`" : `\`npm run ${task}\``;
  const ready = () => makeReady({ productOnly: PRODUCT_ONLY.includes(task) });
  const code = await withLock(command, ready);
  // Lint says in words which import is not allowed, so it also runs after a build that has failed.
  const isRun =
    code === 0 || (task === "lint" && code < 127 && existsSync(join("node_modules", ".bin", "oxlint")));
  process.exitCode = (isRun && (await TASKS[task](args))) || code;
} else {
  console.error(`error: no task "${task}"; there are ${Object.keys({ ...OWN_WAY, ...TASKS }).join(", ")}`);
  process.exitCode = 2;
}
