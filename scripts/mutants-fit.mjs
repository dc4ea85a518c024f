// `npm run mutants -- --fit`: checks that all mutants, and the patches of jepsen-lite's controls, still apply.
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { SUITES, misfitOf, misfits, missingTests, mutantsOf } from "./mutant-judge.mjs";

const fromRoot = (path) => new URL(`../${path}`, import.meta.url);
const load = (path) => import(fromRoot(path).href);

async function ofPackage(name) {
  const mutants = await mutantsOf(name);
  const missing = missingTests(name, mutants).map((test) => `there is no test file ${test}`);
  return { name, count: mutants.length, problems: [...misfits(name, mutants), ...missing] };
}

async function ofRaft() {
  const { MUTANTS } = await load("packages/raft/dist-test/sim/mutants/table.js");
  const { SOURCES } = await load("packages/raft/dist-test/sim/mutants/build.js");
  const problems = MUTANTS.flatMap((mutant) => {
    const { package: folder, within } = SOURCES[mutant.target];
    const misfit = misfitOf(mutant, fileURLToPath(fromRoot(`${folder}/src/${within}/${mutant.file}`)));
    const missing = mutant.tests.filter((test) => !existsSync(fromRoot(`${folder}/dist-test/${test}`)));
    return [misfit ?? [], missing.map((test) => `"${mutant.says}": there is no test file ${test}`)].flat();
  });
  return { name: "raft", count: MUTANTS.length, problems };
}

async function ofControls() {
  const jepsen = (path) => load(`tests/jepsen-lite/dist/${path}.js`);
  const named = [
    ...(await jepsen("run/controls/controls")).BROKEN_BUILDS.map(({ name, run }) => [
      name,
      run.patches ?? [],
    ]),
    ...Object.entries((await jepsen("harness/patches")).CONTROLS),
    ...Object.entries((await jepsen("exactly-once/controls")).CONTROLS),
  ];
  const problems = named.flatMap(([says, patches]) =>
    [patches].flat().flatMap(({ url, original }) => {
      const file = fileURLToPath(url);
      return misfitOf({ file, original, says }, file) ?? [];
    }),
  );
  return { name: "controls", count: named.length, problems };
}

export async function allMisfits() {
  const lists = await Promise.all([ofRaft(), ...Object.keys(SUITES).map(ofPackage), ofControls()]);
  return {
    lists,
    problems: lists.flatMap(({ name, problems }) => problems.map((text) => `${name}: ${text}`)),
  };
}

/** Resolves with the exit code: 0 if everything applies, otherwise 3. */
export async function fit() {
  const { lists, problems } = await allMisfits();
  for (const problem of problems) console.error(`error: ${problem}`);
  const counts = lists.map(({ name, count }) => `${name} ${count}`).join(", ");
  console.log(`${counts}: ${problems.length === 0 ? "all apply" : `${problems.length} to mend`}`);
  return problems.length === 0 ? 0 : 3;
}
