import { logMutant } from "./mutant.js";
import type { Mutant } from "./mutant.js";

const TESTS = ["wal/recycling.test.js"];

/** Mutants of the rule for recycled log segments (W13). */
export const RECYCLING_MUTANTS: readonly Mutant[] = [
  logMutant(
    "W13",
    "no end mark",
    "appender.ts",
    ["if (segment.isRecycled && end < segment.bytes)", "if (segment.isRecycled && end < 0)"],
    "the old bytes behind the last batch of a recycled segment are taken for damage",
    TESTS,
  ),
  logMutant(
    "W13",
    "recycled header not synced",
    "segment.ts",
    ["    await prepared.sync();\n", ""],
    "a crash leaves an old segment under a new segment's name",
    TESTS,
  ),
  logMutant(
    "W13",
    "no search behind an end mark",
    "segment-cursor.ts",
    [
      "    const magic = Buffer.alloc(4);\n",
      "    if (isRecycled && !written) return { written, batchAt: null };\n    const magic = Buffer.alloc(4);\n",
    ],
    "a zeroed sector in a recycled segment cuts off all that follows, acknowledged or not",
    TESTS,
  ),
  logMutant(
    "W13",
    "recycled under a reader",
    "stable-view.ts",
    ["        file.hold?.();\n", ""],
    "an inspection beside a running node reports damage where there is none",
    TESTS,
  ),
];
