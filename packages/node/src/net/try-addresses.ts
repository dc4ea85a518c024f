import { existsSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { nodeFileSystem } from "raft-ts";
import type { HostPort } from "../settings/host-port.js";
import { listen } from "./listen.js";
import type { NodeOptions } from "../settings/options.js";

/** Listens there and stops at once. @throws {ListenError} */
export async function tryAddress(address: HostPort): Promise<void> {
  const server = createServer();
  // Whoever connects in this moment must not keep it open.
  server.on("connection", (socket) => socket.destroy());
  await listen(server, address);
  await new Promise((resolve) => server.close(resolve));
}

/**
 * To be called before the log is opened. Each opening reads the whole log and begins a segment, and a node that waits for its address
 * is started every few seconds, for days if need be.
 * @throws {ListenError} @throws {WalLockedError} the node runs already, which is why its ports are taken.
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
