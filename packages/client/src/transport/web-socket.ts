// The whole module is imported, because a bundle may declare `createRequire` in its banner, as docs/platforms.md advises.
import nodeModule from "node:module";
import { connect } from "node:net";
import type { LookupFunction } from "node:net";
import { connect as connectSecurely } from "node:tls";
import { AS_MEMBER_HEADER, CLIENT_PATH, RELAY_HEADER } from "@raftkv/protocol";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";
import * as ws from "ws";
import { splitAddress } from "../options/endpoint-list.js";
import type { Settings } from "../options/options.js";

/** How long a node may take to acknowledge a close before the socket is destroyed. */
const CLOSE_GRACE_MS = 500;

/**
 * Loads the real `ws` package under Bun. Bun replaces `import "ws"` with its own class, which hides the underlying
 * socket and takes different TLS options. The package can still be loaded by path. Under jsdom, Jest likewise
 * imports the package's stub for browsers, which lacks the class.
 */
function fromPackage(): typeof ws.WebSocket {
  // oxlint-disable-next-line typescript/unbound-method -- the function is only put back
  const { prepareStackTrace, stackTraceLimit } = Error;
  try {
    // A stack frame gives this file's path, because Jest cannot compile a module that asks for its own URL.
    Error.prepareStackTrace = (_error, [frame]) => frame?.getFileName();
    Error.stackTraceLimit = 1;
    const path = new Error("here").stack as string;
    // `call` hides the loader from webpack, which would warn of the computed path.
    const load = nodeModule.createRequire.call(undefined, path);
    return load(load.resolve("ws/package.json").replace(/package\.json$/, "index.js")) as typeof ws.WebSocket;
  } catch {
    // In a bundle the path does not exist. The first connection will report that it cannot access the socket.
    return ws.WebSocket;
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}

const isReplaced = process.versions["bun"] !== undefined || (ws.WebSocket as unknown) === undefined;
export const WebSocket = isReplaced ? fromPackage() : ws.WebSocket;
export type WebSocket = ws.WebSocket;

export function openSocket(
  address: string,
  isRelayed: boolean,
  settings: Settings,
  lookup: LookupFunction,
): WebSocket {
  const { secureDial } = settings;
  // `ws` passes `lookup` on to the socket, although its types do not list it.
  const dial = { ...secureDial?.(), lookup };
  // A URL cannot have the zone of an IPv6 address, so only the socket gets it.
  const host = address.replace(/%.*\]/, "]");
  const to = { ...dial, ...splitAddress(address) } as { readonly port: number };
  const createConnection = () => (secureDial === null ? connect(to) : connectSecurely(to));
  return new WebSocket(`${secureDial === null ? "ws" : "wss"}://${host}${CLIENT_PATH}`, {
    ...dial,
    ...(host === address ? {} : { createConnection }),
    headers: {
      ...(isRelayed && { [RELAY_HEADER]: "leader" }),
      ...(settings.isMember && { [AS_MEMBER_HEADER]: "true" }),
    },
    perMessageDeflate: false,
    autoPong: false,
    maxPayload: settings.maxFrameBytes,
    // A zero mask lets `ws` skip masking and the node skip unmasking. This is safe, because masking only protects
    // proxies from bytes chosen by browser scripts (RFC 6455, §10.3).
    generateMask: (mask) => void mask.fill(0),
  });
}

export function closeSocket(socket: WebSocket): Promise<void> {
  if (socket.readyState === WebSocket.CLOSED) return Promise.resolve();
  return new Promise((resolve) => {
    let grace = setTimeout(() => {
      socket.terminate();
      // The wait is bounded, because "close" is never emitted under the fake timers of a program's tests.
      grace = setTimeout(resolve, CLOSE_GRACE_MS);
    }, CLOSE_GRACE_MS);
    socket.once("close", () => {
      clearTimeout(grace);
      resolve();
    });
    if (socket.readyState === WebSocket.CONNECTING) socket.terminate();
    else socket.close(1000);
  });
}
