// A mocha process lives only for seconds, and V8 spends much of that time growing its heap and optimizing code that
// will not run again. Nodes and commands that the tests spawn do not get these flags.
import { execFileSync } from "node:child_process";

const WANTED = ["--min-semi-space-size=32", "--initial-old-space-size=256", "--interrupt-budget=500000"];

/** Returns only the flags that this V8 supports, because Node.js refuses to start with an unknown one. */
export function engineFlags() {
  const listed = execFileSync(process.execPath, ["--v8-options"], { encoding: "utf8" });
  return WANTED.filter((flag) => listed.includes(`  ${flag.split("=")[0]} (`));
}
