import type { Mark } from "./mark.js";

export const UPKEEP_MARKS: readonly Mark[] = [
  { name: "a store heals", file: "node/src/group/healing/healing.ts", before: "const tookMs = Math.round(" },
];
