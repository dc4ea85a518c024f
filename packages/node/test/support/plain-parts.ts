// These functions build real values for the tests of one class, so that a test names only the fields that matter.
import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { pino } from "pino";
import type { Logger } from "../../dist/log-lines/logger.js";
import type { NodeOptions } from "../../dist/settings/node-options.js";
import { parseNodeOptions } from "../../dist/settings/options.js";

const DEFAULTS = parseNodeOptions(
  { name: "n1", dataDir: "unused", listenClient: "127.0.0.1:1", listenPeer: "127.0.0.1:2" },
  {},
);

export function optionsWith(more: Partial<NodeOptions> = {}): NodeOptions {
  return { ...DEFAULTS, ...more };
}

export function peerWith(more: Partial<PeerIdentity> = {}): PeerIdentity {
  const addresses = { advertisePeer: "b:1", advertiseClient: "b:2" };
  const cluster = { clusterId: null, members: [], membersIndex: 0, restored: null, logFormat: 14 };
  return { name: "b", serverId: "B", ...addresses, ...cluster, ...more };
}

/** Returns a request on a socket that is not connected. */
export function requestWith(fields: Partial<IncomingMessage> = {}, socket = new Socket()): IncomingMessage {
  return Object.assign(new IncomingMessage(socket), fields);
}

export function responseTo(request = requestWith()): ServerResponse {
  return new ServerResponse(request);
}

/** Returns a logger that adds the message of each line to `messages`. */
export function loggerInto(messages: string[]): Logger {
  return pino({}, { write: (line) => void messages.push(JSON.parse(line).msg) });
}
