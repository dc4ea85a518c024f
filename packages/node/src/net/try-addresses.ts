import { existsSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { nodeFileSystem } from "raft-ts";
import type { HostPort } from "../settings/host-port.js";
import type { NodeOptions } from "../settings/node-options.js";
import { listen } from "./listen.js";

/** Checks that the address can be bound, and releases it again. @throws {ListenError} */
export async function tryAddress(address: HostPort): Promise<void> {
  const server = createServer();
  // An open connection would keep `close` from finishing.
  server.on("connection", (socket) => socket.destroy());
  await listen(server, address);
  await new Promise((resolve) => server.close(resolve));
}

/**
 * Checks that both addresses can be bound, before the log is opened. If an address is unavailable, a supervisor may
 * restart the node every few seconds for days. Without this check, each of those attempts would open the log, which is
 * expensive and creates a new segment file.
 * @throws {ListenError} if an address cannot be bound.
 * @throws {WalLockedError} if the ports are taken because this node is already running.
 */
export async function tryAddresses({ dataDir, listenClient, listenPeer }: NodeOptions): Promise<void> {
  try {
    await tryAddress(listenPeer);
    await tryAddress(listenClient);
  } catch (error) {
    const log = join(dataDir, "wal");
    if (existsSync(log)) await (await nodeFileSystem.lock(log)).release();
    throw error;
  }
}
