/** Settings that make a node cheaper to run. They leave the timeouts unchanged, since some checks depend on them. */
export const LIGHT_NODES = {
  RAFTKV_WAL_SEGMENT_BYTES: "256KiB",
  RAFTKV_TICK_MS: "25",
  RAFTKV_HEARTBEAT_MS: "100",
} as const;
