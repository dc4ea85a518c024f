import { setTimeout as pause } from "node:timers/promises";
import { RaftKvError, connect } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import type { Nemesis, Scene } from "./nemesis.js";

const CALL_MS = 2_000;

/** Transfers the leadership repeatedly. A request in flight must be rejected or applied, but never both (R20). */
export const transfer: Nemesis = {
  name: "transfer",
  isGradual: true,
  groups: ["commands"],
  about: "leadership is handed over by command, again and again, to any member or to one by name",
  lastsMs: [1_000, 6_000],
  async strike(scene) {
    const everyMs = scene.random.between(100, 1_500);
    const done = transferAgain(scene, everyMs, scene.random.fork());
    return { label: `moved the leadership, every ${everyMs} ms`, end: () => done };
  },
};

/** Continues until the fault's time is up and at least one transfer has succeeded. Returns whether one did. */
async function transferAgain(
  { cluster, over, signal }: Scene,
  everyMs: number,
  random: Random,
): Promise<boolean> {
  const endpoints = cluster.names.map((name) => cluster.processes.endpoint(name));
  let hasMoved = false;
  const end = (): AbortSignal => (hasMoved ? signal : over);
  while (!end().aborted) {
    const to = random.pick([null, ...cluster.names]);
    const before = await cluster.leader();
    try {
      const client = await connect({ endpoints, timeoutMs: CALL_MS, sessions: false });
      try {
        const { name } = await client.members.transferLeadership(to === null ? {} : { to });
        // A transfer to the current leader is a no-op, and does not count.
        if (before !== null && name !== before) hasMoved = true;
      } finally {
        await client.close();
      }
    } catch (error) {
      // There is no leader, or the transfer failed.
      if (!(error instanceof RaftKvError)) throw error;
    }
    await pause(everyMs, undefined, { signal: end() }).catch(() => undefined);
  }
  return hasMoved;
}
