// Bundles the product's sources into one script, in which every import of the outside world is left open.
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Plugin } from "rolldown";
import { plantedModules } from "../harness/planted.js";

const COMPILED = /(\/\.checkout\/released\/[^/]+)?\/((?:packages|tests)\/[^/]+)\/dist\/(.*)\.js$/;
export const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
const MARK = /(?<!^\s*\/\/.*)simulator\?\.mark\(\s*"([^"]+)"/gm;
const OURS = /^(?:\.|\/|raft-ts|@raftkv\/)/;
/** The variables of these modules belong to a process, so each simulated process gets its own copy of the module. */
export const PER_PROCESS = [
  "packages/store/src/read/scan-turns.ts",
  "packages/protocol/src/names/system-lookup.ts",
];
/** These modules are replaced as a whole. */
const REPLACED: Readonly<Record<string, string>> = {
  "packages/base/src/simulation.ts": `export const simulator = __simulator;
    export const tunable = () => { throw new Error("tunable() must be the value of a module's constant, or of a field in one"); };`,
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

/** A script and its source map, in a form that can be sent to a worker thread. */
export interface Bundle {
  readonly code: string;
  readonly map: string;
  /** The names of the marks in the sources. */
  readonly marks: readonly string[];
}

export interface BundleOptions {
  /** The source file of a module that is to run inside the simulation beside the product. */
  readonly guest?: string | undefined;
  /** Returns code to add to the end of a source file, which is named by its path from the root of the checkout. */
  readonly footer?: ((file: string, code: string) => string) | undefined;
  /** The URL of a release's compiled client library, whose sources are then bundled too. */
  readonly released?: string | undefined;
}

export async function bundle({ guest, footer, released }: BundleOptions = {}): Promise<Bundle> {
  const source = (path: string): string => JSON.stringify(join(ROOT, path));
  const releasedSource = released && fileURLToPath(released).replace(/dist\/index\.js$/, "src/index.ts");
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
    ${releasedSource ? `export * as released from ${JSON.stringify(releasedSource)};` : ""}
    ${guest === undefined ? "" : `export * as guest from ${source(guest)};`}`;
  // Tests that only share a helper with simulated ones need not load the bundler.
  const [{ rolldown }, { withSetters }] = await Promise.all([import("rolldown"), import("./tunables.js")]);
  const marks = new Set<string>();
  const prepare = (file: string, code: string): string => {
    for (const [, name = ""] of code.matchAll(MARK)) marks.add(name);
    const tuned = code.includes("tunable(") ? withSetters(code) : code;
    return (PER_PROCESS.includes(file) ? perProcess(tuned) : tuned) + (footer?.(file, code) ?? "");
  };
  const build = await rolldown({
    input: "\0entry",
    platform: "node",
    plugins: [fromSources(entry, prepare)],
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
  return { code: output[0].code, map: JSON.stringify(output[0].map), marks: [...marks].sort() };
}

function fromSources(entry: string, prepare: (file: string, code: string) => string): Plugin {
  const planted = plantedModules();
  return {
    name: "from-sources",
    async resolveId(name, importer) {
      if (name === "\0entry" || name.startsWith("/")) return name;
      if (!OURS.test(name) || name.startsWith("@raftkv/kit")) return { id: name, external: true };
      if (name.startsWith(".")) return join(importer ?? "", "..", name.replace(/\.js$/, ".ts"));
      // In the copy of the checkout that holds drawn mutants, the links in node_modules can lead back to the original packages.
      const [, release = "", folder, path] =
        COMPILED.exec((await this.resolve(name, importer))?.id ?? "") ?? [];
      return folder === undefined ? null : join(ROOT, release, folder, "src", `${path}.ts`);
    },
    load(id) {
      if (id === "\0entry") return entry;
      if (!id.endsWith(".ts")) return null;
      const file = relative(ROOT, id);
      if (file in REPLACED) return REPLACED[file];
      const url = pathToFileURL(id).href;
      const code = planted[url] ?? readFileSync(id, "utf8");
      return prepare(file, code.replaceAll("import.meta.url", JSON.stringify(url)));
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
