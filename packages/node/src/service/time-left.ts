import { performance } from "@raftkv/protocol/timers";

/** Less than this part of a deadline is not worth an object more. */
const PART_MIN = 0.1;

/** The request with what is left of its deadline behind a wait: whoever asked does not begin to wait anew at each queue. */
export function withTimeLeft<Request extends { readonly deadlineMs: number }>(
  request: Request,
  waitedMs: number,
): Request {
  const { deadlineMs } = request;
  if (waitedMs < PART_MIN * deadlineMs || deadlineMs === 0) return request;
  return { ...request, deadlineMs: Math.max(1, Math.floor(deadlineMs - waitedMs)) };
}

/** Monotonic milliseconds after which whoever asked does not wait any more. A deadline of 0 is the node's own. */
export function expiryOf(
  deadlineMs: number,
  { requestTimeoutMs }: { readonly requestTimeoutMs: number },
  nowMs = performance.now(),
): number {
  return nowMs + (deadlineMs === 0 ? requestTimeoutMs : deadlineMs);
}
