import type { Version } from "./version.js";

/**
 * Takes one step back through a key's versions, from `from` towards `revision`, and returns the revision to read next.
 * Each version has shortcuts to older versions (`roots`). The step follows the longest shortcut that stays above
 * `revision`. Without such a shortcut, it goes to the previous version (0 for none). The whole walk over n versions
 * takes O(log n) steps, see `Predecessor`.
 */
export function stepBack(from: Version, revision: number): number {
  const { roots } = from;
  for (let i = roots.length - 1; i > 0; i -= 2) {
    const root = roots[i] ?? 0;
    if (root > revision) return root;
  }
  return from.previous;
}
