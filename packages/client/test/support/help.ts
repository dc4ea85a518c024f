import { once } from "node:events";
import { createConnection, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { connect } from "@raftkv/client";
import type { Client, ConnectOptions, ErrorCode } from "@raftkv/client";
import { RaftKvError } from "@raftkv/client";
import { clearInterval, setInterval, setTimeout } from "@raftkv/base/timers";
import { expect } from "chai";
import { PATIENCE_MS, stepClock } from "@raftkv/kit";
import { stopFakeNodes } from "./fake-node.js";

const cleanups: (() => Promise<void>)[] = [];

const PATIENT_CLIENT = {
  timeoutMs: PATIENCE_MS,
  connectTimeoutMs: PATIENCE_MS,
  silenceTimeoutMs: PATIENCE_MS,
};

/** Returns a client with long timeouts, which `cleanUp` closes. Sessions are off unless `options` turns them on. */
export async function connected(options: ConnectOptions): Promise<Client> {
  const client = await connect({ ...PATIENT_CLIENT, sessions: false, ...options });
  cleanups.push(() => client.close());
  return client;
}

/** Runs each test of a suite in virtual time, and cleans up after it. */
export function withFakeNodes(): void {
  beforeEach(() => {
    stepClock();
    // The client's long timeouts would otherwise do the work of a shorter one that is broken, and the test would pass.
    setTimeout(() => expect.fail("the test has waited for the client's long timeouts"), PATIENCE_MS - 1);
  });
  afterEach(cleanUp);
}

/** Closes the test's clients, servers and fake nodes. */
export async function cleanUp(): Promise<void> {
  for (const cleanup of cleanups.splice(0)) await cleanup();
  await stopFakeNodes();
}

/** Asserts that the promise rejects with a `RaftKvError` of this code, and returns the error. */
export async function failure(promise: Promise<unknown>, code: ErrorCode): Promise<RaftKvError> {
  let error: unknown = null;
  try {
    await promise;
  } catch (caught) {
    error = caught;
  }
  expect(error, `a failure with ${code}`).to.be.instanceOf(RaftKvError);
  const ours = error as RaftKvError;
  expect(ours.code, ours.message).to.equal(code);
  return ours;
}

/** Resolves with the next uncaught exception, which would otherwise fail the test. */
export function surfacing(): Promise<unknown> {
  return new Promise((resolve) => {
    const listeners = process.listeners("uncaughtException");
    process.removeAllListeners("uncaughtException");
    process.once("uncaughtException", (error) => {
      for (const listener of listeners) process.on("uncaughtException", listener);
      resolve(error);
    });
  });
}

/** Returns the error of a `connect` that no endpoint lets in within `timeoutMs`. */
export function refusedByAll(options: ConnectOptions, timeoutMs: number): Promise<RaftKvError> {
  return failure(connect({ ...options, timeoutMs }), "UNAVAILABLE");
}

/**
 * An address at which nobody listens: connections are refused at once. One connection to it stays open until the test is
 * over, so that the system gives its port to nobody who asks for a free one.
 */
export async function deadAddress(): Promise<string> {
  const server = createServer();
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const near = createConnection({ host: "127.0.0.1", port }).on("error", () => {});
  const [far] = (await once(server, "connection")) as [Socket];
  far.on("error", () => {});
  server.close();
  cleanups.push(async () => {
    const closed = once(server, "close");
    for (const socket of [near, far]) socket.destroy();
    await closed;
  });
  return `127.0.0.1:${port}`;
}

/** Listens until the test ends, and passes each connection to `take`. Returns the address. */
export async function listening(take: (socket: Socket) => void): Promise<string> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => {});
    socket.on("close", () => sockets.delete(socket));
    take(socket);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  cleanups.push(async () => {
    const closed = once(server, "close");
    server.close();
    for (const socket of sockets) socket.destroy();
    await closed;
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Returns the address of a proxy that forwards the output of `target` at `bytes` every 10 ms. */
export function slowLink(target: string, bytes: number): Promise<string> {
  const [host, port] = target.split(":");
  return listening((near) => {
    const far = createConnection({ host: host ?? "", port: Number(port) });
    let waiting = Buffer.alloc(0);
    const timer = setInterval(() => {
      near.write(waiting.subarray(0, bytes));
      waiting = waiting.subarray(bytes);
    }, 10);
    near.pipe(far);
    far.on("data", (data) => {
      waiting = Buffer.concat([waiting, data]);
    });
    const end = (): void => {
      clearInterval(timer);
      near.destroy();
      far.destroy();
    };
    for (const socket of [near, far]) socket.on("error", end).on("close", end);
  });
}

/** Listens without ever sending anything. `taken` counts the accepted connections. */
export async function blackHole(): Promise<{ readonly address: string; readonly taken: () => number }> {
  let taken = 0;
  const address = await listening(() => {
    taken += 1;
  });
  return { address, taken: () => taken };
}
