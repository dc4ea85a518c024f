// The events that come and pass while the team's calls run.
import type { QuotaLimits } from "@raftkv/client";
import type { Team } from "./team.js";

/** Begins an event, and resolves with the function that ends it. */
export type Event = (team: Team) => Promise<() => unknown>;

const TEAM = { user: "team" };

/** A quota takes nothing away, so one of connections or watches shows only at a reconnect. */
const quota =
  (limits: QuotaLimits, isReset: boolean): Event =>
  async (team) => {
    await team.root.quotas.set(TEAM, limits);
    if (isReset) team.reset();
    return () => team.root.quotas.remove(TEAM);
  };

/** These events strike only the team, so they can come beside any fault of the cluster. */
export const TEAM_EVENTS = {
  "a late password": async (team) => {
    const password = `password ${team.cluster.world.nowMs}`;
    await team.root.auth.setPassword("team", password);
    return () => (team.password = password);
  },
  "a rate of requests": quota({ requestsPerSecond: 1 }, false),
  "a rate of bytes": quota({ bytesPerSecond: 1 }, false),
  "a quota of watches": quota({ watches: 0 }, true),
  "a quota of connections": quota({ connections: 0 }, true),
  "a quota of leases": quota({ leases: 0 }, true),
  "a program that blocks": async (team) => {
    const { process } = team;
    const sliceMs = process.random.between(1_100, 3_000);
    let isBusy = true;
    const compute = (): void => {
      process.nowMs += sliceMs;
      if (isBusy) process.setImmediate(compute);
    };
    process.post(compute);
    team.reset();
    return () => (isBusy = false);
  },
} satisfies Record<string, Event>;
