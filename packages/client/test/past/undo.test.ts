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
});
