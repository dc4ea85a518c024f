import { badConnections } from "./connections.js";
import { FLOODS } from "./floods.js";
import { ETCD_API_FLOODS } from "./http2/floods.js";
import type { Misbehaviour } from "./misbehaviour.js";

/** @param connections the number of clients in the "too many connections" case. */
export function ofOwnProtocol(connections: number): readonly Misbehaviour[] {
  return [...badConnections(connections), ...FLOODS];
}

export function misbehaviours(connections: number): readonly Misbehaviour[] {
  return [...ofOwnProtocol(connections), ...ETCD_API_FLOODS];
}
