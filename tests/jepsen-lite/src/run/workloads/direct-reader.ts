import { setTimeout as pause } from "node:timers/promises";
import { Op, getRequest } from "@raftkv/protocol";
import { NothingDone, TIMEOUT_MS } from "../load.js";
import type { Load } from "../load.js";
import { WireConnection } from "../network/wire-connection.js";

const CONNECT_RETRY_MS = 200;

/**
 * Returns a function that reads a key's text linearizably from one node, whatever becomes of that node. The client
 * library leaves a deposed leader as soon as it hears of the next one, and would hide its stale answers (R18, R19).
 */
export function directReader(load: Load, at: number): (key: string) => Promise<string | null> {
  let connection: WireConnection | null = null;
  let lastId = 0;
  load.atClose(() => connection?.close());
  return async (key) => {
    if (connection?.closed !== false)
      connection = await WireConnection.open(
        load.endpoints[at % load.endpoints.length] as string,
        TIMEOUT_MS,
      );
    // The load may have closed its connections meanwhile.
    if (load.isEnding) connection?.close();
    const reply = await connection?.send(getRequest((lastId += 1), TIMEOUT_MS, Buffer.from(key), true), null);
    if (reply?.op === Op.get) return reply.value?.toString() ?? null;
    await pause(CONNECT_RETRY_MS);
    throw new NothingDone();
  };
}
