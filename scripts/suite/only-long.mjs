// The long tier loads this hook, so that it does not repeat the tests that the quick tier has run in full.
import { readFileSync } from "node:fs";
import { marksOf } from "./marks.mjs";

/** Any test of a file that calls `byTier` may have a larger load now. */
const runsWhole = (file) => marksOf(file).isLong || /\bbyTier\b/.test(readFileSync(file, "utf8"));

/** Removes the other files' tests, except those that `itLong` has declared. */
export function keepLongTests(suite) {
  suite.tests = suite.tests.filter(({ file, isLong }) => isLong === true || runsWhole(file));
  for (const inner of suite.suites) keepLongTests(inner);
}

export const mochaHooks = {
  beforeAll() {
    keepLongTests(this.test.parent);
  },
};
