import { expect } from "chai";
import { refuseStreamKeys } from "../../dist/stream/reserved-keys.js";

describe("refuseStreamKeys", () => {
  it("spends a step on each key of a deletion only if a stream exists", () => {
    const keys = [Buffer.from("a"), Buffer.from("b")];
    for (const [size, steps] of [
      [0, 0],
      [1, 2],
    ] as const) {
      const state = { streams: { size, ownerOf: () => null } };
      expect([...refuseStreamKeys(keys, state as never)]).to.have.length(steps);
    }
  });
});
