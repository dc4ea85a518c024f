// Everything that simulated code can reach outside of itself. Lint checks the product's imports against these tables.
import { isIP, isIPv6 } from "node:net";
import { Socket } from "../system/socket.js";
import { lookup, spawn } from "./dns.js";
import type { Lookup } from "./dns.js";
import * as fsPromises from "./fs-promises.js";
import * as fs from "./fs.js";
import * as http from "./http.js";
import * as http2 from "./http2.js";
import { Level } from "./level.js";
import {
  AsyncLocalStorage,
  AsyncResource,
  SimulatedDate,
  crypto,
  os,
  pino,
  simulatedProcess,
} from "./others.js";
import * as timers from "./timers.js";
import * as ws from "./ws.js";

/** These modules compute the same results at any time and on any machine, so simulated code gets the real ones. */
export const PURE = [
  "node:buffer",
  "node:diagnostics_channel",
  "node:events",
  "node:module",
  "node:path",
  "node:stream",
  "node:util",
  "node:util/types",
  "node:zlib",
  "croner",
  "msgpackr/index-no-eval",
  // The clients of releases import this one.
  "msgpackr/unpack",
  "prom-client",
];

/** No simulated connection is an instance of these classes. */
// oxlint-disable-next-line typescript/no-extraneous-class -- the product needs only an operand for `instanceof`
class Unused {}

/** A node opens a bare connection only to relay a client. */
function connect(to: { readonly host: string; readonly port: number; readonly lookup?: Lookup }): Socket {
  const socket = Socket.connect(to.host, to.port, to.lookup);
  socket.lane = "relay";
  return socket.once("connect", () => ((socket.peer as Socket).lane = "relay"));
}

export const STAND_INS: Readonly<Record<string, object>> = {
  "node:async_hooks": { AsyncLocalStorage, AsyncResource },
  "node:child_process": { spawn },
  "node:crypto": crypto,
  // A simulated name has one address, so nobody asks which of them have routes.
  "node:dgram": { createSocket: Unused },
  "node:dns": { lookup },
  "node:fs": fs,
  "node:fs/promises": fsPromises,
  "node:http": http,
  "node:http2": http2,
  "node:https": {},
  "node:net": { connect, isIP, isIPv6 },
  "node:os": os,
  "node:perf_hooks": { performance: timers.performance },
  "node:timers": timers,
  "node:timers/promises": timers.promises,
  "node:tls": { Server: Unused, TLSSocket: Unused, connect: Unused },
  level: { Level },
  pino,
  ws,
};

export const GLOBALS = {
  AbortSignal: timers.abortSignals,
  Date: SimulatedDate,
  process: simulatedProcess,
  performance: timers.performance,
  setTimeout: timers.setTimeout,
  setInterval: timers.setInterval,
  setImmediate: timers.setImmediate,
  clearTimeout: timers.clearTimeout,
  clearInterval: timers.clearInterval,
  clearImmediate: timers.clearImmediate,
};
