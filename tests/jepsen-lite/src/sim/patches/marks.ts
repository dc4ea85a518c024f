// Marks in the product's rare branches. A long run fails if no seed reaches one, because that branch was then not tested.
import type { Patch } from "@raftkv/kit/sim";

export interface Mark {
  readonly name: string;
  /** The path below `packages`. */
  readonly file: string;
  /** The beginning of a statement in a block. The mark is placed before it. */
  readonly before: string;
  /** The mark counts only if this expression is true there. */
  readonly when?: string;
}

export const MARKS: readonly Mark[] = [
  { name: "a store heals", file: "node/src/group/healing/healing.ts", before: "const tookMs = Math.round(" },
];

export const MARK_PATCHES: readonly Patch[] = MARKS.map(({ before, file, name, when = "true" }) => ({
  file: `packages/${file}`,
  original: before,
  replacement: `if (${when}) __simulator.mark(${JSON.stringify(name)}); ${before}`,
}));
