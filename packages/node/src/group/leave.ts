import type { ServerId } from "raft-ts";
import { delay as pause, performance } from "@raftkv/protocol/timers";
import type { Group } from "./group.js";

/** How often it is looked whether the others have taken over. */
const LOOK_MS = 2;
/** Election timeouts that the others have for it: a transfer that fails takes one. */
const TIMEOUTS_MAX = 3;

export interface LeaveOptions {
  readonly electionTimeoutMs: number;
  readonly transport: {
    /** Whether what is sent to that member goes out. */
    reaches(member: ServerId): boolean;
  };
  /** The node has failed meanwhile: nobody is answered any more. */
  readonly hasFailed: () => boolean;
  /** Clients' writes are refused from now on. */
  readonly takeNoMore: () => void;
}

/**
 * Before a planned stop: leadership goes to another member, if there is one that can take it, and what stands in this
 * server's log gets its answer. So nobody who asked is left without one, and nobody waits for an election.
 */
export async function leave(group: Group, options: LeaveOptions): Promise<void> {
  const { electionTimeoutMs, hasFailed, takeNoMore } = options;
  const endMs = performance.now() + TIMEOUTS_MAX * electionTimeoutMs;
  const goesOn = (): boolean => performance.now() < endMs && !hasFailed();
  while (group.leads && goesOn() && hasSuccessor(group, options)) {
    group.handOver();
    await pause(LOOK_MS);
  }
  // Nobody took over: clients would write on here, and the last of them never hear what became of it.
  if (group.leads) takeNoMore();
  while (group.pendingWrites > 0 && group.leader !== null && goesOn()) await pause(LOOK_MS);
}

function hasSuccessor({ status }: Group, { transport }: LeaveOptions): boolean {
  const { voters, witnesses } = status.configuration;
  return status.progress.some(
    ({ id, recentlyActive }) =>
      recentlyActive && voters.includes(id) && !witnesses.includes(id) && transport.reaches(id),
  );
}
