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
import { complaintOf, runTool } from "./run-tool.js";

/** The commit that both promises are about. */
export const RELEASED_COMMIT = "dab73c152fac481edba1999229fc9a18a09eacb3";

const CACHE = join(ROOT, "node_modules", ".cache", "raftkv-released");
const TSC = join(ROOT, "node_modules", "typescript", "bin", "tsc");

/** Why the released commit cannot be built here; null when it can. */
export function whyNoReleasedBuild(): string | null {
  const git = complaintOf("git", ["cat-file", "-e", `${RELEASED_COMMIT}^{commit}`], ROOT);
  if (git !== null) {
    const commit = RELEASED_COMMIT.slice(0, 7);
    return `git has no commit ${commit} here; in a shallow clone \`git fetch --unshallow\` brings it (${git})`;
  }
  const tar = complaintOf("tar", ["--version"], ROOT);
  return tar === null ? null : `tar is needed (${tar})`;
}

/**
 * The released commit, compiled from git's history with the libraries that this checkout has installed.
 * It is built under a name of its own and then renamed, so two callers at once never see half of a build.
 */
export async function releasedBuild(): Promise<Build> {
  const place = join(CACHE, cacheKey());
  if (existsSync(place)) return new Build(place);
  mkdirSync(CACHE, { recursive: true });
  const draft = mkdtempSync(join(realpathSync(CACHE), "draft-"));
  try {
    await compileInto(draft);
    // A temporary directory is closed to other users, who may run the tests next.
    chmodSync(draft, 0o755);
    renameSync(draft, place);
  } catch (error) {
    // Somebody else was faster, and has built the same.
    if (!existsSync(place)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return new Build(place);
}

/** The links of a build lead to exact versions of libraries, so other versions need another build. */
function cacheKey(): string {
  const libraries = TODAY.packages.flatMap(({ dependencies = {} }) => Object.keys(dependencies));
  const places = [...new Set(libraries)].sort().map((name) => relative(ROOT, installed(name)));
  const digest = createHash("sha256").update(places.join("\n")).digest("hex");
  return `${RELEASED_COMMIT.slice(0, 7)}-${digest.slice(0, 12)}`;
}

async function compileInto(draft: string): Promise<void> {
  const archive = join(draft, "sources.tar");
  const paths = ["tsconfig.base.json", "packages", ":(exclude,glob)packages/*/test/**"];
  await runTool("git", ["archive", `--output=${archive}`, RELEASED_COMMIT, ...paths], ROOT);
  await runTool("tar", ["-xf", archive], draft);
  rmSync(archive);
  const packages = packagesIn(draft);
  for (const { folder, dependencies = {} } of packages) {
    for (const name of Object.keys(dependencies)) {
      const target = packages.find((one) => one.name === name)?.folder ?? installed(name);
      const link = join(folder, "node_modules", name);
      mkdirSync(dirname(link), { recursive: true });
      // A relative link still holds after the rename.
      symlinkSync(relative(dirname(link), target), link);
    }
  }
  // Its types were checked when it was released; a newer compiler may have new objections.
  await runTool(process.execPath, [TSC, "-b", "--noCheck", ...packages.map(({ folder }) => folder)], draft);
}

/** Where this checkout has a library, whichever of its packages asked for it. */
function installed(name: string): string {
  const folders = [...TODAY.packages.map(({ folder }) => folder), join(ROOT, "tests", "jepsen-lite"), ROOT];
  const found = folders.map((folder) => join(folder, "node_modules", name)).find((path) => existsSync(path));
  if (found !== undefined) return realpathSync(found);
  throw new Error(
    `${name} is not installed; the released commit needs it: add it to tests/jepsen-lite/package.json`,
  );
}
