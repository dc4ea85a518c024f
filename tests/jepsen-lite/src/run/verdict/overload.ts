// The clients and the proxies share one event loop, and Node.js accepts one connection in each of its turns. On an
// overloaded machine, the clients' dials therefore time out in the proxies' queues, although the nodes serve.

/** The run's own nodes do not keep its process waiting for this share of the time, even on two processors. */
const OVERLOADED_SHARE = 2 / 3;
/** A run in this state has used up its time for nothing. It only has to be told from a hang, in which the clients idle. */
export const NO_FAULT = { state: "no fault had struck", share: 1 / 3 } as const;

/** Returns a function that gives the share of the time from now on in which this process had work, but did not run. */
export function measureStarvation(): () => number {
  const [loop, usage] = [performance.eventLoopUtilization(), process.cpuUsage()];
  return () => {
    const { active, idle } = performance.eventLoopUtilization(loop);
    const { system, user } = process.cpuUsage(usage);
    return (active - (system + user) / 1000) / (active + idle);
  };
}

/** Returns a finding that may explain a failure. It excuses none. */
export function overload(starvedShare: number): string[] {
  if (starvedShare < OVERLOADED_SHARE) return [];
  return [
    `this machine was overloaded: the run's clients and proxies could not run for ${Math.round(100 * starvedShare)}% of the time. That can explain few, refused and late answers, but nothing else`,
  ];
}

/** Returns why a run that is overdue cannot judge. On a machine that is not overloaded it returns null: a hang is a fault. */
export function whyHopeless(starvedShare: number, state: string, elapsedMs: number): string | null {
  if (starvedShare < (state === NO_FAULT.state ? NO_FAULT.share : OVERLOADED_SHARE)) return null;
  const starved = `the clients could not run for ${Math.round(100 * starvedShare)}% of that time`;
  return `this machine is overloaded: ${state} after ${Math.round(elapsedMs / 1000)} s, and ${starved}`;
}
