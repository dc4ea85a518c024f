import { GIB, HOUR_MS, KIB, MIB } from "./numeric-setting.js";
import type { NumericSetting } from "./numeric-setting.js";

/** These settings are the limits of etcd's API. Where etcd has the same limit, the default is etcd's. */
export const ETCD_SETTINGS = {
  etcdRequestBytes: {
    default: 1_536 * KIB,
    min: 1 * KIB,
    max: 256 * MIB,
    unit: "bytes",
    description: "the largest write through etcd's API",
  },
  etcdResponseBytes: {
    default: 512 * MIB,
    min: 64 * KIB,
    max: 2 * GIB,
    unit: "bytes",
    description: "the largest range response of etcd's API",
  },
  etcdTxnOperations: {
    default: 128,
    min: 1,
    max: 100_000,
    unit: "count",
    description: "compares, or operations per branch, in an etcd transaction",
  },
  etcdMinTtlSeconds: {
    default: 2,
    min: 1,
    max: 3_600,
    unit: "seconds",
    description: "shorter etcd leases are extended to this TTL",
  },
  etcdProgressMs: {
    default: 600_000,
    min: 100,
    max: 24 * HOUR_MS,
    unit: "ms",
    description: "idle time before a progress_notify watch gets a notification",
  },
} as const satisfies Readonly<Record<string, NumericSetting>>;
