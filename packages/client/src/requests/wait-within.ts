import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import { whenAborted } from "../base/when-aborted.js";
import { toMilliseconds, toSignal } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";

/**
 * Waits for a promise, subject to the timeout and signal in `options`. The underlying work is not canceled.
 * @throws {RaftKvError} TIMEOUT with `message`, or INVALID_ARGUMENT. On abort, the signal's reason.
 */
export async function waitWithin<T>(
  waited: Promise<T>,
  options: RequestOptions,
  message: (waitMs: number) => string,
): Promise<T> {
  const waitMs = toMilliseconds("timeoutMs", options.timeoutMs, 0);
  const signal = toSignal(options.signal);
  signal?.throwIfAborted();
  let timer: Timer | null = null;
  let forgetSignal = (): void => {};
  const ended = new Promise<never>((_, reject) => {
    if (waitMs > 0) timer = setTimeout(() => reject(new RaftKvError("TIMEOUT", message(waitMs))), waitMs);
    if (signal !== null) forgetSignal = whenAborted(signal, () => reject(signal.reason as Error));
  });
  try {
    return await Promise.race([waited, ended]);
  } finally {
    if (timer !== null) clearTimeout(timer);
    forgetSignal();
  }
}
