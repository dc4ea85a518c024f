/** How long a test waits for anything. It is below mocha's limit, so that the failure names what was waited for. */
export const PATIENCE_MS = 45_000;

/** The settings of every node of a test, unless one of them is that test's subject. */
export const PATIENT = {
  // Ticks and heartbeats are most of what a waiting node costs.
  tickMs: 25,
  heartbeatMs: 150,
  // A busy machine must not bring about an election. The followers of a leader that ends do not wait this long.
  electionTimeoutMs: 1_500,
  requestTimeoutMs: PATIENCE_MS,
  handshakeTimeoutMs: PATIENCE_MS,
  clientSilenceMs: 120_000,
  // By default a node fills 32 MiB with zeros when it starts, and a login is slow on purpose.
  walSegmentBytes: "256KiB",
  passwordCost: 4,
} as const;

/** A node that is alone has no election to lose, and need not wait long for its first one. */
export const ALONE = { heartbeatMs: 25, electionTimeoutMs: 75 } as const;
