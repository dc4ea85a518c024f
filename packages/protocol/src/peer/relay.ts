import { ProtocolError } from "../errors.js";
import { unpackArray } from "../wire/frame-reader.js";
import { pack } from "../wire/frame-writer.js";
import { count, text } from "../wire/values.js";

/** Path of a relayed client's WebSocket upgrade on the leader's peer address. */
export const RELAY_PATH = "/v1/relay";
/** The upgrade header in which the relaying member describes itself and the client. */
export const RELAYED_HEADER = "x-raftkv-relayed";

/** The facts about a client that only the node at the end of its TCP connection can establish. */
export interface ClientOrigin {
  readonly address: string;
  readonly port: number;
  /** Whether the client has presented a trusted certificate. */
  readonly isCertified: boolean;
  /** The common name of that certificate, or null if it has not exactly one. */
  readonly commonName: string | null;
  /** Whether an embedded node has recognized that certificate as a member's (A13). */
  readonly isMember: boolean;
}

export interface Relayed {
  /** The cluster and the server id of the relaying member. */
  readonly clusterId: string;
  readonly serverId: string;
  readonly client: ClientOrigin;
}

export function encodeRelayed({ client, clusterId, serverId }: Relayed): string {
  const { address, commonName, isCertified, isMember, port } = client;
  return pack([clusterId, serverId, address, port, isCertified, commonName, isMember]).toString("base64");
}

/** Returns null if the header is malformed (C6). Extra fields that a newer member may send are ignored. */
export function decodeRelayed(header: string): Relayed | null {
  try {
    const [clusterId, serverId, address, port, isCertified, name, isMember] = unpackArray(
      Buffer.from(header, "base64"),
    );
    const client = {
      address: text(address, "the address"),
      port: count(port, "the port"),
      isCertified: isCertified === true,
      commonName: name === null ? null : text(name, "the common name"),
      isMember: isMember === true,
    };
    return {
      clusterId: text(clusterId, "the cluster id"),
      serverId: text(serverId, "the server id"),
      client,
    };
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}
