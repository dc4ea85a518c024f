import { RaftKvError } from "@raftkv/protocol";
import { giveUpAfter } from "../base/give-up.js";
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
  let cancelTimer = (): void => {};
  let forgetSignal = (): void => {};
  const ended = new Promise<never>((_, reject) => {
    if (waitMs > 0)
      cancelTimer = giveUpAfter(waitMs, () => reject(new RaftKvError("TIMEOUT", message(waitMs))));
    if (signal !== null) forgetSignal = whenAborted(signal, () => reject(signal.reason as Error));
  });
  try {
    return await Promise.race([waited, ended]);
  } finally {
    cancelTimer();
    forgetSignal();
  }
}
