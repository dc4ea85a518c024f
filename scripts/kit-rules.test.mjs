import { readFileSync } from "node:fs";
import { expect } from "chai";
import { kitProblems } from "./kit-rules.mjs";

const TEST = "packages/node/test/a.test.ts";

describe("the rules on the tests' kit", () => {
  const refused = {
    "export async function until<T>(": "a way to wait",
    "const eventually = async (look) => {": "a way to wait",
    'Number(process.env["WAL_SEED"] ?? 0)': "a seed variable",
    "process.env.RAFTKV_SEED": "a seed variable",
    "this.retries(2);": "a failed test again",
    "this.timeout(0);": "a timeout of its own",
    "}).timeout(LIMIT_MS);": "a timeout of its own",
    "await TestNodes.create(3);": "a cluster of its own kind",
  };
  for (const [line, says] of Object.entries(refused)) {
    it(`refuse ${line} in a test, and not in the kit`, () => {
      expect(kitProblems(TEST, ["", line], true).join())
        .to.include(`${TEST}:2 `)
        .and.include(says);
      expect(kitProblems("tests/kit/src/a.ts", [line], true)).to.deep.equal([]);
    });
  }

  it("let a test use the kit, name a time `until`, and wait for a condition of its own", () => {
    const lines = [
      'import { until } from "@raftkv/kit";',
      "const until = now + 5;",
      "async function untilCut() {",
    ];
    expect(kitProblems(TEST, lines, true)).to.deep.equal([]);
  });

  it("keep the kit out of the product", () => {
    const lines = ['import { until } from "@raftkv/kit";', 'await import("@raftkv/kit/cluster");'];
    expect(kitProblems("packages/node/src/a.ts", lines, false)).to.have.length(2);
  });

  it("hold for mocha's settings, which ask for no retries", () => {
    expect(JSON.parse(readFileSync(".mocharc.json", "utf8"))).not.to.have.property("retries");
  });
});
