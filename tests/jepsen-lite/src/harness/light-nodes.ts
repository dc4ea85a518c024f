/** These settings make a node cheap and leave its deadlines as they are, for the checks that judge those. */
export const LIGHT_NODES = {
  RAFTKV_WAL_SEGMENT_BYTES: "256KiB",
  RAFTKV_TICK_MS: "25",
  RAFTKV_HEARTBEAT_MS: "100",
} as const;
