import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const appenderTested = mutantsIn("wal/appender.ts", "wal/recycling");
const segmentTested = mutantsIn("wal/segment.ts", "wal/recycling");
const segmentCursorTested = mutantsIn("wal/segment-cursor.ts", "wal/recycling");
const stableViewTested = mutantsIn("wal/stable-view.ts", "wal/recycling");

/** Mutants of the rule for recycled log segments (W13). */
export const RECYCLING_MUTANTS: readonly Mutant[] = [
  appenderTested("W13", "the old bytes behind the last batch of a recycled segment are taken for damage", [
    "if (segment.isRecycled && end < segment.bytes)",
    "if (segment.isRecycled && end < 0)",
  ]),
  segmentTested("W13", "a crash leaves an old segment under a new segment's name", [
    "    await temporaryFile.sync();\n",
    "",
  ]),
  segmentCursorTested(
    "W13",
    "a zeroed sector in a recycled segment cuts off all that follows, acknowledged or not",
    [
      "    const magic = Buffer.alloc(4);\n",
      "    if (isRecycled && !written) return { written, batchAt: null };\n    const magic = Buffer.alloc(4);\n",
    ],
  ),
  stableViewTested("W13", "an inspection beside a running node reports damage where there is none", [
    "        file.hold?.();\n",
    "",
  ]),
];
