import type { IncomingMessage } from "node:http";
import { setTimeout as pause } from "node:timers/promises";

const RETRY_MS = 200;

/** Sends a GET request to the node that has begun the save. @throws if no answer comes in time. */
export type AskAgain = (path: string) => Promise<IncomingMessage>;

/**
 * Yields the pieces of a snapshot. If the connection drops, or nothing comes for `timeoutMs`, it asks the node for the
 * rest over a new connection. That needs the save's id, from a header of the first response.
 * @throws the connection's error if the save cannot be resumed.
 */
export async function* resumed(
  first: IncomingMessage,
  askAgain: AskAgain,
  timeoutMs: number,
): AsyncGenerator<Buffer> {
  const id = first.headers["raftkv-save-id"];
  let bytes = 0;
  for (let response = first; ;) {
    const bytesBefore = bytes;
    try {
      for await (const piece of piecesWithTimeout(response, timeoutMs)) {
        bytes += piece.length;
        yield piece;
      }
      return;
    } catch (error) {
      // A connection that delivered no bytes is not retried, or this could loop for ever.
      if (typeof id !== "string" || bytes === bytesBefore) throw error;
      const path = `/v1/snapshot?resume=${encodeURIComponent(id)}&from=${bytes}`;
      const next = await retryUntilAnswered(() => askAgain(path), timeoutMs);
      if (next?.statusCode !== 206) {
        next?.destroy();
        throw error;
      }
      response = next;
    }
  }
}

async function* piecesWithTimeout(response: IncomingMessage, timeoutMs: number): AsyncGenerator<Buffer> {
  const expectData = (): NodeJS.Timeout =>
    setTimeout(() => response.destroy(new Error(`no data for ${timeoutMs} ms`)), timeoutMs);
  let silence = expectData();
  try {
    for await (const piece of response as AsyncIterable<Buffer>) {
      // The timer is off while the consumer handles a piece, so that a slow consumer causes no timeout.
      clearTimeout(silence);
      yield piece;
      silence = expectData();
    }
  } finally {
    clearTimeout(silence);
  }
}

/** Asks until an answer comes, and returns null once `timeoutMs` have passed. */
async function retryUntilAnswered(
  ask: () => Promise<IncomingMessage>,
  timeoutMs: number,
): Promise<IncomingMessage | null> {
  for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await pause(RETRY_MS)) {
    const answer = await ask().catch(() => null);
    if (answer !== null) return answer;
  }
  return null;
}
