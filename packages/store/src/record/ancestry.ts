import type { Version } from "./version.js";

/**
 * The next step from a version that is newer than `revision` to the key's newest at or below it: the oldest root
 * that is still newer, else the version before. 0 when the key had no version by then. O(log n) steps, see `Predecessor`.
 */
export function stepBack(from: Version, revision: number): number {
  const { roots } = from;
  for (let i = roots.length - 1; i > 0; i -= 2) {
    const root = roots[i] ?? 0;
    if (root > revision) return root;
  }
  return from.previous;
}
