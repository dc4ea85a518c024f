import { setTimeout as sleep } from "node:timers/promises";
import type { Lock } from "@raftkv/client";
import type { Context } from "@raftkv/base/command";
import { Child, machineMs } from "@raftkv/launcher";

/** The bounds of the interval at which the guard is sent a new deadline. */
const DEADLINE_INTERVAL_MS = { least: 10, most: 1_000 };
/** The job is killed this long before its lock can expire, or a quarter of the margin if that is less. */
const KILL_LEAD_MS = 500;

export interface HoldingOptions {
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
  /** The lock counts as lost when only this much of its TTL is left. */
  readonly marginMs: number;
  /** If true, the command's child processes are neither waited for nor signalled. */
  readonly isCommandOnly: boolean;
}

interface RunOutcome {
  /** The command's exit code, or 128 plus the number of the signal that killed it. */
  readonly code: number;
  /** Whether this process stood still beyond the guard's deadline, which counts as the loss of the lock. */
  readonly wasStalled: boolean;
}

/**
 * Runs the command and waits for its job (see job.ts). If the lock is lost, all the processes get SIGTERM, and
 * SIGKILL after the grace period or just before the lock can expire, whichever comes first (C24). If this process
 * stalls, the guard does the same.
 */
export async function runHolding(
  lock: Lock,
  command: readonly string[],
  context: Context,
  { graceMs, isCommandOnly, marginMs }: HoldingOptions,
): Promise<RunOutcome> {
  const { key, name, token } = lock;
  const leadMs = Math.min(marginMs / 4, KILL_LEAD_MS);
  /** The earliest `machineMs()` time at which the lock can expire. */
  let expiresAtMs = -Infinity;
  let killTimer: NodeJS.Timeout | undefined;
  let wasStalled = false;
  let hasHandledLoss = false;
  // These are the guard's two deadlines. Once the job has had SIGTERM, only the later one is left.
  const hasMissedDeadline = (): boolean =>
    machineMs() >= expiresAtMs - (child.isTerminating ? leadMs : marginMs / 2);
  const noteStall = (): void => void (wasStalled ||= hasMissedDeadline());
  const child: Child = new Child(command, context, {
    graceMs,
    isCommandOnly,
    env: { RAFTKV_LOCK_NAME: name, RAFTKV_LOCK_TOKEN: String(token), RAFTKV_LOCK_KEY: key },
    leftoversHint: "; with --command-only the lock would be free",
    onSignal: noteStall,
  });
  const moveDeadline = (): void => {
    // A suspend does not bring the deadline forward until the cluster has denied the lock (C33). A lock that is lost
    // sooner than expected leaves the job no more than the margin.
    expiresAtMs = hasHandledLoss
      ? Math.min(expiresAtMs, machineMs() + Math.min(lock.msUntilExpiry, marginMs))
      : Math.max(expiresAtMs, machineMs() + lock.remainingMs);
    child.guardUntil({ untilMs: expiresAtMs - marginMs / 2, killAtMs: expiresAtMs - leadMs });
  };
  const kill = (): void => {
    child.kill();
    context.err.write(
      `sending SIGKILL to ${child.program}: a larger --ttl or --margin gives it more time to stop\n`,
    );
  };
  const onLost = (): void => {
    if (hasHandledLoss) return;
    hasHandledLoss = true;
    // The signal is sent first, because writing to a terminal or a pipe may block.
    child.terminate();
    child.hurry();
    moveDeadline();
    killTimer = setTimeout(kill, Math.max(0, expiresAtMs - leadMs - machineMs()));
    context.err.write(`lock ${JSON.stringify(name)} is lost: sending SIGTERM to ${child.program}\n`);
  };
  // The guard must learn of a renewal before the old deadline passes, so the deadline is sent frequently. After a
  // stall the guard may have stopped the command, so a renewal that is read late must not save the run.
  const everyMs = Math.min(Math.max(marginMs / 4, DEADLINE_INTERVAL_MS.least), DEADLINE_INTERVAL_MS.most);
  const timer = setInterval(() => (hasMissedDeadline() ? onLost() : moveDeadline()), everyMs);
  lock.signal.addEventListener("abort", onLost);
  try {
    moveDeadline();
    const running = child.run();
    if (lock.signal.aborted) onLost();
    const code = await running;
    noteStall();
    return { code, wasStalled: wasStalled || hasHandledLoss };
  } finally {
    clearInterval(timer);
    clearTimeout(killTimer);
    lock.signal.removeEventListener("abort", onLost);
    // A job that ends just after a suspend has held the lock only if the cluster confirms it.
    while (lock.remainingMs === 0 && !lock.signal.aborted) await sleep(DEADLINE_INTERVAL_MS.least);
  }
}
