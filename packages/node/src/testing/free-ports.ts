import { createServer } from "node:net";
import type { Server } from "node:net";
import { keepSocketsGoing } from "@raftkv/protocol/timers";

/**
 * Below the range that Linux gives to outgoing connections: from there, whoever tries to reach a node that is down could be
 * given its very port, and be connected to itself.
 */
const FROM = 20_000;
const TO = 32_000;
/** A process has its ports from one block, whose first one it listens on for as long as it lives. */
const BLOCK = 500;

let ownBlock: Promise<number> | null = null;
let given = 0;

/**
 * Ports of loopback that nobody has at the moment. No other process that asks here is given them before whoever asked has
 * started what is to listen on them, and this one not before all others of its block had their turn.
 */
export async function freePorts(count: number): Promise<readonly number[]> {
  keepSocketsGoing();
  const from = await (ownBlock ??= claimBlock());
  const ports: number[] = [];
  for (let tried = 0; ports.length < count; tried += 1) {
    if (tried === BLOCK) throw new Error(`no ${count} free ports from ${from} to ${from + BLOCK}`);
    const port = from + 1 + (given++ % (BLOCK - 1));
    const server = await hold(port);
    if (server === null) continue;
    await new Promise((resolve) => server.close(resolve));
    ports.push(port);
  }
  return ports;
}

/** The first port of a block that no other process has. */
async function claimBlock(): Promise<number> {
  const blocks = (TO - FROM) / BLOCK;
  const first = Math.floor(Math.random() * blocks);
  for (let tried = 0; tried < blocks; tried += 1) {
    const from = FROM + ((first + tried) % blocks) * BLOCK;
    const guard = await hold(from);
    if (guard === null) continue;
    guard.unref();
    return from;
  }
  ownBlock = null;
  throw new Error(
    `every ${BLOCK}th port from ${FROM} to ${TO} is taken: no block of ports is left for this process`,
  );
}

function hold(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(null));
    server.listen({ port, host: "127.0.0.1", exclusive: true }, () => resolve(server));
  });
}
