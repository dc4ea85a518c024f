import { metricOf } from "@raftkv/kit";
import { killed } from "@raftkv/chaos";
import { follower } from "./nemesis.js";
import type { Nemesis } from "./nemesis.js";
import { kill } from "./processes.js";

/** This exceeds the default tail of the log, plus the entries of a checkpoint and of a segment. */
const MISSED_ENTRIES = 300_000;
const STEP_ENTRIES = 10_000;

/**
 * The fault of the `busy` workload. A follower returns, and must catch up from the log before the others have written as
 * much again as it missed. All bounds count entries, so they hold on a machine of any speed.
 */
export const absence: Nemesis = {
  ...kill,
  isRequired: true,
  async strike(scene) {
    const { cluster } = scene;
    const { processes } = cluster;
    const name = await follower(scene);
    await killed(scene, [name]);
    /** Waits for the next step of the log, and returns the commit index. */
    const advance = async (): Promise<number> => {
      const goal = (await processes.leader()).commitIndex + STEP_ENTRIES;
      const leader = await processes.leader(
        ({ commitIndex }) => commitIndex >= goal || cluster.broken.aborted,
      );
      if (cluster.broken.aborted) throw new Error(cluster.findings[0]);
      return leader.commitIndex;
    };
    return {
      label: `killed the follower ${name}, which must catch up after missing ${MISSED_ENTRIES} entries`,
      async end() {
        for (let written = 0; written < MISSED_ENTRIES; written += STEP_ENTRIES) await advance();
        cluster.start(name);
        const status = () => processes.reach(`${name} answers`, () => processes.status(name));
        await status();
        let lag = MISSED_ENTRIES;
        for (let written = 0; written < MISSED_ENTRIES && lag > STEP_ENTRIES; written += STEP_ENTRIES)
          lag = (await advance()) - (await status()).appliedIndex;
        if ((await metricOf(processes.endpoint(name), "raftkv_snapshots_received_total")) > 0)
          cluster.find(`${name} needed a snapshot, because the log was not kept through its short absence`);
        if (lag > STEP_ENTRIES)
          cluster.find(
            `${name} has not caught up: ${MISSED_ENTRIES} entries after its return, it lacks ${lag}`,
          );
        return true;
      },
    };
  },
};
