import { Module } from "node:module";
import { mock } from "node:test";
import { expect } from "chai";
import { lineFormat } from "../../dist/log-lines/line-format.js";

const HEAD = { level: 30, time: Date.UTC(2026, 0, 31, 12), node: "n1", group: 1, term: 3 };

function jsonLine(fields: object): string {
  return `${JSON.stringify({ ...HEAD, ...fields })}\n`;
}

describe("lineFormat", () => {
  const line = jsonLine({ role: "leader", msg: "elected" });

  it("is JSON on request, and by default if the output is not a terminal", () => {
    for (const [style, isTerminal] of [
      ["json", true],
      ["json", false],
      ["auto", false],
    ] as const)
      expect(lineFormat(style, { isTerminal, env: {} })(line), style).to.equal(line);
  });

  for (const [value, hasColours] of [
    [undefined, true],
    ["", true],
    ["1", false],
    ["0", false],
    ["false", false],
    [" ", false],
  ] as const) {
    it(`has ${hasColours ? "" : "no "}colours on a terminal when NO_COLOR is ${JSON.stringify(value)}`, () => {
      for (const style of ["auto", "text"] as const) {
        const written = lineFormat(style, { isTerminal: true, env: { NO_COLOR: value } })(line);
        expect(written).to.contain("n1 group 1 term 3: elected").and.to.contain("leader");
        expect(written.includes("\u001b"), written).to.equal(hasColours);
      }
    });
  }

  it("is plain text on a terminal where pino-pretty is not installed", () => {
    const missing = mock.method(Module.prototype, "require", () => {
      throw Object.assign(new Error("Cannot find module"), { code: "MODULE_NOT_FOUND" });
    });
    try {
      expect(lineFormat("auto", { isTerminal: true, env: {} })(line)).to.equal(
        '2026-01-31T12:00:00.000Z INFO  n1 group 1 term 3: elected\trole="leader"\n',
      );
    } finally {
      missing.mock.restore();
    }
  });

  describe("as text without a terminal", () => {
    const text = (fields: object): string =>
      lineFormat("text", { isTerminal: false, env: {} })(jsonLine(fields));

    it("has the time, level, node, group, term and message, and the other fields after a tab", () => {
      expect(text({ msg: "stopped" })).to.equal(
        "2026-01-31T12:00:00.000Z INFO  n1 group 1 term 3: stopped\n",
      );
      expect(text({ level: 50, path: "a b", at: { index: 7 }, leader: null, msg: "torn" })).to.equal(
        '2026-01-31T12:00:00.000Z ERROR n1 group 1 term 3: torn\tpath="a b" at={"index":7} leader=null\n',
      );
    });

    it("is one line without control characters, whatever the record holds", () => {
      const written = text({ error: "Error: x\n  at y\u009b", msg: "a\nb\tc\u001b[31m" });
      expect(written.split("term 3: ")[1]).to.equal('a\\nb\\tc\\x1b[31m\terror="Error: x\\n  at y\\x9b"\n');
    });
  });
});
