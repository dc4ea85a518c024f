// Changes modules of the product as a process loads them, so that the shipped code needs no unsafe test switches.
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import type { TunableName } from "@raftkv/base";
import type * as Transformer from "rolldown/utils";
import { ProgramError } from "../index.js";

/** A planted bug. Only controls may have one, because it quotes the source. */
interface Bug {
  /** The source file's path from the root of the checkout. */
  readonly file: string;
  /** The text to replace, which must occur exactly once. */
  readonly original: string;
  readonly replacement: string;
}

/** Another value for a constant that the source declares with `tunable`. */
interface Tuned {
  readonly constant: TunableName;
  readonly value: number;
}

export type Patch = Bug | Tuned;

const ROOT = new URL("../../../../", import.meta.url);
const KIB = 1024;
const MIB = 1024 * KIB;

export const MEMTABLE_BYTES = [64 * KIB, 256 * KIB, MIB, 4 * MIB, 32 * MIB] as const;

/** Sets the size at which LevelDB flushes its memtable to a table. */
export function memtablePatch(bytes: number): Patch {
  return { constant: "LevelDB's write buffer", value: bytes };
}

/** Deliberate bugs that a run must detect. */
export const CONTROLS = {
  /** The log reports writes as durable without syncing them. */
  "no-fsync": [
    {
      file: "packages/raft/src/wal/node-file-system.ts",
      original: "fdatasync(this.#fd, synced);",
      replacement: "setImmediate(synced, null);",
    },
    {
      file: "packages/raft/src/wal/node-file-system.ts",
      original: "O_RDWR | SYNC_WRITES",
      replacement: "O_RDWR",
    },
  ],
  /** Each batch stores its position in LevelDB, and startup trusts it instead of the checkpoint (S1, S3). */
  "no-checkpoint": [
    {
      file: "packages/store/src/disk/write-queue.ts",
      original: "cut(): void {",
      replacement: "put(key, value) { this.#pending().batch.put(key, value); } cut() {",
    },
    {
      file: "packages/store/src/store.ts",
      original: "this.#batchOpen = false;",
      replacement: `this.#batchOpen = false;
        const pieces = new Map();
        for (const [name, slice] of this.sampleState())
          pieces.set(name, Buffer.concat([pieces.get(name) ?? Buffer.alloc(0), slice]));
        this.parts.queue.put(Buffer.from("Z"), Buffer.from(JSON.stringify({
          ...this.parts.position,
          collected: 0,
          state: [...pieces].map(([name, value]) => [name, value.toString("base64")]),
        })));`,
    },
    {
      file: "packages/store/src/open.ts",
      original: "const undoneChanges =",
      replacement: `const applied = checkpoint === null ? undefined : database.getSync(Buffer.from("Z"));
        if (applied !== undefined) {
          const { state, ...position } = JSON.parse(applied.toString());
          const pieces = new Map(state.map(([name, text]) => [name, Buffer.from(text, "base64")]));
          const believed = { ...checkpoint, ...position, state: pieces };
          return { parts: storeParts(database, believed, options), checkpoint: believed, undoneChanges: 0 };
        }
        const undoneChanges =`,
    },
    {
      file: "packages/store/src/open.ts",
      original: "...opened, checkpoint,",
      replacement: "checkpoint, ...opened,",
    },
  ],
  /** Log time runs twice as fast as the leader's clock. Replicas still agree, but leases expire early (F5). */
  "fast-log-time": [
    {
      file: "packages/fsm/src/time/log-clock.ts",
      original: "Math.floor(nowMs - base.nowMs)",
      replacement: "2 * Math.floor(nowMs - base.nowMs)",
    },
  ],
} as const satisfies Readonly<Record<string, readonly Patch[]>>;

/** Makes the store merge its small tables and reopen LevelDB at almost every checkpoint (S20). */
export const EAGER_UPKEEP: readonly Patch[] = [
  { constant: "LevelDB's small tables before a merge", value: 2 },
  { constant: "LevelDB's logs before a reopening", value: -MIB },
];

export type Control = keyof typeof CONTROLS;

/**
 * Writes the changed modules to `file`, and returns the environment variables that make a process and the simulator's
 * bundler use them.
 * @throws {ProgramError} if an `original` does not occur exactly once in its file.
 */
export function patchedEnv(patches: readonly Patch[], file: string): NodeJS.ProcessEnv {
  if (patches.length === 0) return {};
  const modules: Record<string, string> = {};
  const values: Partial<Record<TunableName, number>> = {};
  for (const patch of patches) {
    if ("constant" in patch) values[patch.constant] = patch.value;
    else plant(patch, modules);
  }
  modules[compiledUrl("packages/base/src/simulation.ts")] = `export const simulator = undefined;
    export const tunable = (real, small, name) => (${JSON.stringify(values)})[name] ?? real;`;
  writeFileSync(file, JSON.stringify(modules));
  const hook = new URL("patch-hook.js", import.meta.url).href;
  return { NODE_OPTIONS: `--import=${hook}`, RAFTKV_TEST_PATCHES: pathToFileURL(file).href };
}

const compiledUrl = (file: string): string =>
  new URL(file.replace(/\/src\/(.*)\.ts$/, "/dist/$1.js"), ROOT).href;

function plant({ file, original, replacement }: Bug, modules: Record<string, string>): void {
  const url = new URL(file, ROOT);
  const parts = (modules[url.href] ?? readFileSync(url, "utf8")).split(original);
  if (parts.length !== 2)
    throw new ProgramError(`"${original}" occurs ${parts.length - 1} times in ${file}, not once`, 3);
  const source = parts.join(replacement);
  const { transformSync } = createRequire(import.meta.url)("rolldown/utils") as typeof Transformer;
  const { code, errors } = transformSync(file, source, {
    tsconfig: false,
    typescript: { onlyRemoveTypeImports: true },
  });
  if (errors[0] !== undefined) throw new ProgramError(`a control spoils ${file}: ${errors[0].message}`, 3);
  Object.assign(modules, { [url.href]: source, [compiledUrl(file)]: code });
}
