import { log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { FIRST, GROWTH, growAndShrink } from "./grow-and-shrink.js";
import { restartAll } from "./rolling-restart.js";
import { show } from "./show.js";
import type { Scene } from "./show.js";

const WORKLOADS = ["register", "append", "counter", "set", "watch", "appender"];

/** With these settings the log is compacted so early that every new or returning node needs a snapshot. */
const SMALL_LOGS = {
  RAFTKV_WAL_SEGMENT_BYTES: "65536",
  RAFTKV_CHECKPOINT_ENTRIES: "300",
  RAFTKV_LOG_KEEP_ENTRIES: "50",
  RAFTKV_LOG_KEEP_BYTES: "65536",
  RAFTKV_LOG_KEEP_ACTIVE_BYTES: "65536",
};

const PARTS = ["growth", "restart"] as const;

const OPTIONS = {
  only: option.list("the parts to run", PARTS, PARTS),
  rounds: option.integer("restarts of each node", 3, 0),
  seed: option.seed(),
  pause: option.integer("milliseconds that a client pauses between requests", 10, 0),
  rest: option.integer("milliseconds between two steps", 1_500, 0),
  workload: option.list("the workloads", WORKLOADS, WORKLOADS),
  snapshots: option.flag("compact the log early, so that nodes catch up from snapshots"),
};

/** Runs `play` under load on a cluster that starts with `first` members, and prints the verdict. */
async function checkUnderLoad(
  { first, stallMsMax }: { readonly first: number; readonly stallMsMax: number },
  { pause, seed, snapshots, workload }: Values<typeof OPTIONS>,
  play: (scene: Scene) => Promise<void>,
): Promise<boolean> {
  const env = snapshots ? SMALL_LOGS : {};
  const { findings, longestMs, ok, operations } = await show(first, play, {
    seed,
    pauseMs: pause,
    workloads: workload,
    stallMsMax,
    env,
    tell: log,
  });
  for (const finding of findings) log(`  WRONG: ${finding}`);
  const summary = `${operations} requests, none failed, the longest took ${longestMs} ms (${stallMsMax} allowed)`;
  log(ok ? `kept: ${summary}` : `BROKEN (${findings.length})`);
  return ok;
}

async function check(values: Values<typeof OPTIONS>): Promise<boolean> {
  const { only, rest, rounds } = values;
  const parts = {
    growth: () =>
      checkUnderLoad({ first: FIRST, stallMsMax: 2_000 }, values, (scene) =>
        growAndShrink(scene, GROWTH, rest),
      ),
    restart: () =>
      checkUnderLoad({ first: 3, stallMsMax: 500 }, values, (scene) => restartAll(scene, rounds, rest)),
  };
  let isKept = true;
  for (const part of only) if (!(await parts[part]())) isKept = false;
  return isKept;
}

process.exitCode = await runProgram({
  name: "check members",
  about: `Each part runs under load, and fails if a request fails or takes too long, a history is wrong, or the replicas differ.

  growth   grows a cluster from one member to five and shrinks it to three others, under clients that were given
           only the first address. A request may take 2 s
  restart  restarts three nodes one after another. A request may take 500 ms`,
  options: OPTIONS,
  run: check,
});
