// The messages between nodes have an entry point of their own, so that a client needs neither them nor Raft's types.
export { decodeFloorPing, encodeFloorPing, type LogFloor } from "./floor.js";
export {
  decodeForwardAnswers,
  decodeForwardCalls,
  encodeForwardAnswers,
  encodeForwardCalls,
  type ForwardCalls,
} from "./forward.js";
export {
  LANES,
  PEER_NAME_HEADER,
  PEER_HELLO_BYTES_MAX,
  PEER_PATH,
  PEER_VERSION_MAX,
  PEER_VERSION_MIN,
  decodePeerHello,
  decodePeerWelcome,
  encodePeerHello,
  encodePeerRefusal,
  encodePeerWelcome,
  type AnyLane,
  type Lane,
  type PeerAcceptance,
  type PeerHello,
  type PeerIdentity,
  type PeerMember,
  type PeerRefusalCode,
  type PeerWelcome,
} from "./hello.js";
export {
  decodePeerFrame,
  encodePeerFrame,
  encodePeerFrameUncopied,
  peerMessageToWire,
  type PeerAppendRequest,
  type PeerFrame,
  type PeerMessage,
  type WirePeerMessage,
} from "./messages.js";
export { RELAYED_HEADER, RELAY_PATH, decodeRelayed, encodeRelayed, type ClientOrigin } from "./relay.js";
export { encodeStateHash, type StateHashMessage } from "./state-hash.js";
export { encodeClockMessage, type ClockMessage } from "./clock.js";
export { encodeVitalsMessage, type VitalsMessage } from "./vitals.js";
export { encodeSurveyMessage, type SurveyMessage, type SurveyResponse } from "./survey.js";
export {
  decodeDataMessage,
  encodeSnapshotMessage,
  type DataMessage,
  type SnapshotBody,
  type SnapshotMessage,
} from "./snapshot.js";
