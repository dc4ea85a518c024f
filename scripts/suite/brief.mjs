// `.ci/run` must be quick, so it runs a brief form of the long tier. That form leaves out the long files below, and uses
// the smaller loads of `byTier`. Every check of compatibility stays in it. The whole tier runs weekly and before a release.
import { marksOf } from "./marks.mjs";

/** Each name is a test's source file without its marks, or a folder. */
export const LEFT_OUT = [
  // These files test the project's own tools.
  "bench/src",
  "scripts/checkout",
  "scripts/mutants",
  "tests/jepsen-lite/src/run/testbed/wall-clocks",
  // These files try large sizes or long times, or are short forms of checks that do.
  "packages/cli/test/commands/revert",
  "packages/cli/test/commands/undo",
  "packages/node/test/backup/idle",
  "packages/node/test/backup/many-objects",
  "packages/node/test/group/upkeep/steady-load",
  "tests/checks/src/age",
  "tests/checks/src/group-commit",
  "tests/checks/src/memory",
  // These scenarios are costly, and the brief form has cheaper tests of the same features.
  "packages/cli/test/backup/recover",
  "packages/cli/test/backup/store-disk",
  "packages/cli/test/embed/traced",
  "packages/cli/test/lock/as-alone",
  "packages/cli/test/lock/rolling",
  "packages/cli/test/lock/wrappers",
  "packages/node/test/group/frozen-disks",
  "packages/node/test/group/snapshot/every-step",
  "tests/checks/src/adapters",
  "tests/checks/src/configuration/guide",
  "tests/checks/src/embed",
  "tests/checks/src/hostile",
  "tests/checks/src/members/show",
];

/** Returns whether `name`, an entry of the list above, covers a compiled test file. */
export function covers(name, file) {
  const source = marksOf(file).name.replace("/dist-test/", "/test/").replace("/dist/", "/src/");
  return source === name || source.startsWith(`${name}/`);
}

export function isInBriefForm(file) {
  return !marksOf(file).isLong || !LEFT_OUT.some((name) => covers(name, file));
}
