import { expect } from "chai";
import { RepeatedLines } from "../../dist/log-lines/repeated-lines.js";
import { loggerInto } from "../support/silent-logger.js";

describe("RepeatedLines (C7)", () => {
  it("logs ten warnings of a kind, and then one line with the count of the rest", () => {
    const written: string[] = [];
    const logger = loggerInto({ warn: written });
    const lines = new RepeatedLines(logger, 60_000);
    for (let i = 0; i < 25; i += 1) lines.warn("one kind", {}, `line ${i}`);
    lines.warn("another", {}, "another line");
    expect(written.length).to.equal(11);
    lines.close();
    expect(written.slice(11)).to.deep.equal(["15 more of these: one kind"]);
    lines.warn("one kind", {}, "again");
    expect(written.at(-1)).to.equal("again");
    lines.close();
  });
});
