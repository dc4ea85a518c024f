/** The exit codes of all commands. Scripts depend on them, so their meanings never change. */
export const EXIT = {
  done: 0,
  negative: 1,
  usage: 2,
  unavailable: 3,
  outcomeUnknown: 4,
  refused: 5,
  notYet: 69,
  brokenInvariant: 70,
  storageFailed: 74,
  directoryInUse: 75,
  dataDamaged: 76,
  removed: 77,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** The descriptions that `raftkv --help` prints. A test checks that docs/reference/errors.md matches them. */
export const EXIT_MEANINGS: Readonly<Record<ExitCode, string>> = {
  [EXIT.done]: "done",
  [EXIT.negative]:
    "a negative answer: key not found, compare failed, node not ready, hashes differ, log or snapshot damaged",
  [EXIT.usage]: "invalid usage or configuration",
  [EXIT.unavailable]: "not available within the timeout",
  [EXIT.outcomeUnknown]: "outcome unknown: the write may have been applied",
  [EXIT.refused]: "request rejected; the error code says why: TOO_LARGE, LEASE_NOT_FOUND, COMPACTED …",
  [EXIT.notYet]: "an address, port, certificate or disk is not available yet: try again (node)",
  [EXIT.brokenInvariant]: "a broken invariant: a bug in raftkv",
  [EXIT.storageFailed]: "the log or the store failed (node)",
  [EXIT.directoryInUse]: "the data directory is in use (node)",
  [EXIT.dataDamaged]: "the data is damaged (node)",
  [EXIT.removed]: "the cluster has removed this member, or was recovered without it (node)",
};

export function exitMeaning(code: number): string | null {
  return (EXIT_MEANINGS as Readonly<Record<number, string>>)[code] ?? null;
}

export function isExitCode(value: unknown): value is ExitCode {
  return typeof value === "number" && Object.hasOwn(EXIT_MEANINGS, value);
}
