import { closedJob } from "./closed.js";
import { sized } from "./sizes.js";
import type { Workload } from "./workload.js";

const CLIENTS = 16;

/** Each answer of the range of large values has 8 MiB. */
const LARGE_CLIENTS = 4;
const KIND = { unit: "ranges", needsKeys: true, countsMemory: false };

export const ranges: readonly Workload[] = [
  {
    ...KIND,
    name: "range",
    title: `range of 1,000 keys, ${CLIENTS} clients`,
    job: (context) => closedJob(context, CLIENTS, { operation: "range" }),
  },
  {
    ...KIND,
    name: "range-100",
    title: `range of 100 keys, ${CLIENTS} clients`,
    job: (context) => closedJob(context, CLIENTS, { operation: "range", rangeKeys: 100 }),
  },
  {
    ...KIND,
    name: "range-16k",
    title: `range of 500 values of 16 KiB, ${LARGE_CLIENTS} clients`,
    job: (context) =>
      closedJob(context, LARGE_CLIENTS, { operation: "range", rangeKeys: 500, ...sized(16, context.keys) }),
  },
];
