// This is the light part of ./internal, for the command: host names, misspelt names, and the names of a queue's keys.
export { NameBook, endLookupsWith, lookupBy, systemLookup } from "@raftkv/protocol/internal/names";
export { mistakenName, nearestName } from "@raftkv/protocol/options";
export { Layout, QUEUES_PREFIX, rootOf } from "./queue/keys.js";
