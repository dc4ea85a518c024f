// This entry point serves raftkv's other packages. It is outside the compatibility promises, and may change at any time.
export * from "./for-console.js";
export { JsonError, JsonReader } from "./net/json-reader.js";
export { bodiesOf, clientsOf } from "./service/node-service.js";
export { membersToRestore, restoreNode } from "./offline/restore-node.js";
