// The messages between nodes have an entry point of their own, so that a client needs neither them nor Raft's types.
export { decodeFloorPing, encodeFloorPing, type LogFloor } from "./floor.js";
export * from "./forward.js";
export * from "./hello.js";
export * from "./messages.js";
export { RELAYED_HEADER, RELAY_PATH, decodeRelayed, encodeRelayed, type ClientOrigin } from "./relay.js";
export { encodeStateHash, type StateHashMessage } from "./state-hash.js";
export { encodeClockMessage, type ClockMessage } from "./clock.js";
export { encodeVitalsMessage, type VitalsMessage } from "./vitals.js";
export { encodeSurveyMessage, type SurveyMessage, type SurveyResponse } from "./survey.js";
export * from "./snapshot.js";
