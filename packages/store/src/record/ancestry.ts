import type { Version } from "./version.js";

/**
 * Returns the next revision to visit on the way from `from` back to `revision`. That is the oldest root above
 * `revision`, or otherwise the previous version (0 if there is none). The walk takes O(log n) steps, see `Predecessor`.
 */
export function stepBack(from: Version, revision: number): number {
  const { roots } = from;
  for (let i = roots.length - 1; i > 0; i -= 2) {
    const root = roots[i] ?? 0;
    if (root > revision) return root;
  }
  return from.previous;
}
