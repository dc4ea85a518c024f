import type { ServerResponse } from "node:http";
import type { KeyRange } from "@raftkv/protocol";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";
import { unavailable } from "../../base/refusals.js";
import type { ServiceConnection } from "../../service/service.js";
import type { HttpClient } from "./http-client.js";
import { Refusal } from "./replies.js";

const GOING_AWAY = unavailable("this node stops serving: ask another member");

/** The parts of a request that waits. */
interface Waiter {
  readonly client: HttpClient;
  readonly connection: ServiceConnection;
  readonly response: ServerResponse;
}

/**
 * Implements `ReadAccess.awaitChange` with an ordinary watch, so that the permissions and limits of watches apply (A2,
 * C7). Whatever ends the watch leads to another read, which finds the change or the reason for a refusal.
 */
export async function awaitChange(
  { client, connection, response }: Waiter,
  watch: { readonly range: KeyRange; readonly fromRevision: number },
  withinMs: number,
): Promise<boolean> {
  if (response.destroyed) return false;
  if (client.isClosing) throw new Refusal(GOING_AWAY);
  let end = (_mayHaveChanged: boolean): void => {};
  const ended = new Promise<boolean>((resolve) => (end = resolve));
  const wake = () => end(true);
  const giveUp = () => end(false);
  const watches = connection.watches({ unsentBytes: 0, tell: wake, compacted: wake, denied: wake });
  const timer = setTimeout(giveUp, withinMs).unref();
  response.once("close", giveUp);
  client.waiters.add(wake);
  try {
    const opened = watches.open(0, { ...watch, wantPrevious: false, noPut: false, noDelete: false });
    if (typeof opened !== "number") throw new Refusal(opened);
    return await ended;
  } finally {
    client.waiters.delete(wake);
    response.off("close", giveUp);
    clearTimeout(timer);
    watches.close();
  }
}
