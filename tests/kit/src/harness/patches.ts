import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { ProgramError } from "../index.js";

/** A change applied to a compiled file as it is loaded, so that the shipped code needs no unsafe test switches. */
export interface Patch {
  /** The URL of the compiled file. */
  readonly url: string;
  /** The text to replace, which must occur exactly once. */
  readonly original: string;
  readonly replacement: string;
}

const KIB = 1024;
const MIB = 1024 * KIB;

export const MEMTABLE_BYTES = [64 * KIB, 256 * KIB, MIB, 4 * MIB, 32 * MIB] as const;

const store = (file: string): string => new URL(file, import.meta.resolve("@raftkv/store")).href;
const raft = (file: string): string => new URL(file, import.meta.resolve("raft-ts")).href;

/** Sets the size at which LevelDB flushes its memtable to a table. */
export function memtablePatch(bytes: number): Patch {
  return {
    url: store("options.js"),
    original: "writeBufferBytes: 2 * MIB",
    replacement: `writeBufferBytes: ${bytes}`,
  };
}

/** Makes a lease expire after half of its TTL (F5). */
export const EARLY_LEASES: Patch = {
  url: new URL("state/leases.js", import.meta.resolve("@raftkv/fsm")).href,
  original: "dueMs: logTimeMs + ttlMs,",
  replacement: "dueMs: logTimeMs + Math.floor(ttlMs / 2),",
};

/** Deliberate bugs that a run must detect. */
export const CONTROLS = {
  /** The log reports writes as durable without syncing them. */
  "no-fsync": [
    {
      url: raft("wal/node-file-system.js"),
      original: "fdatasync(this.#fd, synced);",
      replacement: "setImmediate(synced, null);",
    },
    {
      url: raft("wal/node-file-system.js"),
      original: "O_RDWR | SYNC_WRITES",
      replacement: "O_RDWR",
    },
  ],
  /** Each batch stores its position in LevelDB, and startup trusts it instead of the checkpoint (S1, S3). */
  "no-checkpoint": [
    {
      url: store("disk/write-queue.js"),
      original: "\tcut() {",
      replacement: "put(key, value) { this.#pending().batch.put(key, value); } cut() {",
    },
    {
      url: store("store.js"),
      original: "\tthis.#batchOpen = false;\n",
      replacement: `        this.#batchOpen = false;
        const pieces = new Map();
        for (const [name, slice] of this.sampleState())
          pieces.set(name, Buffer.concat([pieces.get(name) ?? Buffer.alloc(0), slice]));
        this.parts.queue.put(Buffer.from("Z"), Buffer.from(JSON.stringify({
          ...this.parts.position,
          collected: 0,
          state: [...pieces].map(([name, value]) => [name, value.toString("base64")]),
        })));\n`,
    },
    {
      url: store("open.js"),
      original: "const undoneChanges = checkpoint === null",
      replacement: `const applied = checkpoint === null ? undefined : database.getSync(Buffer.from("Z"));
        if (applied !== undefined) {
          const { state, ...position } = JSON.parse(applied.toString());
          const pieces = new Map(state.map(([name, text]) => [name, Buffer.from(text, "base64")]));
          const believed = { ...position, generation, state: pieces };
          return { parts: storeParts(database, believed, options), checkpoint: believed, generation, old, undoneChanges: 0 };
        }
        const undoneChanges = checkpoint === null`,
    },
  ],
  /** Log time runs twice as fast as the leader's clock. Replicas still agree, but leases expire early (F5). */
  "fast-log-time": [
    {
      url: new URL("time/log-clock.js", import.meta.resolve("@raftkv/fsm")).href,
      original: "Math.floor(nowMs - base.nowMs)",
      replacement: "2 * Math.floor(nowMs - base.nowMs)",
    },
  ],
} as const satisfies Readonly<Record<string, readonly Patch[]>>;

/** Makes the store merge its small tables and reopen LevelDB at almost every checkpoint (S20). */
export const EAGER_UPKEEP: readonly Patch[] = [
  { url: store("disk/level/small-tables.js"), original: "TABLES_MIN = 16;", replacement: "TABLES_MIN = 2;" },
  {
    url: store("disk/level/level-upkeep.js"),
    original: "LOGS_BYTES_MAX = MIB / 2;",
    replacement: "LOGS_BYTES_MAX = -MIB;",
  },
];

export type Control = keyof typeof CONTROLS;

/**
 * Writes the patches to `file`, and returns the environment variables that make a node process apply them.
 * @throws {ProgramError} if an `original` does not occur exactly once in its file.
 */
export function patchedEnv(patches: readonly Patch[], file: string): NodeJS.ProcessEnv {
  if (patches.length === 0) return {};
  for (const { original, url } of patches) {
    const found = readFileSync(fileURLToPath(url), "utf8").split(original).length - 1;
    if (found !== 1) throw new ProgramError(`"${original}" occurs ${found} times in ${url}, not once`, 3);
  }
  writeFileSync(file, JSON.stringify(patches));
  const hook = new URL("patch-hook.js", import.meta.url).href;
  return { NODE_OPTIONS: `--import=${hook}`, RAFTKV_TEST_PATCHES: pathToFileURL(file).href };
}
