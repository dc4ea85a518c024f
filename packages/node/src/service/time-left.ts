import { performance } from "@raftkv/base/timers";

/** @internal The protocol's call that a request serves. A request that still waits when its call ends is refused. */
export interface PendingCall {
  readonly isOver: boolean;
  /** The monotonic time at which the client gives up, or Infinity. */
  readonly deadlineMs: number;
}

/** To avoid copying the request, its deadline is not adjusted for a wait shorter than this fraction of the deadline. */
const PART_MIN = 0.1;

/** Returns the request with the time that it spent in a queue subtracted from its relative deadline. */
export function withTimeLeft<Request extends { readonly deadlineMs: number }>(
  request: Request,
  waitedMs: number,
): Request {
  const { deadlineMs } = request;
  if (waitedMs < PART_MIN * deadlineMs || deadlineMs === 0) return request;
  return { ...request, deadlineMs: Math.max(1, Math.floor(deadlineMs - waitedMs)) };
}

/** A protocol notices a passed deadline only at its next check, so the clock is read too. */
export function hasEnded(call: PendingCall | undefined): boolean {
  return (
    call !== undefined &&
    (call.isOver || (call.deadlineMs < Infinity && performance.now() >= call.deadlineMs))
  );
}

/** Converts a relative deadline to a monotonic time. A deadline of 0 means the node's default. */
export function expiryOf(
  deadlineMs: number,
  { requestTimeoutMs }: { readonly requestTimeoutMs: number },
  nowMs = performance.now(),
): number {
  return nowMs + (deadlineMs === 0 ? requestTimeoutMs : deadlineMs);
}
