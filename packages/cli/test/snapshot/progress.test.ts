import { expect } from "chai";
import { timeLeft } from "../../dist/output/progress-lines.js";

describe("timeLeft", () => {
  it("extrapolates from the rate so far", () => {
    expect(timeLeft({ done: 100, left: 300, tookMs: 10_000 })).to.equal(", about 30s left");
    expect(timeLeft({ done: 1, left: 99, tookMs: 6_000 })).to.equal(", about 10m left");
  });

  it("gives no estimate at the start, without progress, or at the end", () => {
    expect(timeLeft({ done: 100, left: 300, tookMs: 10 })).to.equal("");
    expect(timeLeft({ done: 0, left: 300, tookMs: 10_000 })).to.equal("");
    expect(timeLeft({ done: 100, left: 0, tookMs: 10_000 })).to.equal("");
  });
});
