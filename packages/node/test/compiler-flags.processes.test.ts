import { spawnSync } from "node:child_process";
import { expect } from "chai";
import { compilerFlags } from "../dist/compiler-flags.js";

const MODULE = new URL("../dist/compiler-flags.js", import.meta.url).href;

/**
 * Runs `tuneCompiler` in a child process for three checks of the load, with this many requests between two checks. The
 * child prints each V8 flag that is set, and V8 reports unknown flags on stderr.
 */
function flagsAfter(requestsPerCheck: number): { stdout: string; stderr: string } {
  const program = `
    import v8 from "node:v8";
    import { syncBuiltinESMExports } from "node:module";
    const set = v8.setFlagsFromString;
    v8.setFlagsFromString = (flag) => (console.log(flag), set(flag));
    syncBuiltinESMExports();
    const { tuneCompiler } = await import(${JSON.stringify(MODULE)});
    let checks = 0;
    tuneCompiler(() => (++checks > 3 ? process.exit() : checks * ${requestsPerCheck}));`;
  return spawnSync(process.execPath, ["--input-type=module", "-e", program], { encoding: "utf8" });
}

describe("tuneCompiler", () => {
  const { heavy, light } = compilerFlags(process.versions.node);
  const lines = (flags: readonly string[]): string => flags.map((flag) => `${flag}\n`).join("");

  it("sets only the light flags under a light load", () => {
    expect(flagsAfter(100)).to.include({ stdout: lines(light), stderr: "" });
  });

  it("sets the heavy flags once under a heavy load, and this Node.js knows all of them", () => {
    expect(flagsAfter(2_000)).to.include({ stdout: lines([...light, ...heavy]), stderr: "" });
  });
});
