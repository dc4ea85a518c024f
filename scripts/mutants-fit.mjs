// `npm run mutants -- --fit`: checks that all mutants, jepsen-lite's controls and the simulator's patches still apply.
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { SUITES, misfitOf, misfits, missingTests, mutantsOf } from "./mutant-judge.mjs";

const fromRoot = (path) => new URL(`../${path}`, import.meta.url);
const load = (path) => import(fromRoot(path).href);

async function ofPackage(name) {
  const mutants = await mutantsOf(name);
  const missing = missingTests(name, mutants).map((test) => `there is no test file ${test}`);
  return { name, count: mutants.length, problems: [...misfits(name, mutants), ...missing] };
}

async function ofControls() {
  const named = [
    ...(await load("tests/jepsen-lite/dist/run/controls/controls.js")).BROKEN_BUILDS.map(({ name, run }) => [
      name,
      run.patches ?? [],
    ]),
    ...Object.entries((await load("tests/kit/dist/harness/patches.js")).CONTROLS),
  ];
  const problems = named.flatMap(([says, patches]) =>
    [patches].flat().flatMap(({ url, original }) => {
      const file = fileURLToPath(url);
      return misfitOf({ file, original, says }, file) ?? [];
    }),
  );
  return { name: "controls", count: named.length, problems };
}

/** Applies the patches in order, as the simulator's bundler does, since one patch can spoil the text of another. */
export async function patchMisfits(patches) {
  const sim = await load("tests/kit/dist/sim/bundle.js");
  const patched = new Map();
  return patches.flatMap((patch) => {
    const { file, original, replacement } = patch;
    if (!existsSync(fromRoot(file))) return `there is no file ${file}`;
    const code = patched.get(file) ?? readFileSync(fromRoot(file), "utf8");
    patched.set(
      file,
      code.replace(original, () => replacement),
    );
    return sim.misfitOf(patch, code) ?? [];
  });
}

async function ofWhole() {
  const { patchesOf } = await load("tests/sim/dist/build.js");
  const { MUTANTS } = await load("tests/sim/dist/patches/mutants/all.js");
  const ofPlainBuild = await patchMisfits(patchesOf(null));
  const problems = [...ofPlainBuild];
  for (const mutant of MUTANTS) {
    const own = (await patchMisfits(patchesOf(mutant))).filter((text) => !ofPlainBuild.includes(text));
    if (MUTANTS.filter(({ says }) => says.includes(mutant.says)).length > 1)
      own.push("--mutant cannot select it, because another description contains this one");
    for (const test of mutant.tests ?? [])
      if (!existsSync(fromRoot(test)) || test.includes(".long.")) own.push(`CI has no test file ${test}`);
    problems.push(...own.map((text) => `"${mutant.says}": ${text}`));
  }
  return { name: "whole", count: MUTANTS.length, problems };
}

export async function allMisfits() {
  const lists = await Promise.all([...Object.keys(SUITES).map(ofPackage), ofWhole(), ofControls()]);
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
