// Bundles the compiled command into a few CommonJS files, which packages/cli/bin loads (decision 0007).
// It also bundles the client, the server for programs, and the console's page. The build runs this file in the root of the checkout.
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join, relative, resolve, sep } from "node:path";
import { crc32 } from "node:zlib";
import { rolldown } from "rolldown";
import {
  BUNDLE,
  CLIENT_BUNDLE,
  CLIENT_ENTRIES,
  PAGE,
  PAGE_SOURCES,
  SERVER_BUNDLE,
  pageFiles,
  setupFiles,
} from "./build.mjs";

const CLI = resolve("packages/cli/dist");
const MAIN = join(CLI, "main.js");
const NODE_MODULES = [
  "server/dist/node",
  "launcher/dist/embed/child",
  "cli/dist/commands/node",
  "cli/dist/main",
].map((path) => resolve(`packages/${path}.js`));
const KV_MODULES = ["client/dist/index", "client/dist/internal", "cli/dist/commands/kv", "cli/dist/main"].map(
  (path) => resolve(`packages/${path}.js`),
);
/** These libraries have native code or are optional, so they are loaded from node_modules. */
const EXTERNAL = ["level", "bufferutil", "utf-8-validate"];
/** yargs needs these only to lay out a help text, and they load Unicode tables. Each exports one function. */
const LAYOUT_LIBRARIES = ["cliui", "string-width"];
const OUR_MODULE = /\/packages\/[^/]+\/dist\//;
const LIBRARY_FOLDER = /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/;

/** Makes `import.meta.url` the URL of the unbundled module, so that workers and package.json are found as usual. */
const keepModuleUrls = (codeOfUrl) => ({
  name: "keep-module-urls",
  transform: {
    filter: { code: "import.meta.url" },
    handler: (code, id) => ({ code: code.replaceAll("import.meta.url", codeOfUrl(id)), map: null }),
  },
});
const COMMAND_URLS = keepModuleUrls((id) => `__moduleUrl(${JSON.stringify(shownPath(id))})`);
const fromServerBundle = (id) => relative(SERVER_BUNDLE, id).replaceAll(sep, "/");
const SERVER_URLS = keepModuleUrls(
  (id) => `new URL(${JSON.stringify(fromServerBundle(id))}, import.meta.url).href`,
);

/** Matches `tunable(real, [small], name)` in three parts, of which the second is the real value. */
const TUNABLE = /\b(tunable)(\([^,()]+)(,\s*\[[^\]]*\][^)]*)/g;
const blank = (text) => text.replaceAll(/\S/g, " ");

/** Leaves only what the real product does, so that the bundler drops the rest. No position moves, so the maps stay valid. */
const withoutSimulator = {
  name: "without-simulator",
  transform: {
    filter: { id: OUR_MODULE, code: /simulator\?\.|tunable\(/ },
    handler: (code) => ({
      code: code
        .replaceAll("simulator?.", "undefined?.")
        .replaceAll(TUNABLE, (_, name, real, rest) => blank(name) + real + blank(rest)),
      map: null,
    }),
  },
};

/** A module's imports run before its own code, so this one must stay a module to fail before LevelDB does. */
const checkPlatformFirst = {
  name: "check-platform-first",
  resolveId: {
    filter: { id: /^@raftkv\/node\/internal\/platform$/ },
    async handler(name, importer) {
      return { id: fromServerBundle((await this.resolve(name, importer)).id), external: true };
    },
  },
};

const deferLayoutLibraries = {
  name: "defer-layout-libraries",
  resolveId: {
    filter: { id: new RegExp(`^(?:${LAYOUT_LIBRARIES.join("|")})$`) },
    async handler(name, importer) {
      if (!importer.includes("/node_modules/yargs/")) return null;
      return `\0deferred:${(await this.resolve(name, importer)).id}?`;
    },
  },
  load: {
    filter: { id: /^\0deferred:/ },
    handler: (id) => `export default function deferred(...args) {
      const library = require(${JSON.stringify(id.slice("\0deferred:".length, -1))});
      return (library.default ?? library)(...args);
    }`,
  },
};

/**
 * Gives a command an entry of its own, which imports `modules` statically, so that they are in one file.
 * - For `node`, V8 can then inline across modules, and a running node loads nothing from a bundle that an upgrade has
 *   replaced. Only the library for S3 has a file of its own, which a node with such a backup loads as it starts.
 * - For `kv`, which scripts call most, it saves opening and checking 45 chunks and their caches.
 */
const ownEntry = (command, modules) => ({
  name: "own-entry",
  resolveId: {
    filter: { id: /^\0entry$|^\.\/commands\// },
    handler(id, importer) {
      if (id === "\0entry") return id;
      // The other commands are unreachable from this entry.
      if (dirname(importer) !== CLI) return null;
      return id === `./commands/${command}.js` ? null : false;
    },
  },
  load: {
    filter: { id: /^\0entry$/ },
    handler: () =>
      modules
        .filter((path) => existsSync(path))
        .map((path) => `import ${JSON.stringify(path)};`)
        .join("\n"),
  },
});

/** Returns a module's path relative to the bundle. A library's path omits the folders of the package manager. */
function shownPath(id) {
  return relative(BUNDLE, id)
    .replaceAll(sep, "/")
    .replace(/^.*\/node_modules\//, "node_modules/");
}

async function chunksOf(name, input, roots, plugins) {
  const build = await rolldown({
    input: { [name]: input },
    platform: "node",
    external: EXTERNAL,
    // This library's main file hides its imports in a UMD wrapper.
    resolve: { alias: { "jsonc-parser": "jsonc-parser/lib/esm/main.js" } },
    plugins: [...plugins, withoutSimulator, COMMAND_URLS, deferLayoutLibraries],
    // An unused module of ours is dropped even if a package's index.js exports it. Only the roots are kept regardless.
    treeshake: {
      moduleSideEffects: (id) => (!OUR_MODULE.test(id) ? undefined : roots.includes(id)),
    },
    // Warnings fail the build, and a busy machine is enough to cause the one about slow plugins.
    checks: { bundlerTimings: false },
    onLog(level, log, print) {
      // yargs calls `import.meta.resolve` only for configuration files, which raftkv does not give it.
      if (log.code === "EMPTY_IMPORT_META" && log.id.includes("/node_modules/yargs/")) return;
      // Any other warning, such as one about an unresolved import, fails the build.
      if (!log.code?.startsWith("INEFFECTIVE_")) print(level === "warn" ? "error" : level, log);
    },
  });
  const { output } = await build.generate({
    dir: BUNDLE,
    format: "cjs",
    strict: true,
    entryFileNames: "[name].cjs",
    // The hash keeps a running command from loading a chunk of another build. The code cache omits the hash, so
    // chunks of equally named modules need another mark, or they would evict each other at every run.
    chunkFileNames: ({ moduleIds }) =>
      `${name}.[name]-${crc32(shownPath(moduleIds.at(-1) ?? "")).toString(16)}.[hash].cjs`,
    dynamicImportInCjs: false,
    // Errors and log lines show the names of classes.
    keepNames: true,
    // V8 keeps the source in memory, with two bytes for each character unless all are ASCII.
    comments: false,
    minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
    sourcemap: "hidden",
    sourcemapExcludeSources: true,
  });
  await build.close();
  return output.filter(({ type }) => type === "chunk");
}

/** The licenses of the bundled libraries require that their notices are shipped with the code. */
function licenseNotices(chunks) {
  const ids = chunks.flatMap(({ moduleIds }) => moduleIds).filter((id) => !id.startsWith("\0"));
  const folders = new Set(ids.flatMap((id) => LIBRARY_FOLDER.exec(id)?.[0] ?? []));
  const notices = [...folders].map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const file = readdirSync(folder).find((entry) => /^licen[cs]e/i.test(entry));
    return `${name} ${version} (${license})\n\n${file === undefined ? "" : readFileSync(join(folder, file), "utf8")}`;
  });
  return notices.toSorted().join("\n\n");
}

/** Writes the files of the console's page as one JSON object, which a node reads as it starts. */
async function bundlePage() {
  const build = await rolldown({
    input: join(PAGE_SOURCES, "main.tsx"),
    platform: "browser",
    transform: { target: "es2022" },
  });
  const { output } = await build.generate({ format: "esm", minify: true, comments: false });
  await build.close();
  const read = (path) => readFileSync(path, "utf8");
  const plotStyles = createRequire(resolve(PAGE)).resolve("uplot/dist/uPlot.min.css");
  const styles = [plotStyles, ...pageFiles()]
    .filter((path) => path.endsWith(".css"))
    // The shared rules come before those of the views, which may override them.
    .toSorted(
      (one, other) =>
        one.includes("/page/") - other.includes("/page/") || one.split(sep).length - other.split(sep).length,
    );
  const page = {
    "index.html": read(join(PAGE_SOURCES, "index.html")),
    "icon.svg": read(join(PAGE_SOURCES, "icon.svg")),
    "page.js": output[0].code,
    "page.css": styles.map(read).join("\n"),
    "licenses.txt": licenseNotices(output),
  };
  writeFileSync(`${PAGE}.new`, JSON.stringify(page));
  renameSync(`${PAGE}.new`, PAGE);
}

/** Replaces the folder's files with these, each by a rename, so that a program that starts meanwhile reads none by half. */
function replaceFiles(folder, files) {
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of files) {
    writeFileSync(join(folder, "new"), text);
    renameSync(join(folder, "new"), join(folder, name));
  }
  for (const name of readdirSync(folder)) if (!files.has(name)) rmSync(join(folder, name));
}

/** Writes entry points as ES modules that share one chunk. A program may bundle the client again, so they stay plain. */
async function bundleForPrograms(folder, entries, options) {
  const input = entries.map((name) => join(folder, "..", name));
  if (!existsSync(input[0])) return;
  const build = await rolldown({
    ...options,
    plugins: [withoutSimulator, ...(options.plugins ?? [])],
    input,
    platform: "node",
    makeAbsoluteExternalsRelative: false,
    treeshake: { moduleSideEffects: (id) => !OUR_MODULE.test(id) && undefined },
    checks: { bundlerTimings: false },
  });
  const { output } = await build.generate({
    dir: folder,
    format: "esm",
    chunkFileNames: "[name].shared.js",
    polyfillRequire: false,
    minifyInternalExports: false,
    keepNames: true,
    // Only the annotations for tree shaking stay.
    comments: { annotation: true, jsdoc: false, legal: false },
    minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
    sourcemap: true,
    sourcemapExcludeSources: true,
    sourcemapPathTransform: (path) => path.replace(/^.*\/node_modules\//, "node_modules/"),
  });
  await build.close();
  const files = output.map(({ code, fileName, source }) => [fileName, code ?? source]);
  replaceFiles(
    folder,
    new Map([...files, ["LICENSES.txt", licenseNotices(output.filter(({ type }) => type === "chunk"))]]),
  );
}

await Promise.all([
  bundleForPrograms(CLIENT_BUNDLE, CLIENT_ENTRIES, { external: ["ws", "croner"] }),
  bundleForPrograms(SERVER_BUNDLE, ["node.js", "testing.js"], {
    external: ["ws", "croner", "level", "minio", "pino", "prom-client"],
    plugins: [checkPlatformFirst, SERVER_URLS],
  }),
]);
if (pageFiles().length > 0) await bundlePage();
const chunks = (
  await Promise.all([
    chunksOf("command", MAIN, [MAIN], []),
    chunksOf("node", "\0entry", NODE_MODULES, [ownEntry("node", NODE_MODULES)]),
    chunksOf("kv", "\0entry", KV_MODULES, [ownEntry("kv", KV_MODULES)]),
  ])
).flat();
const files = new Map([["LICENSES.txt", licenseNotices(chunks)]]);
for (const file of setupFiles()) files.set(basename(file), readFileSync(file));
// The entries are written last, so that a command that starts meanwhile finds all of its chunks.
for (const { code, fileName, map } of chunks.toSorted((one, other) => one.isEntry - other.isEntry)) {
  // A chunk that holds only the bundler's helpers has no map.
  const sources = map?.sources.map((source) => shownPath(resolve(BUNDLE, source))) ?? [];
  const mappings = map?.mappings ?? "";
  files.set(`${basename(fileName, ".cjs")}.map.json`, JSON.stringify({ version: 3, sources, mappings }));
  // The header shares the first line, which holds only "use strict", so the map stays valid.
  files.set(fileName, `(function (exports, require, module, __moduleUrl, __dirname) {${code}\n})`);
}
replaceFiles(BUNDLE, files);
