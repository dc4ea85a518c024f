import { connect, isIP } from "node:net";
import type { Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import { PEER_NAME_HEADER, RELAYED_HEADER, RELAY_PATH, encodeRelayed } from "@raftkv/protocol/peer";
import type { ClientOrigin } from "@raftkv/protocol/peer";
import type { HostPort } from "../settings/host-port.js";
import { formatHostPort } from "../settings/host-port.js";
import type { Dialling } from "./member-lane.js";

/** A client's WebSocket upgrade. The leader answers the client's own `key`, so the WebSocket runs end to end. */
export interface RelayedUpgrade {
  readonly client: ClientOrigin;
  readonly key: string;
}

/** Connects to a member's peer address and repeats a client's upgrade there. The caller must listen for errors. */
export function dialRelay(to: HostPort, dialling: Dialling, { client, key }: RelayedUpgrade): Socket {
  const { certificates, identity, name, names } = dialling;
  const { clusterId, serverId } = identity();
  const serverName = isIP(to.host) === 0 ? { servername: to.host } : {};
  const route = { ...to, lookup: names.lookup };
  const socket =
    certificates === null
      ? connect(route)
      : connectSecurely({ ...route, ...serverName, ...certificates.memberDial });
  const head = [
    `GET ${RELAY_PATH} HTTP/1.1`,
    `host: ${formatHostPort(to)}`,
    "connection: upgrade",
    "upgrade: websocket",
    "sec-websocket-version: 13",
    `sec-websocket-key: ${key}`,
    `${PEER_NAME_HEADER}: ${name}`,
    `${RELAYED_HEADER}: ${encodeRelayed({ clusterId: clusterId ?? "", serverId, client })}`,
  ];
  socket.once(certificates === null ? "connect" : "secureConnect", () => {
    socket.setNoDelay();
    socket.write(`${head.join("\r\n")}\r\n\r\n`);
  });
  return socket;
}
