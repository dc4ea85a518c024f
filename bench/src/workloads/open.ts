import { closedJob } from "./closed.js";
import type { Workload } from "./workload.js";

/** At most this many requests are in flight. A side that needs more is stalled, and its latencies show the stall. */
const CLIENTS = 1024;

export const open: Workload = {
  name: "open",
  title: "put at a fixed rate (open loop)",
  unit: "puts",
  needsKeys: false,
  countsMemory: true,
  job: (context) =>
    closedJob(context, CLIENTS, { mode: "open", operation: "put", ratePerSecond: context.openRate }),
};
