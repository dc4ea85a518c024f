import type { Job } from "../loader/protocol.js";
import { closedJob } from "./closed.js";
import type { Workload } from "./workload.js";

const KIB = 1_024;
/** The keys of one size hold at most this much. */
const DATA_BYTES = 64 * KIB * KIB;
/** Each size has keys of its own from here on, so that no workload replaces the values that another one reads. */
const FIRST_KEY = 90_000_000;
const KEYS_APART = 20_000;

/** Returns the part of a job that selects the keys with values of `kibibytes`. */
export function sized(kibibytes: number, keysMax: number): Partial<Job> {
  const valueBytes = kibibytes * KIB;
  const keys = Math.min(keysMax, DATA_BYTES / valueBytes);
  return { valueBytes, keys, firstKey: FIRST_KEY + kibibytes * KEYS_APART };
}

/** Returns the workloads with values larger than the usual 256 bytes. */
export function overSizes(operation: "put" | "get", title: string): Workload[] {
  return [4, 16, 256].map((kibibytes) => {
    const clients = kibibytes === 256 ? 16 : 64;
    return {
      name: `${operation}-${kibibytes}k`,
      title: `${title} of ${kibibytes} KiB, ${clients} clients`,
      unit: `${operation}s`,
      needsKeys: operation === "get",
      countsMemory: operation === "put",
      job: (context) => closedJob(context, clients, { operation, ...sized(kibibytes, context.keys) }),
    };
  });
}
