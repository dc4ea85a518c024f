import type { TestNodes } from "@raftkv/node";

export { TestNodes } from "@raftkv/node";

/** Heartbeats and ticks are most of what a waiting cluster costs. With these settings it costs half. */
export const CALM = { tickMs: "25", heartbeatMs: "100", electionTimeoutMs: "600" } as const;
/** For a cluster that keeps one leader throughout, also on a busy machine. */
export const STEADY = { tickMs: "50", heartbeatMs: "200", electionTimeoutMs: "2000" } as const;

/** A look can cost more than the pause behind it, so the pauses grow while the wait lasts. */
const PAUSE_MS_MIN = 10;
const PAUSE_MS_MAX = 80;

/** Waits for a condition; fails with `what` when it does not come true within the limit. */
export async function until<T>(
  what: string,
  look: () => Promise<T | null> | T | null,
  limitMs = 15_000,
): Promise<T> {
  const deadline = performance.now() + limitMs;
  for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(pauseMs * 1.2, PAUSE_MS_MAX)) {
    const found = await look();
    if (found !== null) return found;
    if (performance.now() > deadline) throw new Error(`not within ${limitMs} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

/** Waits until every node runs, is at that revision, and has the same contents. */
export async function untilEqual(nodes: TestNodes, revision: number): Promise<void> {
  const areEqual = async (hash: boolean): Promise<boolean> => {
    const all = await nodes.statuses({ hash });
    const isThere = all.length === nodes.names.length && all.every((status) => status.revision === revision);
    return isThere && new Set(all.map((status) => status.hash)).size === 1;
  };
  // A hash reads the whole store, so it is asked for only once the revisions agree.
  const look = async (): Promise<true | null> =>
    (await areEqual(false)) && (await areEqual(true)) ? true : null;
  await until(`all nodes are at revision ${revision} with equal contents`, look, 30_000);
}

/**
 * Makes a cluster that several tests share ready for the next one: starts the nodes that are down, and waits until all follow
 * one leader and have applied its whole log. Gives that leader's name and revision.
 */
export async function atRest(
  nodes: TestNodes,
): Promise<{ readonly name: string; readonly revision: number }> {
  await Promise.all(nodes.names.filter((name) => !nodes.running.has(name)).map((name) => nodes.start(name)));
  const look = async () => {
    const all = await nodes.statuses({ hash: false });
    const leader = all.find(({ role, witness }) => role === "leader" && !witness);
    if (leader === undefined) return null;
    const isDone = all.every((one) => one.leader === leader.name && one.appliedIndex === leader.lastIndex);
    return isDone ? leader : null;
  };
  return until("all nodes follow one leader and have applied its log", look, 30_000);
}
