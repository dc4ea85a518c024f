import { createHash } from "node:crypto";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { Build, ROOT, TODAY, packagesIn } from "./build.js";
import type { Release } from "./releases.js";
import { complaintOf, runTool } from "./run-tool.js";

/** The cache is outside node_modules, because a release's bundler takes every file in there for a library. */
const CACHE = join(ROOT, ".checkout", "released");
const STRIP_TYPES = join(ROOT, "scripts", "strip-types.mjs");

/** Returns the reason why the release cannot be built on this machine, or null. */
export function whyNoReleasedBuild({ commit, version }: Release): string | null {
  const git = complaintOf("git", ["cat-file", "-e", `${commit}^{commit}`], ROOT);
  if (git !== null) {
    return `git lacks the commit of ${version} here; in a shallow clone \`git fetch --unshallow\` brings it (${git})`;
  }
  const tar = complaintOf("tar", ["--version"], ROOT);
  return tar === null ? null : `tar is needed (${tar})`;
}

/**
 * Compiles a release from git history, with the libraries of this checkout and no declarations. It is built in a
 * temporary directory and then renamed, so a concurrent caller never sees a partial build.
 */
export async function releasedBuild(release: Release): Promise<Build> {
  const place = join(CACHE, cacheKey(release));
  if (existsSync(place)) return new Build(place);
  mkdirSync(CACHE, { recursive: true });
  const draft = mkdtempSync(join(realpathSync(CACHE), "draft-"));
  try {
    await compileInto(draft, release);
    // mkdtemp makes the directory private, but another user may run the tests next.
    chmodSync(draft, 0o755);
    renameSync(draft, place);
  } catch (error) {
    // The rename fails if another process has finished the same build first.
    if (!existsSync(place)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return new Build(place);
}

/** A build links to exact library versions, so those versions are part of the cache key. */
function cacheKey({ commit }: Release): string {
  const libraries = TODAY.packages.flatMap(({ dependencies = {} }) => Object.keys(dependencies));
  const places = [...new Set(libraries)].sort().map((name) => relative(ROOT, installed(name)));
  const digest = createHash("sha256").update(places.join("\n")).digest("hex");
  return `${commit.slice(0, 7)}-${digest.slice(0, 12)}`;
}

async function compileInto(draft: string, { commit }: Release): Promise<void> {
  const archive = join(draft, "sources.tar");
  const paths = ["tsconfig.base.json", "packages", "scripts", "contrib", ":(exclude,glob)packages/*/test/**"];
  await runTool("git", ["archive", `--output=${archive}`, commit, ...paths], ROOT);
  await runTool("tar", ["-xf", archive], draft);
  rmSync(archive);
  const packages = packagesIn(draft);
  for (const { folder, dependencies = {}, peerDependencies = {} } of packages) {
    for (const name of Object.keys({ ...dependencies, ...peerDependencies })) {
      const target = packages.find((one) => one.name === name)?.folder ?? installed(name);
      const link = join(folder, "node_modules", name);
      mkdirSync(dirname(link), { recursive: true });
      // A relative link remains valid after the rename.
      symlinkSync(relative(dirname(link), target), link);
    }
  }
  await runTool(process.execPath, [STRIP_TYPES, ...packages.map(({ folder }) => folder)], draft);
  // Since 0.3.0 the command runs from a bundle.
  const bundler = join(draft, "scripts", "bundle.mjs");
  if (existsSync(bundler)) await runTool(process.execPath, [bundler], draft);
}

/** Returns the path of a library that any package in this checkout has installed. */
function installed(name: string): string {
  const folders = [...TODAY.packages.map(({ folder }) => folder), join(ROOT, "tests", "compatibility"), ROOT];
  const found = folders.map((folder) => join(folder, "node_modules", name)).find((path) => existsSync(path));
  if (found !== undefined) return realpathSync(found);
  throw new Error(`${name} is not installed; a release needs it: add it to tests/compatibility/package.json`);
}
