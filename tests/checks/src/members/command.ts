import { log, option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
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

/** The options that `check members` and `check rolling` share. */
export const OPTIONS = {
  seed: option.seed(),
  pause: option.integer("milliseconds that a client pauses between requests", 10, 0),
  rest: option.integer("milliseconds between two steps", 1_500, 0),
  workload: option.list("the workloads", WORKLOADS, WORKLOADS),
  snapshots: option.flag("compact the log early, so that nodes catch up from snapshots"),
};

/** Runs `play` under load on a cluster that starts with `first` members, and prints the verdict. */
export async function checkUnderLoad(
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
