import { GIB, HOUR_MS, KIB, MIB } from "./knob.js";
import type { Knob } from "./knob.js";

/** These settings are the limits of etcd's API. Where etcd has the same limit, the default is etcd's. */
export const ETCD_KNOBS = {
  etcdRequestBytes: {
    default: 1_536 * KIB,
    min: 1 * KIB,
    max: 256 * MIB,
    unit: "bytes",
    description: "largest write through etcd's API",
  },
  etcdResponseBytes: {
    default: 512 * MIB,
    min: 64 * KIB,
    max: 2 * GIB,
    unit: "bytes",
    description: "largest answer to a range there",
  },
  etcdTxnOperations: {
    default: 128,
    min: 1,
    max: 100_000,
    unit: "count",
    description: "compares, or operations of one branch, in a transaction there",
  },
  etcdMinTtlSeconds: {
    default: 2,
    min: 1,
    max: 3_600,
    unit: "count",
    description: "seconds to which a shorter lease is raised there",
  },
  etcdProgressMs: {
    default: 600_000,
    min: 100,
    max: 24 * HOUR_MS,
    unit: "ms",
    description: "silence after which a watch with progress_notify is told its revision",
  },
} as const satisfies Readonly<Record<string, Knob>>;
