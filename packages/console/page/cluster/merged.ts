import type { State } from "./plot.js";

const KEPT_SECONDS = 600;
/** The estimate of a member's clock may move one of its marks by this much. */
const DRIFT_SECONDS = 2;

/**
 * Adds the node's new and corrected points and marks to those that the page has. A member's samples die with it, so a
 * second before the last start counts only if it adds requests. Most requests go to the leader, so the seconds of a
 * leader that is lost or has restarted are not drawn anew. A second without a point is unknown.
 */
export function merged(previous: State | undefined, next: State): State {
  const started = next.members.filter(({ role }) => role !== "unstarted");
  const voters = started.filter(({ role }) => role !== "learner");
  const isAnyLost = started.some(({ figures }) => figures === null);
  const isCutOff = voters.filter(({ figures }) => figures === null).length > voters.length / 2;
  const lastStart = next.marks.find(({ kind }) => kind === "start")?.second ?? 0;
  const knownFrom = previous === undefined && isAnyLost ? Infinity : lastStart;
  const hasLeader = started.some(({ figures, role }) => role === "leader" && figures !== null);
  const ledFrom = hasLeader ? (next.marks.find(({ kind }) => kind === "election")?.second ?? 0) : Infinity;
  const drawnFrom = Math.min(ledFrom + 1, isAnyLost ? Infinity : lastStart);
  const points = new Map(previous?.points.map((point) => [point[0], point]));
  // A node that is cut off does not know what the majority serves, so its curves stop.
  for (const point of isCutOff && previous !== undefined ? [] : next.points) {
    const [second, writes, reads] = point;
    if (second < drawnFrom && !points.has(second)) continue;
    const [, drawnWrites = 0, drawnReads = 0] = points.get(second) ?? [];
    if (second >= knownFrom || writes + reads > drawnWrites + drawnReads) points.set(second, point);
  }
  const forgotten = (previous?.marks ?? []).filter(
    (old) =>
      !next.marks.some(
        ({ second, text }) => text === old.text && Math.abs(second - old.second) <= DRIFT_SECONDS,
      ),
  );
  const oldest = next.stampMs / 1000 - KEPT_SECONDS;
  return {
    ...next,
    points: [...points.values()].filter(([second]) => second >= oldest).sort(([a], [b]) => a - b),
    marks: [...next.marks, ...forgotten]
      .filter(({ second }) => second >= oldest)
      .sort((a, b) => b.second - a.second),
  };
}
