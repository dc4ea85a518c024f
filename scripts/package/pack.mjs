// `npm run pack -- DIR` writes the tarball of `raftkv`, and that of the client alone.
import { cpSync, existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { BUNDLE, CLIENT_BUNDLE, PAGE, PAGE_SOURCES, SERVER_BUNDLE } from "../build.mjs";
import { withLock } from "../checkout/lock.mjs";
import { makeReady } from "../checkout/ready.mjs";
import { manifestOf } from "../install.mjs";
import { withProgress } from "../progress.mjs";
import { MANUAL, removeDeadLinks } from "./pages.mjs";
import { codeFiles, makeImportsRelative, partsIn } from "./parts.mjs";
import { Failure, inTemporaryFolder, interruptible, step, userEnvironment } from "./steps.mjs";

/** These fields are needed only in the checkout and for installs from git. */
const NOT_PACKED = ["scripts", "devDependencies", "bundleDependencies", "overrides", "packageManager"];

const CLIENT = "@raftkv/client";

/** `@raftkv/client` -> `raftkv-client-1.2.3.tgz`, as npm and pnpm name it. */
export function tarballName({ name, version }) {
  return `${name.replace("@", "").replace("/", "-")}-${version}.tgz`;
}

/** Returns a message for each file that the tarball lacks or should not have. */
export function tarballProblems(manifest, files) {
  const name = tarballName(manifest);
  const entries = Object.values(manifest.exports).flatMap((to) =>
    typeof to === "string" ? to : Object.values(to),
  );
  const wanted = ["README.md", "LICENSE", ...entries, ...Object.values(manifest.bin ?? {})];
  const missing = wanted.map((path) => join(path)).filter((path) => !files.includes(path));
  const unwanted = files.filter((file) =>
    /(?<!\/bundle\/.*)\.map$|\.tsbuildinfo$|^(?:packages\/[^/]+\/)?(?:src|test|dist-test|node_modules(?!\/msgpackr))\/|\.test\./.test(
      file,
    ),
  );
  return [
    ...missing.map((path) => `${name} has no ${path}`),
    ...unwanted.map((path) => `${name} has ${path}`),
  ];
}

const filesOf = (parts) => parts.flatMap((part) => [join(part.folder, "package.json"), ...codeFiles(part)]);

function writeManifest(folder, manifest) {
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
}

/** Lays out the package `raftkv` in the folder `to`, from the compiled checkout in `root`. */
export function layOut(root, to) {
  const built = existsSync(join(root, PAGE_SOURCES)) ? [PAGE, CLIENT_BUNDLE, SERVER_BUNDLE] : [];
  const others = [BUNDLE, ...built, ...MANUAL, "LICENSE"].map((path) => join(root, path));
  for (const file of [...filesOf(partsIn(root)), ...others])
    cpSync(file, join(to, relative(root, file)), { recursive: true });
  const fields = Object.entries(manifestOf(root)).filter(([field]) => !NOT_PACKED.includes(field));
  writeManifest(to, Object.fromEntries(fields));
  makeImportsRelative(to);
  removeDeadLinks(to);
}

/** Lays out the client in the same way. It brings msgpackr along, for which npm would install unused native code. */
export function layOutClient(root, to) {
  const parts = partsIn(root, CLIENT);
  for (const file of [...filesOf(parts), join(root, "LICENSE")]) cpSync(file, join(to, relative(root, file)));
  cpSync(join(root, CLIENT_BUNDLE), join(to, CLIENT_BUNDLE), { recursive: true });
  cpSync(join(root, "packages/client/README.md"), join(to, "README.md"));
  const msgpackr = join("node_modules", "msgpackr");
  for (const file of ["LICENSE", "index.d.ts", "index.d.cts", "dist/index-no-eval.cjs"])
    cpSync(join(root, msgpackr, file), join(to, msgpackr, file));
  writeManifest(join(to, msgpackr), { ...manifestOf(join(root, msgpackr)), optionalDependencies: {} });
  const { name, version, description, license, type, engines } = manifestOf(join(root, "packages/client"));
  const { main, types, exports } = manifestOf(root);
  const libraries = parts.flatMap(({ manifest }) => Object.entries(manifest.dependencies ?? {}));
  writeManifest(to, {
    name,
    version,
    description,
    license,
    type,
    engines,
    main,
    types,
    exports: { ".": exports["."], "./adapters": exports["./adapters"], "./package.json": "./package.json" },
    dependencies: Object.fromEntries(libraries.filter(([, range]) => !range.startsWith("workspace:"))),
    bundleDependencies: ["msgpackr"],
  });
  makeImportsRelative(to, writeFileSync, partsIn(to, CLIENT));
}

async function lookInto(manifest, folder) {
  const tarball = join(folder, tarballName(manifest));
  const listed = (await step(["tar", "--list", "--gzip", "--file", tarball])).trim().split("\n");
  const problems = tarballProblems(
    manifest,
    listed.map((file) => file.replace(/^package\//, "")),
  );
  if (problems.length > 0) throw new Failure(problems.join("\n"));
  return tarball;
}

function packWith(lay, to) {
  return inTemporaryFolder(async (cwd) => {
    lay(".", cwd);
    await step(["npm", "pack", "--silent", "--pack-destination", to], { cwd, env: userEnvironment() });
    return lookInto(manifestOf(cwd), to);
  });
}

/** Resolves with the paths of the tarballs. That of `raftkv` is first. The tests' tiny checkout has no client. */
function packAll(to) {
  const layouts = partsIn(".", CLIENT).length > 0 ? [layOut, layOutClient] : [layOut];
  return Promise.all(layouts.map((lay) => packWith(lay, to)));
}

/** The Dockerfile installs `DIR/raftkv-*.tgz`, so a folder must not hold two versions. */
function refuseOtherVersions(folder) {
  const ending = `-${manifestOf(".").version}.tgz`;
  const other = readdirSync(folder).find((name) => /^raftkv-.*\.tgz$/.test(name) && !name.endsWith(ending));
  if (other !== undefined)
    throw new Failure(
      `error: ${join(folder, other)} is of another version: remove it, or name another folder`,
    );
}

export async function packPackages(args) {
  if (args.length !== 1 || args[0] === "" || args[0].startsWith("-")) {
    console.error("error: name one folder for the tarballs: npm run pack -- DIR");
    return 2;
  }
  const to = resolve(process.env.INIT_CWD ?? ".", args[0]);
  try {
    mkdirSync(to, { recursive: true });
    refuseOtherVersions(to);
    return await withLock("`npm run pack`", async () => {
      const code = await makeReady({ productOnly: true, types: "declared" });
      if (code !== 0) return code;
      return interruptible(async () => {
        console.log((await withProgress("packing", () => packAll(to))).join("\n"));
        return 0;
      });
    });
  } catch (error) {
    if (!(error instanceof Failure) && error.syscall === undefined) throw error;
    console.error(error instanceof Failure ? error.message : `error: ${error.message}`);
    return 1;
  }
}
