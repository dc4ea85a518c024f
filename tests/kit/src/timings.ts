/** The timeout of every wait in a test. It is below mocha's timeout, so that a failure names the awaited condition. */
export const PATIENCE_MS = 45_000;

/** This flag gives a command that timeout. Its default is 5 s, which a busy machine can take. */
export const PATIENTLY = `--timeout=${PATIENCE_MS}ms`;

/** The settings of every test node, unless the test is about one of them. */
export const PATIENT = {
  // Ticks and heartbeats are most of an idle node's cost.
  tickMs: 25,
  heartbeatMs: 150,
  // A busy machine must not cause an election. Followers do not wait this long when the leader exits.
  electionTimeoutMs: 1_500,
  requestTimeoutMs: PATIENCE_MS,
  handshakeTimeoutMs: PATIENCE_MS,
  clientSilenceMs: 120_000,
  // By default a node fills 32 MiB with zeros when it starts, and a login is slow on purpose.
  walSegmentBytes: "256KiB",
  passwordCost: 4,
} as const;

/** A single node cannot lose an election, so it need not wait long for its first one. */
export const ALONE = { heartbeatMs: 25, electionTimeoutMs: 75 } as const;
