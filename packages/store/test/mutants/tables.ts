import { mutant } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

/** Mutants of the sorted tables and the code that uses them. */
export const MUTANTS_OF_TABLES: readonly Mutant[] = [
  mutant("S2", "a table's name is not synced before the manifest tells of it", "tables/sorted-tables.ts", [
    "    await this.#fileSystem.syncDirectory(this.location);\n    const table",
    "    const table",
  ]),
  mutant("S8", "a range caches a version that was replaced while it read", "read/range-values.ts", [
    " && latest.peek(key) === null)",
    ")",
  ]),
  mutant(
    "S8",
    "a value is put into a table, and its record says that it is elsewhere",
    "read/inlined-values.ts",
    ["markValueInline(bytes, offsets.keyTo);", "markValueInline(Buffer.alloc(1), 0);"],
  ),
  mutant("S2", "the manifest's name is not synced", "tables/manifest.ts", [
    "  await fileSystem.syncDirectory(location);\n",
    "",
  ]),
  mutant("S2", "the manifest is written in place", "tables/manifest.ts", [
    "const temporary = `${manifestPath(location)}.tmp`;",
    "const temporary = manifestPath(location);",
  ]),
  mutant("S2", "a table is not synced", "tables/table-writer.ts", ["    await this.#file.sync();\n", ""]),
  mutant("S2", "tables go before the manifest has what takes their place", "tables/sorted-tables.ts", [
    "    await this.#installTable(by, (table) => this.#tables.toSpliced",
    "    for (const input of inputs) await this.#fileSystem.remove(input.path);\n    await this.#installTable(by, (table) => this.#tables.toSpliced",
  ]),
  mutant("S3", "a merge forgets removals although there are older tables", "tables/sorted-tables.ts", [
    "const isLast = newerThan === null && plan.to === tables.length;",
    "const isLast = true;",
  ]),
  mutant("S4", "a merge of the newer tables drops their removals", "tables/sorted-tables.ts", [
    "newerThan === null && plan.to === tables.length",
    "newerThan === null",
  ]),
  mutant("S4", "a merge never forgets a removal", "tables/sorted-tables.ts", [
    "const isLast = newerThan === null && plan.to === tables.length;",
    "const isLast = false;",
  ]),
  mutant("S3", "of two tables the older one has a key", "tables/merged-cursor.ts", [
    "if (cursor.rank < other.rank) {",
    "if (cursor.rank > other.rank) {",
  ]),
  mutant("S3", "what was flushed comes behind what was there", "tables/sorted-tables.ts", [
    "(table) => [table, ...this.#tables]);\n    this.#flushing",
    "(table) => [...this.#tables, table]);\n    this.#flushing",
  ]),
  mutant("S3", "a merge takes the place of what was flushed meanwhile", "tables/sorted-tables.ts", [
    "const from = this.#tables.findIndex((table) => table === inputs[0]);",
    "const from = 0;",
  ]),
  mutant("S3", "what is being flushed is not read", "tables/sorted-tables.ts", [
    "    if (this.#flushing !== null) memory.push(this.#flushing.view());\n",
    "",
  ]),
  mutant("S3", "of a key that comes twice in a batch the first stays", "tables/entries.ts", [
    "compare(x, y) || x - y",
    "compare(x, y) || y - x",
  ]),
  mutant("S3", "a filter that is folded loses keys", "tables/bloom-filter.ts", [
    "words[i] = (words[i] ?? 0) | (words[half + i] ?? 0);",
    "words[i] = words[i] ?? 0;",
  ]),
  mutant("S3", "the index of a table does not tell a block from the one before", "tables/table-writer.ts", [
    "keyTo - keyFrom, shared + 1)",
    "keyTo - keyFrom, shared)",
  ]),
  mutant("S3", "the upgrade leaves the latest versions in memory", "checkpoint/upgrade-format.ts", [
    "    await makeAllDurable(database, disk.fileSystem);\n",
    "",
  ]),
  mutant("S8", "the files of a scan are closed under it", "tables/sorted-tables.ts", [
    "    for (const table of view.tables) table.retain();\n",
    "    for (const table of view.tables.slice(0, 0)) table.retain();\n",
  ]),
  mutant("C6", "the checksum of a block is not looked at", "tables/table-format.ts", [
    "  if (found === expected) return;\n",
    "  if (found >= 0) return;\n",
  ]),
  mutant("C6", "a look-up does not look at the checksum of a block", "tables/table.ts", [
    "    checkBlock(block, start, this.path);\n",
    "",
  ]),
  mutant("C6", "a scan does not look at the checksum of a block", "tables/cursor.ts", [
    "      checkBlock(bytes.subarray(at, blockEnd), start + at, table.path);\n",
    "",
  ]),
  mutant("C6", "a table that is not there is told as another error", "tables/table.ts", [
    '    if (!(isError(cause) && "code" in cause && cause.code === "ENOENT")) throw cause;\n',
    "    if (isError(cause)) throw cause;\n",
  ]),
  mutant("C6", "the checksum of the D file does not cover its format", "checkpoint/checkpoint-file.ts", [
    "return format < 3 ? 0 :",
    "return format < 3_000 ? 0 :",
  ]),
  mutant("S9", "a merge that fails is forgotten", "tables/sorted-tables.ts", [
    "void (this.#failure ??= asError(error))",
    "void error",
  ]),
  mutant("S9", "tables are written once they are closed", "tables/sorted-tables.ts", [
    "    // After `close`, the directory may have been reopened or removed.\n    if (this.#isClosed) throw new StoreClosedError();\n",
    "",
  ]),
  mutant("S10", "a scan goes on behind what could not be read", "tables/table-scan.ts", [
    "return this.#failure === null && super.isLoaded;",
    "return super.isLoaded;",
  ]),
  mutant(
    "S10",
    "the stream of a snapshot goes on behind what could not be read",
    "snapshot/snapshot-reader.ts",
    ["    if (this.#failure !== null) throw this.#failure;\n", ""],
  ),
  mutant("W15", "pruning drops removals that still hide a key", "tables/prune-table.ts", [
    "hidesNothing = false;",
    "hidesNothing = true;",
  ]),
  mutant("W12", "a merge takes the space that is left", "tables/sorted-tables.ts", [
    "      if (spareBytes < 0) return;\n",
    "",
  ]),
  mutant("C5", "small tables wait for the end of a large merge", "tables/sorted-tables.ts", [
    "    if (this.#tables[0] !== newest) await this.#merge(newest);\n",
    "",
  ]),
  mutant("C5", "a checksum is made in one turn, however many the bytes are", "tables/in-turns.ts", [
    "    if (from > 0) await nextTurn();\n",
    "",
  ]),
  mutant("C5", "large entries are written to a table in one piece", "tables/table-writer.ts", [
    "      if (writer.isFull) await writer.writeOut();\n",
    "",
  ]),
  mutant("C5", "small tables between larger ones are never merged", "tables/merge-plan.ts", [
    "if (to - from >= 2) return { from, to };",
    "if (to - from >= 1e9) return { from, to };",
  ]),
];
