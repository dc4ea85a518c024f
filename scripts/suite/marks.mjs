// One mark decides which run a test belongs to: `ci`, `long`, or none for `npm test`. A file carries it in its name,
// `NAME[.ci|.long][.sim|.nodes|.processes].test.ts`, and a single test or suite at the end of its title, as ` @ci`.
const MARKED = /^(.*?)(?:\.(ci|long))?(?:\.(sim|nodes|processes))?\.test\.[a-z]+$/;

/** Each run also holds the tests of the runs before it. */
export const TIERS = ["quick", "ci", "long"];

/** `name` is the path without marks and extension. `starts` is "sim", "nodes", "processes" or "nothing". */
export function marksOf(path) {
  const [, name = path, tier = "quick", starts = "nothing"] = MARKED.exec(path) ?? [];
  return { name, tier, starts };
}

/** Returns the tier of a test, from its file and its title with those of its suites. The latest tier wins. */
export function tierOf(file, titles) {
  const marks = [marksOf(file).tier, ...titles.map((title) => / @(\w+)$/.exec(title)?.[1])];
  return TIERS.findLast((tier) => marks.includes(tier));
}
