import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const inGate = mutantsIn("disk/level/gated-level.ts", "disk/level/gated-level");
const inFinder = mutantsIn("tables/gaps/gap-finder.ts", "tables/gaps");

export const MUTANTS_OF_AGEING: readonly Mutant[] = [
  mutantsIn("disk/level/emptied-iterator.ts", "disk/level/gated-level")(
    "S15",
    "a closed iterator keeps its records",
    ["await iterator.nextv(1);", ""],
  ),
  inGate("S19", "a flush is believed", ["of logs)", "of logs.slice(9))"]),
  inGate("S19", "a flush is repeated beside writes", [
    "this.#withoutWrites(() => this.#flushAlone())",
    "this.#flushAlone()",
  ]),
  inGate("S20", "LevelDB is closed under an iterator", ["if (this.#readers > 0) return;", ""]),
  mutantsIn("disk/level/gated-level.ts", "disk/level/level-upkeep")(
    "S20",
    "LevelDB is closed without a flush",
    ["await this.#flushAlone();\n      const deferred", "const deferred"],
  ),
  mutantsIn("disk/level/level-upkeep.ts", "disk/level/level-upkeep")(
    "S20",
    "small tables are not overlapped",
    ["[start, end]);", "[start]);"],
  ),
  mutantsIn("collection/garbage.ts", "collection/mixed-sizes")("S20", "old history is never weighed", [
    'if (block.probes === "none") block.probes = "needed";',
    "",
  ]),
  inFinder("S21", "an old read jumps over later deletions", [
    "gap.revision > this.#liveAt",
    "this.#liveAt < 0",
  ]),
  inFinder("S21", "a gap that is found backwards takes in a live key", [
    "`${nameOf(entry)}\\0`",
    "nameOf(entry)",
  ]),
  mutantsIn("tables/gaps/gap-cutter.ts", "tables/gaps")(
    "S21",
    "a flushed deletion leaves its gap's revision",
    ["Math.max(revision, deletionRevision)", "revision"],
  ),
  mutantsIn("tables/sorted-tables.ts", "tables/gaps")("S21", "a flush leaves the gaps whole", [
    "this.#gaps = cutter?.remainderOf(this.#gaps) ?? this.#gaps;",
    "void cutter;",
  ]),
];
