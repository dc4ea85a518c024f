import { DEFAULT_LIMITS } from "@raftkv/protocol";
import { expect } from "chai";
import { runUndo } from "../../dist/past/undo.js";
import { Layout } from "../../dist/queue/layout.js";

describe("runUndo", () => {
  it("skips the keys under every prefix of a queue's layout (F15)", async () => {
    const changes = Object.values(new Layout("q", "shop/"))
      .filter((one): one is string => typeof one === "string" && one.endsWith("/"))
      .map((folder) => ({
        key: Buffer.from(`${folder}1`),
        revision: 2,
        verdict: "restore" as const,
        bytes: 0,
      }));
    const { skipped } = await runUndo(
      {
        check: () => Promise.resolve({ revision: 2, changes, next: null }),
        write: () => Promise.reject(new Error("a queue's key is written")),
        limits: () => DEFAULT_LIMITS,
      },
      { range: { start: Buffer.of(0), end: null }, revision: 2, fromRevision: 0, toRevision: 0, by: null },
      { isPartial: true, isDryRun: false, onProgress: null },
    );
    expect(skipped.length).to.equal(changes.length).and.be.above(10);
  });

  it("fills at most a quarter of a frame with the keys of one step", async () => {
    const changes = ["a", "b", "c"].map((letter) => ({
      key: Buffer.alloc(500, letter),
      revision: 2,
      verdict: "restore" as const,
      bytes: 0,
    }));
    const stepSizes: number[] = [];
    await runUndo(
      {
        check: () => Promise.resolve({ revision: 2, changes, next: null }),
        async write(step) {
          stepSizes.push(step.changes.length);
          return { revision: 3, verdicts: step.changes.map(() => "restore" as const) };
        },
        limits: () => ({ ...DEFAULT_LIMITS, frameBytes: 4_000 }),
      },
      { range: { start: Buffer.of(0), end: null }, revision: 2, fromRevision: 0, toRevision: 0, by: null },
      { isPartial: true, isDryRun: false, onProgress: null },
    );
    expect(stepSizes).to.deep.equal([2, 1]);
  });
});
