// Applies mutants to a copy of a package, and finds out which test catches each one.
import { execFile } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { marksOf } from "./suite/marks.mjs";

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const MINUTES_MAX = 15;
const FIRST_FAILURE =
  /"failures": \[\s*\{\s*"title": ("(?:[^"\\]|\\.)*"),\s*"fullTitle": "(?:[^"\\]|\\.)*"(?:,\s*"file": ("(?:[^"\\]|\\.)*"))?/u;

/** A mutant does not apply or does not compile, because the source has changed. */
export class MutantError extends Error {
  name = "MutantError";
}

/**
 * The order of each package's tests, for a mutant that names none and survives its known killer. Mocha stops at the
 * first failure, so the tests in the mutated file's folder run first, followed by `first`, the rest, and `last`.
 * `histories` is an extra program that exits with a non-zero code if it catches the mutant. A package with a
 * `simulator` has that module hunt such a mutant instead.
 */
export const SUITES = {
  raft: { simulator: "../packages/raft/dist-test/sim/hunt.js", histories: null },
  store: {
    first: ["store", "direct-writes", "checkpoint/checkpoint", "read/ranges", "collection/collection"],
    last: ["histories", "power-loss", "contents"],
    leftOut: [],
    histories: null,
  },
  fsm: {
    first: [],
    last: [],
    leftOut: ["histories"],
    // The fixed seed makes a mutant's verdict repeatable.
    histories: ["dist-test/histories/main.js", "--runs", "150", "--seed", "5", "--no-shrink"],
  },
  node: { first: [], last: [], leftOut: [], histories: null },
  etcd: { first: [], last: [], leftOut: [], histories: null },
  client: { first: [], last: [], leftOut: [], histories: null },
  cli: { first: [], last: [], leftOut: [], histories: null },
};

/** Returns a package's mutants. The type is `Mutant` in tests/kit. */
export async function mutantsOf(name) {
  const table = new URL(`../packages/${name}/dist-test/mutants/table.js`, import.meta.url);
  return (await import(table.href)).MUTANTS;
}

const killersPath = (name) => join(ROOT, "packages", name, "test/mutants/killers.json");

/**
 * Returns a map from each mutant's description to the base name of the test file that last killed it. That file is
 * tried first. A missing or outdated entry only costs time, since the other files still run.
 */
export function killersOf(name) {
  return existsSync(killersPath(name)) ? JSON.parse(readFileSync(killersPath(name), "utf8")) : {};
}

/**
 * Merges the verdicts into the known killers. A surviving mutant keeps its entry; one that names its tests has none.
 */
export function withKillers(known, mutants, verdicts) {
  const found = new Map(verdicts.map(({ mutant, killer }) => [mutant.says, killer]));
  const pairs = mutants
    .filter(({ tests }) => tests === undefined)
    .map(({ says }) => [says, found.get(says) ?? known[says]]);
  return Object.fromEntries(pairs.filter(([, killer]) => killer !== undefined));
}

export async function recordKillers(name, verdicts) {
  const killers = withKillers(killersOf(name), await mutantsOf(name), verdicts);
  writeFileSync(killersPath(name), `${JSON.stringify(killers, null, 2)}\n`);
}

/** Returns a message for each mutant whose original does not occur exactly once in its file. */
export function misfits(name, mutants) {
  const source = join(ROOT, "packages", name, "src");
  return mutants.map((mutant) => misfitOf(mutant, join(source, mutant.file))).filter((text) => text !== null);
}

export function misfitOf({ file, original, says }, path) {
  if (!existsSync(path)) return `"${says}": there is no file ${file}`;
  const count = readFileSync(path, "utf8").split(original).length - 1;
  return count === 1 ? null : `"${says}": its original occurs ${count} times in ${file}, not once`;
}

/** Returns the test files that the mutants name and the package lacks. */
export function missingTests(name, mutants) {
  const there = testsIn(join(ROOT, "packages", name));
  return [...new Set(mutants.flatMap(({ tests }) => tests ?? []))].filter((test) => !there.includes(test));
}

/**
 * Tries the mutants, `jobs` at a time, and resolves with their verdicts `{ mutant, test, killer, histories }` in order.
 * `test` is the first failing test or seed, or null, and `killer` is the name of its file, if known. `histories` is whether the
 * histories caught the mutant, or null if they did not run. They run if no test failed, or with `allHistories`.
 * @throws {MutantError} a mutant does not apply or compile, or the tests that it names also fail without it.
 */
export async function judge(name, mutants, { jobs, onVerdict = () => undefined, ...search }) {
  await demandSoundTests(name, mutants);
  const verdicts = [];
  let next = 0;
  const work = async () => {
    for (let i = next++; i < mutants.length; i = next++) {
      verdicts[i] = await tryMutant(name, mutants[i], search);
      onVerdict(verdicts[i]);
    }
  };
  const workers = Array.from({ length: jobs }, work);
  // A failure waits for the other workers, which would otherwise run beside the next list.
  await Promise.allSettled(workers);
  await Promise.all(workers);
  return verdicts;
}

async function demandSoundTests(name, mutants) {
  const tests = [...new Set(mutants.flatMap((mutant) => mutant.tests ?? []))];
  if (tests.length === 0) return;
  const missing = missingTests(name, mutants);
  if (missing.length > 0) throw new MutantError(`packages/${name} has no test file ${missing.join(", ")}`);
  const failing = await inCopy(name, null, (folder) => failingTest(folder, tests));
  if (failing !== null) throw new MutantError(`this fails without any mutant: ${failing.test}`);
}

function tryMutant(name, mutant, { allHistories = false, seeds }) {
  const suite = SUITES[name];
  return inCopy(name, mutant, async (folder) => {
    if (suite.simulator !== undefined && mutant.tests === undefined) {
      const { hunt } = await import(suite.simulator);
      const test = await hunt(`${pathToFileURL(folder).href}/dist/`, mutant.file, seeds);
      return { mutant, test, killer: null, histories: null };
    }
    let failing = null;
    for (const tests of roundsOf(mutant, suite, testsIn(folder), killersOf(name)))
      failing ??= await failingTest(folder, tests);
    const { test, killer } = failing ?? { test: null, killer: null };
    const asks = suite.histories !== null && (test === null || allHistories);
    return { mutant, test, killer, histories: asks ? (await run(suite.histories, folder)).code !== 0 : null };
  });
}

/** Calls `use` with the folder of a compiled copy of the package, broken by `mutant` unless that is null. */
export async function inCopy(name, mutant, use) {
  const top = realpathSync(mkdtempSync(join(tmpdir(), `raftkv-${name}-mutant-`)));
  try {
    // A mutant's file may lie in a package that the tested one imports, as `../../base/src/bytes.ts` does.
    const [owner, , ...path] = join(name, "src", mutant?.file ?? "index.ts").split("/");
    copyPackages([...new Set([name, owner])], top);
    const folder = join(top, "packages", name);
    if (mutant !== null) breakSource(folder, mutant);
    // A copy without a mutant compiles one file too, so that both kinds of copy have the same layout.
    await compile(join(top, "packages", owner), { file: path.join("/"), says: mutant?.says ?? "the copy" });
    return await use(folder);
  } finally {
    rmSync(top, { recursive: true, force: true });
  }
}

/** The rest of the checkout is symlinked around the copy, since tests read other files by relative paths. */
function copyPackages(names, top) {
  // The links in node_modules are relative, so the copied kit starts the copied package.
  const copied = ["src", "bin", "dist", "dist-test", "package.json", "node_modules"]
    .flatMap((part) => names.map((name) => join("packages", name, part)))
    .filter((path) => existsSync(join(ROOT, path)));
  const filter = (path) => !path.endsWith(join("dist", "bundle"));
  for (const path of [...copied, join("tests", "kit")]) {
    cpSync(join(ROOT, path), join(top, path), { recursive: true, verbatimSymlinks: true, filter });
  }
  for (const parent of [".", "packages", "tests"]) {
    for (const entry of readdirSync(join(ROOT, parent))) {
      const path = join(top, parent, entry);
      if (!existsSync(path)) symlinkSync(join(ROOT, parent, entry), path);
    }
  }
}

function breakSource(folder, mutant) {
  const file = join(folder, "src", mutant.file);
  const misfit = misfitOf(mutant, file);
  if (misfit !== null) throw new MutantError(misfit);
  const text = readFileSync(file, "utf8");
  // The callback keeps "$" in the replacement literal.
  writeFileSync(
    file,
    text.replace(mutant.original, () => mutant.replacement),
  );
}

/** Compiles only the broken file. It takes the place of its own declarations, among those of the other files. */
async function compile(folder, mutant) {
  const file = join("dist", mutant.file);
  cpSync(join(folder, "src", mutant.file), join(folder, file));
  const outputOf = (extension) => join(folder, file.replace(/\.ts$/, extension));
  for (const extension of [".d.ts", ".js"]) rmSync(outputOf(extension));
  const compilerOptions = {
    rootDir: "dist",
    outDir: "dist",
    composite: false,
    declaration: false,
    declarationMap: false,
    emitDeclarationOnly: false,
    types: ["node"],
    // A replacement may leave variables unused.
    noUnusedLocals: false,
    noUnusedParameters: false,
    allowUnreachableCode: true,
  };
  const config = {
    extends: join(ROOT, "tsconfig.base.json"),
    compilerOptions,
    files: [file],
    include: ["src/**/*.d.ts"],
  };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config));
  const tsc = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc");
  const { code, output } = await run([tsc, "-p", folder], folder);
  if (code !== 0 || !existsSync(outputOf(".js")))
    throw new MutantError(`"${mutant.says}": it does not compile:\n${output}`);
  rmSync(join(folder, file));
}

/** Only the tests of `.ci/run` count, since a bug must be caught before it is merged. */
function testFilesIn(folder) {
  return readdirSync(join(folder, "dist-test"), { recursive: true }).filter(
    (file) => file.endsWith(".test.js") && marksOf(file).tier !== "long",
  );
}

/** Returns test names such as `tables/parts`. A name omits marks such as `.nodes`, so several files may share it. */
function testsIn(folder) {
  return [...new Set(testFilesIn(folder).map((file) => marksOf(file).name))];
}

/** Returns the rounds of tests to run until one fails: first the known killer, then the other tests in `there`. */
export function roundsOf(mutant, suite, there, killers) {
  if (mutant.tests !== undefined) return [mutant.tests];
  const all = orderedTests(suite, there, dirname(mutant.file));
  const likely = all.filter((name) => basename(name) === killers[mutant.says]);
  return [likely, all.filter((name) => !likely.includes(name))].filter((tests) => tests.length > 0);
}

function orderedTests({ first, last, leftOut }, there, part) {
  const near = there.filter((name) => part !== "." && name.startsWith(`${part}/`));
  const others = there.filter((name) => ![...near, ...first, ...last, ...leftOut].includes(name));
  return [...new Set([...near, ...first, ...others, ...last])];
}

async function failingTest(folder, tests) {
  const there = testFilesIn(folder);
  const files = tests
    .flatMap((name) => there.filter((file) => marksOf(file).name === name))
    .map((file) => join("dist-test", file));
  const mocha = join(ROOT, "node_modules/mocha/bin/mocha.js");
  const options = ["--no-config", "--bail", "--exit", "--reporter", "json", "--timeout", "60000"];
  options.push("--fgrep", " @long", "--invert");
  for (const hook of ["clock-hook", "open-things"])
    options.push("--require", join(folder, `../../tests/kit/dist/${hook}.js`));
  const { code, output } = await run([mocha, ...options, ...files], folder);
  if (code === 0) return null;
  const [, title, file] = FIRST_FAILURE.exec(output) ?? [];
  if (title === undefined) return { test: `the process ended with ${code}`, killer: null };
  if (file === undefined) return { test: JSON.parse(title), killer: null };
  const killer = basename(marksOf(JSON.parse(file)).name);
  return { test: `${killer}: ${JSON.parse(title)}`, killer };
}

function run(args, cwd) {
  // A copy of the command has no bundle.
  const env = basename(cwd) === "cli" ? { ...process.env, RAFTKV_TEST_UNBUNDLED: "1" } : process.env;
  const options = {
    cwd,
    env: { ...env, RAFTKV_TEST_TIERS: undefined },
    maxBuffer: 2 ** 28,
    timeout: MINUTES_MAX * 60_000,
  };
  return new Promise((resolve) => {
    execFile(process.execPath, args, options, (error, stdout) => {
      resolve({ code: error === null ? 0 : (error.code ?? error.signal ?? "an error"), output: stdout });
    });
  });
}
