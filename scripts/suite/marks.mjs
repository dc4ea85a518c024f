// A test file's name shows what the file costs to run: `NAME[.long][.sim|.nodes|.processes].test.ts`.
const MARKED = /^(.*?)(\.long)?(?:\.(sim|nodes|processes))?\.test\.[a-z]+$/;

/** `name` is the path without marks and extension. `starts` is "sim", "nodes", "processes" or "nothing". */
export function marksOf(path) {
  const [, name = path, long, starts = "nothing"] = MARKED.exec(path) ?? [];
  return { name, isLong: long !== undefined, starts };
}
