import { expect } from "chai";
import { matchProblems } from "./matched-words.mjs";

const SOURCE = "packages/node/src/a.ts";

describe("the rule against matching our own words", () => {
  for (const line of [
    'if (error.message.includes("is full")) return;',
    "const isHeld = refusal.reason?.endsWith(HELD);",
    "const id = /cluster (\\w+)/.exec(refusal.message)?.[1];",
    "return FULL.test(messageOf(error));",
    'if (statusMessage === "Too Many Connections") return;',
  ]) {
    it(`refuses ${line} in the product, and not in a test`, () => {
      expect(matchProblems(SOURCE, ["", line]).join()).to.include(`${SOURCE}:2 decides by the words`);
      expect(matchProblems("packages/node/test/a.test.ts", [line])).to.deep.equal([]);
    });
  }

  it("allows pinned phrases and codes", () => {
    const lines = [
      "if (message.includes(WORDING.witness)) return;",
      'if (reason === "changed" || reason === "lease") return;',
      'if (typeof error.message === "string" && isOpen) return;',
    ];
    expect(matchProblems(SOURCE, lines)).to.deep.equal([]);
  });

  it("refuses a further match in a file that reads another program's words", () => {
    const [path, line] = ["packages/cli/src/migration/sides.ts", "DENIED.test(error.message);"];
    expect(matchProblems(path, [line])).to.deep.equal([]);
    expect(matchProblems(path, [line, line])).to.have.length(2);
  });
});
