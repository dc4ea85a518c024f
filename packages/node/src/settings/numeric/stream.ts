// The entry point of the whole state machine would load LevelDB into every program that only reads settings.
import { DEFAULT_STREAMS_MAX } from "@raftkv/fsm/settings";
import { DEFAULT_LIMITS } from "@raftkv/protocol";
import { KIB, MIB } from "./numeric-setting.js";
import type { NumericSetting } from "./numeric-setting.js";

export const STREAM_SETTINGS = {
  maxStreams: {
    default: DEFAULT_STREAMS_MAX,
    min: 1,
    max: 1_000_000,
    unit: "count",
    description: "streams in the cluster, including those being deleted",
  },
  maxAppendRecords: {
    default: DEFAULT_LIMITS.append.records,
    min: 1,
    max: 10_000_000,
    unit: "count",
    description: "records per append",
  },
  maxAppendBytes: {
    default: DEFAULT_LIMITS.append.bytes,
    min: 1 * KIB,
    max: 128 * MIB,
    unit: "bytes",
    description: "bytes per append, including headers; at most half a frame",
  },
  maxRecordHeaders: {
    default: DEFAULT_LIMITS.append.headers,
    min: 1,
    max: 65_536,
    unit: "count",
    description: "headers per record",
  },
} as const satisfies Readonly<Record<string, NumericSetting>>;
