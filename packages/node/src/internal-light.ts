// This is the part of ./internal that loads neither the store nor the server, for commands and embedding services.
export { NEW_CLUSTER_VARIABLE } from "./settings/new-cluster.js";
export { prioritizeStandardError } from "./log-lines/journal.js";
export { changedSettings, openConfigFile } from "./settings/config-file.js";
export { PEER_NAME_HEADER } from "@raftkv/protocol/peer";
export { HELD_KINDS, holdersTogether, loadBetween, opNamesOf } from "@raftkv/protocol";
export type { ClientLoad, HolderRow } from "@raftkv/protocol";
export { CONDITIONS, servesData } from "./base/conditions.js";
export type { Answers } from "./base/conditions.js";
export { findingLine, findingsOf } from "./service/findings.js";
export { limitFindings } from "./service/holders/limit-findings.js";
export type { Finding } from "./service/finding.js";
export { backupConcerns, backupFailure, backupOf } from "./service/backup-concerns.js";
export { keyFileOf, keyIdOf, readBackupKeys } from "./settings/backup/backup-keys.js";
export { locationOf, s3AddressOf } from "./settings/backup/backup-location.js";
// The simulator bundles these from their sources, and needs only their types.
export type { Destination } from "./backup/destination.js";
export type { unseal } from "./backup/format/seal.js";
export type { Location } from "./backup/location/location.js";
export type { ClusterBackup, Point, catalogOf } from "./backup/replay/catalog.js";
export type { Reached, Work, replayTo } from "./backup/replay/to-point.js";
export type { verify } from "./backup/replay/verify.js";
export type { recover } from "./recovery/recover.js";
export type { rejoin } from "./recovery/rejoin.js";
export type { withSurvey } from "./recovery/survey.js";
export { ignoredVariables } from "./settings/ignored-variables.js";
