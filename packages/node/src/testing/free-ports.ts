import { createServer } from "node:net";
import type { AddressInfo, Server } from "node:net";
import { keepSocketsGoing } from "@raftkv/base/timers";

/**
 * The ports lie below Linux's ephemeral range. Otherwise a client that dials a stopped node could be assigned that
 * node's port as its source port, and connect to itself.
 */
const FROM = 20_000;
const TO = 32_000;
/** Each process claims one block of ports by listening on the block's first port until it exits. */
const BLOCK = 500;

let ownBlock: Promise<number | null> | null = null;
let given = 0;

/**
 * Returns loopback ports that are currently free. Other processes that call this function get different ports, and this
 * process reuses a port only after cycling through its whole block. Once all blocks are claimed, the system chooses.
 */
export async function freePorts(count: number): Promise<readonly number[]> {
  keepSocketsGoing();
  const from = await (ownBlock ??= claimBlock());
  if (from === null) return systemPorts(count);
  const ports: number[] = [];
  for (let tried = 0; ports.length < count; tried += 1) {
    if (tried === BLOCK) throw new Error(`no ${count} free ports from ${from} to ${from + BLOCK}`);
    const port = from + 1 + (given++ % (BLOCK - 1));
    const server = await tryListen(port);
    if (server === null) continue;
    await new Promise((resolve) => server.close(resolve));
    ports.push(port);
  }
  return ports;
}

async function claimBlock(): Promise<number | null> {
  const blocks = (TO - FROM) / BLOCK;
  const first = Math.floor(Math.random() * blocks);
  for (let tried = 0; tried < blocks; tried += 1) {
    const from = FROM + ((first + tried) % blocks) * BLOCK;
    const guard = await tryListen(from);
    if (guard === null) continue;
    guard.unref();
    return from;
  }
  ownBlock = null;
  return null;
}

/** The ports are held together, so that they differ. */
async function systemPorts(count: number): Promise<number[]> {
  const servers = await Promise.all(Array.from({ length: count }, () => tryListen(0)));
  const listening = servers.filter((server) => server !== null);
  const ports = listening.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(listening.map((server) => new Promise((resolve) => server.close(resolve))));
  if (ports.length < count) throw new Error(`no ${count} free ports on 127.0.0.1`);
  return ports;
}

function tryListen(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(null));
    server.listen({ port, host: "127.0.0.1", exclusive: true }, () => resolve(server));
  });
}
