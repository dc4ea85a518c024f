import { expect } from "chai";
import { SHORT, runAccidents } from "./accidents.js";

describe("teams that share a cluster (F18)", () => {
  it("lose no request to another team's accidents, and root gets in", async () => {
    expect(await runAccidents(SHORT, () => undefined)).to.deep.equal([]);
  });
});
