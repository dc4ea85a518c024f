import { TTL_MS_MAX } from "@raftkv/protocol";
import { expect } from "chai";
import { entryName } from "../../dist/queue/layout.js";
import { isNameInLine, nameAfter, nameInLine, readyAtMsOf } from "../../dist/queue/lines.js";

// A waiting job is stored in a key called its entry, whose "plain" name is `<due time>-<creation time>-<tag>`. A high
// or low priority adds a prefix, so each priority forms a sorted range, a "line". Other new options add the suffix "+".

// The creation time is given in microseconds.
const madeAt7Ms = (dueMs: number) => entryName(dueMs, 7_000, "0".repeat(16));

describe("the name of an entry in a line (C17)", () => {
  it("is plain only for a job without options", () => {
    const plain = madeAt7Ms(5);
    const names = ([{}, { keepMs: 1 }, { scheduledAtMs: 0 }, { priority: "low", keepMs: 1 }] as const).map(
      (extras) => nameInLine(plain, extras),
    );
    expect(names).to.deep.equal([plain, `${plain}+`, `${plain}+`, `low/${plain}`]);
    expect([...names, `other/${plain}`].filter(isNameInLine)).to.deep.equal(names);
  });

  it("has the time 0 only for an urgent job without a delay", () => {
    const clock = {
      isFresh: true,
      nameAt: (ms: number) => `at ${ms}`,
      nameAfter: (ms: number) => `after ${ms}`,
    };
    expect([
      nameAfter(clock, 0, { priority: "high" }),
      nameAfter(clock, 1, { priority: "high" }),
      nameAfter(clock, 0, undefined),
    ]).to.deep.equal(["at 0", "after 1", "after 0"]);
  });

  it("counts from its creation time if it holds only a delay", () => {
    // A due time of up to `TTL_MS_MAX` is read as a delay, and a larger one as a Unix time.
    expect([0, TTL_MS_MAX, TTL_MS_MAX + 1].map((ms) => readyAtMsOf(`high/${madeAt7Ms(ms)}`))).to.deep.equal([
      7,
      TTL_MS_MAX + 7,
      TTL_MS_MAX + 1,
    ]);
  });

  it("is ready at the time 0 if another program has made it up", () => {
    expect([readyAtMsOf("junk"), readyAtMsOf("junk-!")]).to.deep.equal([0, 0]);
  });
});
