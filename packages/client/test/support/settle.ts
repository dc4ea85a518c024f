import { nextTurn } from "@raftkv/base/timers";

/** Lets everything happen that waits neither for a timer nor for a socket. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 12; turn += 1) await nextTurn();
}

/** Shows what has become of a promise so far: "pending", "resolved", or the code of its error. */
export function track(promise: Promise<unknown>): { readonly state: string } {
  const tracked = { state: "pending" };
  promise.then(
    () => (tracked.state = "resolved"),
    (error: Error & { code?: string }) => (tracked.state = error.code ?? String(error)),
  );
  return tracked;
}
