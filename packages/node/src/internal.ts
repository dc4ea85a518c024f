// This entry point serves raftkv's other packages. It is outside the compatibility promises, and may change at any time.
export * from "./for-console.js";
export { answerMemoryBytes } from "./settings/memory-limit.js";
export { JsonError, JsonReader } from "./net/json-reader.js";
export { bodiesOf, clientsOf } from "./service/node-service.js";
export { formerClusterOf, membersToRestore, requireStopped, restoreNode } from "./offline/restore-node.js";
export { Destination } from "./backup/destination.js";
export { openLocation } from "./backup/location/open-location.js";
export { RetryingLocation } from "./backup/location/retrying.js";
export { isCopyFor } from "./backup/promise/record.js";
export { demandEmpty } from "./offline/restore.js";
export { catalogOf, choose, revisionAfter } from "./backup/replay/catalog.js";
export type { ClusterBackup, Point } from "./backup/replay/catalog.js";
export { changesIn } from "./backup/replay/changes.js";
export { fetchSnapshot } from "./backup/replay/fetch.js";
export type { Fetched } from "./backup/replay/fetch.js";
export type { Work } from "./backup/replay/to-point.js";
export { verify as verifyBackup } from "./backup/replay/verify.js";
export { Replay } from "./backup/replay/replay.js";
