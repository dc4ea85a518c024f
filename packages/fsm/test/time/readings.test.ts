// An era is written as its clock error in seconds. Each lasts 100 s of log time, and the true origin is 0 unless a test
// adds downtime. A `cut` is the log time up to which a reading takes the entries.
import { expect } from "chai";
import { readingsOf, soundEras } from "../../dist/time/readings.js";

const HOUR = 3_600;
const inMs = (seconds: readonly number[]): number[] => seconds.map((one) => one * 1000);

function cutsAt(origins: readonly number[], time: number, isInTerm = false): number[] {
  const eras = inMs(origins).map((originMs, at) => ({
    originMs,
    fromMs: at * 1e5,
    toMs: (at + 1) * 1e5,
    isInTerm,
  }));
  const cuts = readingsOf(eras, time * 1000).map((reading) => {
    const found = eras.findIndex(({ toMs }, at) => toMs + reading(at) > time * 1000);
    return found === -1 ? eras.length * 100 : Math.max(found * 100, time - reading(found) / 1000);
  });
  return [...new Set(cuts)].sort((a, b) => a - b);
}

describe("the eras whose clocks count as right (F20)", () => {
  for (const [what, origins, sound] of [
    ["downtime and small steps back", [0, HOUR, HOUR - 1.5, HOUR - 3], [0, 1, 2, 3]],
    ["a clock that was ahead", [0, HOUR, 1], [0, 2]],
    ["a clock that was behind", [0, -HOUR, 1], [0, 2]],
    ["a clock that was behind after downtime", [0, 3 * HOUR, HOUR, 3 * HOUR], [0, 1, 3]],
    ["a clock that has drifted ahead", [0, 1, 5, 10, 20, 0], [0, 1, 5]],
    ["a clock that was ahead from the start", [HOUR, 0, 5 * HOUR], [1, 2]],
    ["a clock that was ahead twice", [0, HOUR, 0, HOUR, 0], [0, 2, 4]],
    ["a clock that was ahead and then behind", [0, HOUR, -HOUR, 0], [0, 3]],
    ["a clock that was behind and then ahead", [0, -HOUR, 9 * HOUR, 0], [0, 3]],
  ] as const)
    it(`after ${what}`, () => void expect(soundEras(inMs(origins))).to.deep.equal(sound));
});

describe("the readings of a time (F20)", () => {
  it("agree on the true time, before, within and after an error", () => {
    for (const error of [HOUR, -HOUR])
      for (const time of [50, 150, 250]) expect(cutsAt([0, error, 0], time)).to.deep.equal([time]);
  });

  it("differ by the downtime that may lie on either side of an error", () => {
    expect(cutsAt([0, HOUR, 20], 150)).to.deep.equal([130, 150]);
  });

  it("differ only by a small correction, however long the downtime before it was", () => {
    expect(cutsAt([0, 8 * HOUR + 3, 8 * HOUR], 8 * HOUR + 150)).to.deep.equal([147, 150]);
  });

  it("include the true time if downtime has made up for most of a jump", () => {
    expect(cutsAt([0, HOUR + 300, HOUR], 150)).to.include(150);
  });

  it("include the moment at which a wrong clock has shown the time", () => {
    expect(cutsAt([0, HOUR, 0], HOUR + 150)).to.deep.equal([150, 300]);
    expect(cutsAt([0, -HOUR, 0], 150 - HOUR)).to.deep.equal([0, 150]);
  });

  it("include both clocks if one was set back for good", () => {
    expect(cutsAt([30, 0], 50)).to.deep.equal([20, 50]);
    expect(cutsAt([30, 0], 150)).to.deep.equal([150]);
  });

  it("take a skipped time for downtime, unless the term went on", () => {
    expect(cutsAt([0, HOUR], 150)).to.deep.equal([100]);
    expect(cutsAt([0, HOUR], 150, true)).to.deep.equal([0, 100, 150]);
  });
});
