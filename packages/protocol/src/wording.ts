/**
 * Parts of a node's messages by which clients recognize a cause that has no code or field of its own. Released versions
 * send and match the same words, so they must never change.
 */
export const WORDING = {
  tooManyClients: "too many clients",
  witness: "it is a witness",
  // The state machine and the store write these three without loading the protocol. Tests pin both sides.
  rangeDeleteLimit: "rangeDeleteKeysMax",
  ttlLimit: "(ttlMsMax)",
  compactedRevision: /^revision \d+ is compacted/,
} as const;
