// A process of mocha lives for seconds. V8 spends a good part of them on growing its heap, and on optimizing code that
// will not run again. Nodes and commands that the tests spawn do not get these flags.
import { execFileSync } from "node:child_process";

const WANTED = ["--min-semi-space-size=32", "--initial-old-space-size=256", "--interrupt-budget=500000"];

/** V8's flags come and go, and Node.js does not start with one that it lacks. So this returns only those that it lists. */
export function engineFlags() {
  const listed = execFileSync(process.execPath, ["--v8-options"], { encoding: "utf8" });
  return WANTED.filter((flag) => listed.includes(`  ${flag.split("=")[0]} (`));
}
