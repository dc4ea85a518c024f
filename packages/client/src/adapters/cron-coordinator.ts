import type { Client } from "../client.js";
import { compare, put } from "../model/operations.js";
import { checkArguments, toTtlSeconds } from "./common.js";
import type { AdapterOptions } from "./common.js";

/**
 * Each instance ("copy") of a service tries to create one key for a run, and the copy that succeeds has claimed the
 * run. The key must outlast the difference between the copies' clocks, or a late copy would repeat the run.
 */
const CLAIM_MS_MIN = 15 * 60_000;

/** node-cron's `RunCoordinator`. It has no `onComplete`, because a claim must stay after its run has finished. */
export interface CronCoordinator {
  /**
   * Claims a run, and returns whether this copy has got it. `run` consists of the task's name and the scheduled time,
   * so it is the same on every copy.
   */
  shouldRun(run: string, leaseMs: number): Promise<boolean>;
}

/**
 * Creates a coordinator for node-cron that gives each scheduled run to at most one copy of a service. If that copy
 * dies, the run is missed.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 * @example
 * ```ts
 * import { schedule } from "node-cron";
 * import { cronCoordinator } from "raftkv/adapters";
 *
 * const runCoordinator = cronCoordinator(client, { prefix: "cron/" });
 * schedule("0 3 * * *", () => console.log("on one copy"), { name: "report", distributed: true, runCoordinator });
 * ```
 */
export function cronCoordinator(client: Client, options: AdapterOptions): CronCoordinator {
  const prefix = checkArguments("cronCoordinator", client, options);
  return {
    async shouldRun(run, leaseMs) {
      const key = prefix + run;
      const ttlSeconds = toTtlSeconds(leaseMs > CLAIM_MS_MIN ? leaseMs : CLAIM_MS_MIN);
      const claim = client
        .txn()
        .if(compare(key).version.equals(0))
        .then(put(key, "", { ttlSeconds }));
      return (await claim.commit()).succeeded;
    },
  };
}
