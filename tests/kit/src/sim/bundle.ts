// Bundles the product's sources into one script, in which every import of the outside world is left open.
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Plugin } from "rolldown";

const COMPILED = /(\/\.checkout\/released\/[^/]+)?\/((?:packages|tests)\/[^/]+)\/dist\/(.*)\.js$/;
export const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
const OURS = /^(?:\.|\/|raft-ts|@raftkv\/)/;
/** The variables of these modules belong to a process, so each simulated process gets its own copy of the module. */
export const PER_PROCESS = [
  "packages/store/src/read/scan-turns.ts",
  "packages/protocol/src/names/system-lookup.ts",
];
/** These modules are replaced as a whole. */
const REPLACED: Readonly<Record<string, string>> = {
  // A machine runs one process at a time, so every lock on a file is granted.
  "packages/raft/src/wal/file-lock.ts":
    "export const tryLock = () => true, requireSupportedPlatform = () => {};",
  // The simulated LevelDB has no tables, so its flushed records travel in place of its manifest.
  "packages/store/src/leveldb/level-pin.ts": `import { fileInMemory } from "../disk/pinned-files.js";
    export const pinLevelFiles = async ({ location }) =>
      ({ files: [fileInMemory("MANIFEST-000001", await __simulator.levelFile(location))], release: async () => {} });`,
  // The simulated location takes the place of a directory or S3.
  "packages/node/src/backup/location/open-location.ts": `import { BackupError } from "../errors.js";
    export const openLocation = (url) => __simulator.bucket().open(url, (code, text) => new BackupError(code, text));`,
};

/** Changes a source file before it is bundled. Mutants, marks and small thresholds are patches. */
export interface Patch {
  /** The path from the root of the checkout. */
  readonly file: string;
  /** This text must occur exactly once in the file. */
  readonly original: string;
  readonly replacement: string;
}

/** A script and its source map, in a form that can be sent to a worker thread. */
export interface Bundle {
  readonly code: string;
  readonly map: string;
}

export interface BundleOptions {
  /** The source file of a module that is to run inside the simulation beside the product. */
  readonly guest?: string | undefined;
  readonly patches?: readonly Patch[];
  /** The URL of a release's compiled client library, whose sources are then bundled too. */
  readonly released?: string | undefined;
  /** The same for 0.10.0. */
  readonly unsharing?: string | undefined;
}

/** Returns a message if the patch does not apply to its file, and otherwise null. */
export function misfitOf(
  { file, original }: Patch,
  code = readFileSync(join(ROOT, file), "utf8"),
): string | null {
  const count = code.split(original).length - 1;
  return count === 1 ? null : `${file} has this text ${count} times instead of once: ${original}`;
}

export async function bundle({
  guest,
  patches = [],
  released,
  unsharing,
}: BundleOptions = {}): Promise<Bundle> {
  const source = (path: string): string => JSON.stringify(join(ROOT, path));
  const older = Object.entries({ released, unsharing }).flatMap(([name, url]) => {
    const path = url && fileURLToPath(url).replace(/dist\/index\.js$/, "src/index.ts");
    return path === undefined ? [] : `export * as ${name} from ${JSON.stringify(path)};`;
  });
  const entry = `export { startNode } from ${source("packages/node/src/start-node.ts")};
    export { parseNodeOptions } from ${source("packages/node/src/settings/options.ts")};
    export { etcdApi } from ${source("packages/etcd/src/etcd-api.ts")};
    export * as etcd from ${source("packages/etcd/src/index.ts")};
    export * as client from ${source("packages/client/src/index.ts")};
    import { Destination } from ${source("packages/node/src/backup/destination.ts")};
    import { unseal } from ${source("packages/node/src/backup/format/seal.ts")};
    import { catalogOf } from ${source("packages/node/src/backup/replay/catalog.ts")};
    import { replayTo } from ${source("packages/node/src/backup/replay/to-point.ts")};
    import { verify } from ${source("packages/node/src/backup/replay/verify.ts")};
    export const backup = { Destination, catalogOf, replayTo, unseal, verify };
    export { recover } from ${source("packages/node/src/recovery/recover.ts")};
    export { rejoin } from ${source("packages/node/src/recovery/rejoin.ts")};
    export { withSurvey } from ${source("packages/node/src/recovery/survey.ts")};
    ${older.join("")}
    ${guest === undefined ? "" : `export * as guest from ${source(guest)};`}`;
  // Tests that only share a helper with simulated ones need not load the bundler.
  const { rolldown } = await import("rolldown");
  const build = await rolldown({
    input: "\0entry",
    platform: "node",
    plugins: [fromSources(entry, patches)],
    treeshake: { moduleSideEffects: false },
    transform: { define: { "Math.random": "__simulator.random" } },
    // Warnings fail the build, and a busy machine is enough to cause the one about slow plugins.
    checks: { bundlerTimings: false },
    onLog(level, log, print) {
      print(level === "warn" && log.code !== "EMPTY_IMPORT_META" ? "error" : level, log);
    },
  });
  const { output } = await build.generate({
    dir: ROOT,
    format: "cjs",
    strict: true,
    // A module that is imported on demand must not take real time to load.
    codeSplitting: false,
    // The block lets the product declare names such as `clearInterval`, which the script also gets as parameters.
    intro: "{",
    outro: "}",
    keepNames: true,
    comments: false,
    sourcemap: "hidden",
    sourcemapExcludeSources: true,
  });
  await build.close();
  return { code: output[0].code, map: JSON.stringify(output[0].map) };
}

function fromSources(entry: string, patches: readonly Patch[]): Plugin {
  return {
    name: "from-sources",
    async resolveId(name, importer) {
      if (name === "\0entry" || name.startsWith("/")) return name;
      if (!OURS.test(name) || name.startsWith("@raftkv/kit")) return { id: name, external: true };
      if (name.startsWith(".")) return join(importer ?? "", "..", name.replace(/\.js$/, ".ts"));
      // In a mutant's copy of the checkout, the links in node_modules can lead back to the original packages.
      const [, release = "", folder, path] =
        COMPILED.exec((await this.resolve(name, importer))?.id ?? "") ?? [];
      return folder === undefined ? null : join(ROOT, release, folder, "src", `${path}.ts`);
    },
    load(id) {
      if (id === "\0entry") return entry;
      if (!id.endsWith(".ts")) return null;
      const file = relative(ROOT, id);
      if (file in REPLACED) return REPLACED[file];
      let code = readFileSync(id, "utf8").replaceAll("import.meta.url", JSON.stringify(pathToFileURL(id)));
      for (const patch of patches) {
        if (patch.file !== file) continue;
        const misfit = misfitOf(patch, code);
        if (misfit !== null) throw new Error(misfit);
        code = code.replace(patch.original, () => patch.replacement);
      }
      return PER_PROCESS.includes(file) ? perProcess(code) : code;
    },
  };
}

/** Moves a module's body into a function, which each process calls once. The module may export only functions. */
function perProcess(code: string): string {
  const names = [...code.matchAll(/^export function (\w+)/gm)].map(([, name]) => name);
  const bodyAt = code.indexOf("\n", code.lastIndexOf("\nimport ") + 1);
  const body = code.slice(bodyAt).replaceAll(/^export /gm, "");
  const exports = names.map(
    (name) => `export const ${name} = (...values) => __simulator.local(create).${name}(...values);`,
  );
  return `${code.slice(0, bodyAt)} function create() {${body} return { ${names.join(", ")} }; }\n${exports.join("\n")}`;
}
