import { expect } from "chai";
import { ProgramError, UsageError, option, readOptions } from "./options.js";
import { commandOf, runProgram } from "./program.js";

const OPTIONS = {
  delayMs: option.integer("the delay", 5, 0, 10),
  only: option.text("a name", ""),
  mode: option.oneOf("the mode", ["sync", "nosync"]),
  kinds: option.list("the kinds", ["a"], ["a", "b", "c"]),
  verbose: option.flag("print more"),
};

describe("The options of a check", () => {
  it("have their defaults, or the given values", () => {
    const defaults = { delayMs: 5, only: "", mode: null, kinds: ["a"], verbose: false };
    expect(readOptions(OPTIONS, []).values).to.deep.equal(defaults);
    const args = ["--delay-ms", "0", "--mode", "sync", "--kinds", "b,c", "--kinds", "a", "--verbose"];
    const given = { delayMs: 0, only: "", mode: "sync", kinds: ["b", "c", "a"], verbose: true };
    expect(readOptions(OPTIONS, args).values).to.deep.equal(given);
  });

  it("are rejected with a message that names the mistake", () => {
    for (const [args, message] of [
      ["--delay-ms=11", "from 0 to 10"],
      ["--delay-ms=1.5", "whole number"],
      ["--delay-ms=", "whole number"],
      ["--mode=fast", "one of sync, nosync"],
      ["--kinds=a,d", '--kinds is "d"'],
      ["--kinds=", "names nothing"],
      ["--dely-ms", "--dely-ms"],
      ["operand", "operand"],
    ] as const) {
      expect(() => readOptions(OPTIONS, [args]), args).to.throw(UsageError, message);
    }
  });

  it("are printed as a command that a shell reads back", () => {
    const { values } = readOptions(OPTIONS, ["--only", "a node's log", "--verbose"]);
    expect(commandOf("check x", values)).to.equal(
      "npm run check x -- --delay-ms 5 --only 'a node'\\''s log' --kinds a --verbose",
    );
  });
});

describe("The exit code of a check", () => {
  const codeOf = (run: () => Promise<boolean | number>, ...args: string[]): Promise<number> =>
    runProgram({ name: "check x", about: "", options: {}, run }, args);

  it("is 0 if it passed, 1 if it failed, or the code that it chose", async () => {
    const codes = [true, false, 77].map((result) => codeOf(() => Promise.resolve(result)));
    expect(await Promise.all(codes)).to.deep.equal([0, 1, 77]);
  });

  it("is 2 for a wrong option, or the code of its error", async () => {
    const write = process.stderr.write.bind(process.stderr);
    process.stderr.write = () => true;
    try {
      expect(await codeOf(() => Promise.resolve(true), "--unknown")).to.equal(2);
      expect(await codeOf(() => Promise.reject(new ProgramError("stale", 3)))).to.equal(3);
    } finally {
      process.stderr.write = write;
    }
  });
});
