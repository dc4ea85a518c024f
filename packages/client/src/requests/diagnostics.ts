// The messages about requests on `diagnostics_channel`, which docs/reference/queues.md describes.
import { channel } from "node:diagnostics_channel";
import { Op } from "@raftkv/protocol";

/**
 * The message of `raftkv:request:start` and `raftkv:request:end`. Both get the same object for one request, whatever its
 * retries. It names no key, because keys such as a session's id are secrets.
 */
export interface RequestMessage {
  /** The kind of request, such as "put" or "txn". */
  readonly operation: string;
  /** This is set at the end if the request has failed. */
  error: unknown;
}

const START = channel("raftkv:request:start");
const END = channel("raftkv:request:end");
const NAMES = new Map<number, string>(Object.entries(Op).map(([name, op]) => [op, name]));

export function isObserved(): boolean {
  return START.hasSubscribers || END.hasSubscribers;
}

/** Publishes both messages in the async context of the caller. */
export async function observed<T>(op: Op, request: () => Promise<T>): Promise<T> {
  const message: RequestMessage = { operation: NAMES.get(op) ?? String(op), error: undefined };
  START.publish(message);
  try {
    return await request();
  } catch (error) {
    message.error = error;
    throw error;
  } finally {
    END.publish(message);
  }
}
