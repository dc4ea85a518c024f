export { ModelKeys, contains } from "./keys.js";
export type { ModelChange } from "./keys.js";
export { Model, plain } from "./model.js";
export type { ModelEntry, Summary } from "./model.js";
export { infoOf, plainStream, recordsOf, trimPointOf } from "./streams.js";
export type { ModelRecord, ModelStream, ModelStreams } from "./streams.js";
export { stateOf, undoVerdict } from "./undo.js";
export { DUE, isDue } from "./writes.js";
export type { ModelQuota } from "./sharing.js";
