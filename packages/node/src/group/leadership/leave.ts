import type { ServerId } from "raft-ts";
import { delay as pause, performance } from "@raftkv/base/timers";
import type { Group } from "../group.js";

const POLL_MS = 2;
/** The limit on the total wait, in election timeouts. A failed transfer takes one timeout. */
const TIMEOUTS_MAX = 3;

export interface LeaveOptions {
  readonly electionTimeoutMs: number;
  readonly transport: {
    reaches(member: ServerId): boolean;
  };
  /** The voter to try first. If it does not take over, the Raft core chooses. */
  readonly successor?: ServerId | null;
  readonly hasFailed: () => boolean;
  /** Makes the node reject further client writes. */
  readonly takeNoMore: () => void;
}

/**
 * Prepares for a planned stop. It transfers leadership if another member can take over, and waits until the writes in
 * this server's log are answered. Clients then get all their replies and do not have to wait for an election.
 */
export async function leave(
  group: Pick<Group, "leads" | "leader" | "pendingWrites" | "status" | "handOver">,
  options: LeaveOptions,
): Promise<void> {
  const { electionTimeoutMs, hasFailed, takeNoMore } = options;
  const endMs = performance.now() + TIMEOUTS_MAX * electionTimeoutMs;
  const mayWait = (): boolean => performance.now() < endMs && !hasFailed();
  let successor = options.successor ?? null;
  while (group.leads && mayWait() && hasSuccessor(group, options)) {
    group.handOver(successor);
    successor = null;
    await pause(POLL_MS);
  }
  // If no member took over, reject new writes. The last writes accepted would otherwise never get a reply.
  if (group.leads) takeNoMore();
  while (group.pendingWrites > 0 && group.leader !== null && mayWait()) await pause(POLL_MS);
}

function hasSuccessor({ status }: Pick<Group, "status">, { transport }: LeaveOptions): boolean {
  const { voters, witnesses } = status.configuration;
  return status.progress.some(
    ({ id, recentlyActive }) =>
      recentlyActive && voters.includes(id) && !witnesses.includes(id) && transport.reaches(id),
  );
}
