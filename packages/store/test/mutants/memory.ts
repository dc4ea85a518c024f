import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const TESTS = ["memory/gone-keys", "memory/header-index"];
const cache = mutantsIn("memory/header-cache.ts", ...TESTS);
const index = mutantsIn("memory/header-index.ts", ...TESTS);
const latest = mutantsIn("memory/latest-versions.ts", ...TESTS);

/** These bugs make the store keep memory that it should free, or forget a version that it still needs. */
export const MUTANTS_OF_MEMORY: readonly Mutant[] = [
  cache("S15", "a deletion leaves the index before the tables have it", [
    "modRevisionOf(ring, headerFrom) <= flushedRevision",
    "modRevisionOf(ring, headerFrom) <= flushedRevision + 1",
  ]),
  cache("S15", "a deletion that overwrites an entry in place is not counted", [
    "if (isDeletion) this.#deletionBytes += this.#entryBytes(this.#foundAt);",
    "",
  ]),
  cache("S15", "a deletion that was read from the tables is not counted", [
    "if (isDeletion) this.#deletionBytes += entryBytes;",
    "",
  ]),
  index("S15", "a partition never shrinks", ["if (bytes < part.bytes)", "if (bytes < 0)"]),
  index("S15", "a partition grows instead of dropping deletions", [
    "    part.dropDeletions(this.#flushedRevision);\n",
    "    void this.#flushedRevision;\n",
  ]),
  index("S15", "a partition grows by too little for a large entry", [
    "part.liveBytes + bytesOf(entry)",
    "0 * bytesOf(entry)",
  ]),
  latest("S15", "trimmed chunks fill the index", [
    'if (isNumbered(keySource, keyFrom, keyTo)) this.#leavesOut = "deletion";',
    "",
  ]),
  latest("S15", "a loaded chunk is still found after its deletion", [
    "!next.isPut && this.#preloaded.size > 0",
    "next.isPut && this.#preloaded.size > 0",
  ]),
  latest("S15", "overwritten values stay cached", ["+ 2 * flushedBytes", "+ 2 ** 30 * flushedBytes"]),
  latest("S15", "a busy store gives up its slabs at each flush", [
    "+ 2 * flushedBytes",
    "+ 0 * flushedBytes",
  ]),
];
