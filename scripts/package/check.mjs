// `npm run check packages -- [WAY…]` installs raftkv into an empty folder in each documented way, and uses it.
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { manifestOf } from "../install.mjs";
import { packInto, repositoryIn } from "./fresh.mjs";
import { LOADERS, tryLoader } from "./loaders.mjs";
import {
  attempt,
  exitCodeOf,
  fetchTool,
  inTemporaryFolder,
  installStep,
  newProject,
  step,
} from "./steps.mjs";
import { runUserProgram, tryCommand, tryProject } from "./trial.mjs";
import { tryClientTypes, tryReleasedPrograms, tryTypes } from "./typed.mjs";

async function fromGit(shell, { url }) {
  await installStep(["npm", "install", url], shell);
  await tryProject(shell);
}

async function globally(shell, specs) {
  const prefix = join(shell.cwd, "global");
  await installStep(["npm", "install", "--global", "--prefix", prefix, ...specs], shell);
  return [join(prefix, "bin", "raftkv")];
}

const globallyFromGit = async (shell, { url }) => tryCommand(shell, await globally(shell, [url]));

/** `tool` is the package manager to fetch. The default is this machine's npm. */
const WAYS = {
  npm: {
    title: "the tarball by npm; the examples, as TypeScript for Node.js and for a bundler",
    async check(shell, { tarballs }) {
      await installStep(["npm", "install", tarballs[0]], shell);
      await tryProject(shell);
      await tryTypes(shell);
    },
  },
  "npm-pack": {
    title: "the tarball of a plain npm pack, by npm",
    async check(shell) {
      const pack = ["npm", "pack", "--silent", "--pack-destination", shell.cwd];
      const name = (await step(pack, { env: shell.env })).trim();
      await installStep(["npm", "install", join(shell.cwd, name)], shell);
      await tryProject(shell);
    },
  },
  pnpm: {
    title: "the tarball by pnpm 10",
    tool: "pnpm@10",
    async check(shell, { tarballs }) {
      await installStep(["pnpm", "add", tarballs[0]], shell);
      await tryProject(shell);
    },
  },
  yarn: {
    title: "the tarball by yarn 1",
    tool: "yarn@1",
    async check(shell, { tarballs }) {
      // yarn defaults to its own registry, and its cache would keep this tarball forever.
      const registry = (await step(["npm", "config", "get", "registry"], shell)).trim();
      const env = { ...shell.env, YARN_REGISTRY: registry, YARN_CACHE_FOLDER: `${shell.cwd}-cache` };
      await installStep(["yarn", "add", tarballs[0]], { ...shell, env });
      await tryProject(shell);
    },
  },
  released: {
    title: "the tarball by npm; the examples of 0.13.0 and their test",
    async check(shell, { tarballs }) {
      await installStep(["npm", "install", tarballs[0]], shell);
      await tryReleasedPrograms(shell);
    },
  },
  client: {
    title: "the client's tarball by npm, which brings no native code; its types",
    async check(shell, { tarballs }) {
      await installStep(["npm", "install", tarballs[1]], shell);
      await step(["sh", "-c", "! find node_modules -name '*.node' | grep ."], shell);
      await tryClientTypes(shell);
    },
  },
  "side-by-side": {
    title: "both tarballs by npm; raftkv and @raftkv/client in one program",
    async check(shell, { tarballs }) {
      await installStep(["npm", "install", ...tarballs], shell);
      await runUserProgram(shell, "side-by-side.mjs");
    },
  },
  global: {
    title: "the tarball by npm install --global, and then once more",
    async check(shell, { tarballs }) {
      await globally(shell, [tarballs[0]]);
      await tryCommand(shell, await globally(shell, [tarballs[0]]));
    },
  },
  "git-10": { title: "the git URL by npm 10", tool: "npm@10", check: fromGit },
  "git-11": { title: "the git URL by npm 11", tool: "npm@11", check: fromGit },
  "git-global-10": { title: "the git URL by npm 10, --global", tool: "npm@10", check: globallyFromGit },
  "git-global-11": { title: "the git URL by npm 11, --global", tool: "npm@11", check: globallyFromGit },
  "git-npx": {
    title: "the git URL by npx",
    tool: "npm@11",
    async check(shell, { url }) {
      // npx keeps its installs in npm's cache, so this check uses a temporary cache.
      const own = { ...shell, env: { ...shell.env, npm_config_cache: `${shell.cwd}-cache` } };
      const expected = new RegExp(`^${manifestOf(".").version}$`, "m");
      await installStep(["npx", "--yes", url, "--version"], { ...own, expected });
      await tryCommand(own, ["npx", "--yes", url]);
    },
  },
  ...Object.fromEntries(
    Object.entries(LOADERS).map(([name, loader]) => [
      name,
      {
        title: `the client in ${loader.title}`,
        check: (shell, { tarballs }) => tryLoader(shell, tarballs[0], loader),
      },
    ]),
  ),
};

/** Resolves with 0 on success, 1 on failure, 2 for an unknown way, or 77 if the registry is unreachable. */
export async function checkPackages(args) {
  const unknown = args.find((name) => !Object.hasOwn(WAYS, name));
  if (unknown !== undefined) {
    console.error(`error: no way "${unknown}"; there are ${Object.keys(WAYS).join(", ")}`);
    return 2;
  }
  const names = args.length > 0 ? [...new Set(args)] : Object.keys(WAYS);
  return inTemporaryFolder(async (folder) => {
    const sources = { tarballs: [], url: "" };
    const unpacked = await attempt("packing", async () => {
      if (names.some((name) => !name.startsWith("git-")))
        sources.tarballs = await packInto(join(folder, "packed"));
      if (names.some((name) => name.startsWith("git-")))
        sources.url = `git+${pathToFileURL(await repositoryIn(join(folder, "raftkv"))).href}`;
    });
    if (unpacked !== null) return 1;
    const failures = [];
    for (const [index, name] of names.entries()) {
      const { title, tool, check } = WAYS[name];
      const failure = await attempt(`[${index + 1}/${names.length}] ${name}: ${title}`, async () => {
        const tools = tool === undefined ? [] : [await fetchTool(tool, folder)];
        await check(newProject(join(folder, name), tools), sources);
      });
      failures.push(failure);
    }
    const left = names.filter((_, index) => failures[index] !== null);
    console.log(`${names.length - left.length} of ${names.length} ways work`);
    if (left.length > 0) console.log(`again: npm run check packages -- ${left.join(" ")}`);
    return exitCodeOf(failures);
  });
}
