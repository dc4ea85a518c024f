/**
 * Parts of a node's messages by which clients and peers recognize a cause that has no code or field of its own. Released versions
 * send and match the same words, so they must never change. Lint rejects a match of any other words of ours.
 */
export const WORDING = {
  tooManyClients: "too many clients",
  witness: "it is a witness",
  // These three begin the reason phrase or the body of an HTTP response.
  certificateRefused: "Certificate Refused: ",
  tooManyConnections: "Too Many Connections",
  tooManyRequests: "too many HTTP requests",
  // This ends the refusal of a write for which no room can be made under its quota (F19).
  neverFits: ". It would not even fit an empty prefix",
  // These four are in a peer's refusal of a hello.
  otherRun: "has answered at its recorded address",
  runsFromCopy: "so this one runs from a copy",
  backupHold: "founds no cluster before it has settled what its backup holds",
  otherCluster: /^\S+ belongs to cluster ([\da-f]{32}), but /,
  // The state machine and the store write these three without loading the protocol. Tests pin both sides.
  rangeDeleteLimit: "rangeDeleteKeysMax",
  ttlLimit: "(ttlMsMax)",
  compactedRevision: /^revision \d+ is compacted/,
} as const;
