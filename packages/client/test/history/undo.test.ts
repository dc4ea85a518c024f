import { DEFAULT_LIMITS } from "@raftkv/protocol";
import type { UndoQuery, UndoVerdict } from "@raftkv/protocol";
import { expect } from "chai";
import { runUndo } from "../../dist/history/undo.js";
import { Layout } from "../../dist/queue/layout.js";

// `runUndo` asks the cluster for a verdict on each selected key, and then takes the changes back in steps. It serves
// `undo` (one revision), `undelete` (deletions) and `revert` (all changes of a period).
// The verdict "restore" means that a key can be taken back, and "done" that it is as wanted already. Any other verdict
// is a reason to skip it. The result's `rest` lists the keys that could be restored but were not.

// This selects all keys. A query with `runs` is a revert, unless it names a `revision`, which makes it an undo.
const UNDELETE = {
  range: { start: Buffer.of(0), end: null },
  revision: 0,
  fromRevision: 0,
  toRevision: 0,
  by: null,
};
const REVERT = { ...UNDELETE, runs: { keepsUndos: false } };
const UNDO = { ...REVERT, revision: 2 };
const QUEUE_KEY = `${new Layout("q").due}1`;
const MIB = 1024 * 1024;

interface Scene {
  /** The verdict of the check on each key. */
  readonly checked: Record<string, UndoVerdict>;
  /** The verdicts of the writes, where they are not "restore". */
  readonly written?: Record<string, UndoVerdict>;
  readonly valueBytes?: Record<string, number>;
  readonly keysInStep?: number;
  readonly isPartial?: boolean;
  readonly isDryRun?: boolean;
}

/** Runs an undo against a scripted cluster, whose step n has the revision 100 + n. `steps` has each step's keys. */
async function undo(query: UndoQuery, scene: Scene) {
  const { checked, written = {}, valueBytes = {}, keysInStep = 9 } = scene;
  const { isPartial = false, isDryRun = false } = scene;
  const keyOf = ({ key }: { key: Uint8Array }) => Buffer.from(key).toString();
  const changes = Object.entries(checked).map(([key, verdict]) => ({
    key: Buffer.from(key),
    revision: 2,
    verdict,
    bytes: valueBytes[key] ?? 0,
  }));
  const steps: string[][] = [];
  const result = await runUndo(
    {
      check: async () => ({ revision: 2, changes, next: null }),
      async write(step) {
        const keys = step.changes.map(keyOf);
        steps.push(keys);
        return { revision: 100 + steps.length, verdicts: keys.map((key) => written[key] ?? "restore") };
      },
      limits: () => ({ ...DEFAULT_LIMITS, operationsInTxn: keysInStep }),
    },
    query,
    { isPartial, isDryRun, onProgress: null },
  );
  const skipped = Object.fromEntries(result.skipped.map((one) => [keyOf(one), one.reason]));
  return { ...result, rest: result.rest.map(keyOf), skipped, steps };
}

describe("runUndo", () => {
  it("skips the keys under every prefix of a queue's layout (F15)", async () => {
    const { folders, namespace: _, ...others } = new Layout("q", "shop/");
    const changes = [...Object.values(others), `${folders}key/`]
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
    // Two keys of 500 bytes fill a quarter of 4,000.
    expect(stepSizes).to.deep.equal([2, 1]);
  });

  it("splits the steps at the cluster's limit of operations, and above 4 MiB of values", async () => {
    const checked = { a: "restore", b: "restore", c: "restore" } as const;
    const few = await undo(UNDO, { checked, keysInStep: 2 });
    expect(few).to.deep.include({ steps: [["a", "b"], ["c"]], restored: 3, revisions: [101, 102] });
    const large = await undo(UNDO, { checked, valueBytes: { a: 3 * MIB, b: MIB, c: 1 } });
    expect(large.steps).to.deep.equal([["a", "b"], ["c"]]);
    const oversized = await undo(UNDO, { checked, valueBytes: { a: 5 * MIB } });
    expect(oversized.steps).to.deep.equal([["a"], ["b", "c"]]);
  });

  it("writes nothing in a dry run", async () => {
    const result = await undo(UNDO, { checked: { a: "restore" }, isDryRun: true });
    expect(result).to.deep.include({ steps: [], restored: 1, rest: ["a"] });
  });

  it("stops an undo or an undelete at any skipped key, unless it is partial", async () => {
    const checked = { a: "changed", b: "expired", c: "restore" } as const;
    const skipped = { a: "changed", b: "expired" };
    for (const query of [UNDO, UNDELETE]) {
      expect(await undo(query, { checked })).to.deep.include({ skipped, steps: [], rest: ["c"] });
      expect(await undo(query, { checked, isPartial: true })).to.deep.include({ skipped, restored: 1 });
    }
  });

  it("lets a revert pass changed keys, queues and streams, but no other skipped key", async () => {
    const checked = { a: "changed", b: "stream", [QUEUE_KEY]: "restore", c: "restore" } as const;
    expect(await undo(REVERT, { checked })).to.deep.include({ steps: [["c"]], restored: 1 });
    const withLease = await undo(REVERT, { checked: { ...checked, d: "lease" } });
    expect(withLease).to.deep.include({ steps: [], restored: 0 });
  });

  it("lets a period pass the leased keys of a bench, and lists them", async () => {
    const skipped = { "team/bench-0123456789ab/7": "lease" } as const;
    const checked = { ...skipped, c: "restore" } as const;
    for (const query of [UNDELETE, REVERT])
      expect(await undo(query, { checked })).to.deep.include({ steps: [["c"]], restored: 1, skipped });
    expect((await undo(UNDELETE, { checked, isDryRun: true })).skipped).to.deep.equal(skipped);
    const similar = { "workbench-0123456789ab/7": "lease", c: "restore" } as const;
    expect((await undo(UNDELETE, { checked: similar })).steps).to.deep.equal([]);
    expect((await undo(UNDO, { checked })).steps).to.deep.equal([]);
  });

  it("lets a revert remove the keys that would have expired by now", async () => {
    expect((await undo(REVERT, { checked: { a: "expired" } })).steps).to.deep.equal([["a"]]);
  });

  it("counts the keys that are as wanted already, but in a revert not those of a queue", async () => {
    const checked = { a: "done", [QUEUE_KEY]: "done" } as const;
    expect(await undo(UNDO, { checked })).to.deep.include({ unchanged: 2, skipped: {} });
    expect(await undo(REVERT, { checked })).to.deep.include({ unchanged: 1, skipped: {} });
    const withWaitingJob = await undo(REVERT, { checked: { [QUEUE_KEY]: "restore" } });
    expect(withWaitingJob.skipped).to.deep.equal({ [QUEUE_KEY]: "queue" });
  });

  it("lists no revision for a step that found its keys restored meanwhile", async () => {
    const result = await undo(UNDO, { checked: { a: "restore" }, written: { a: "done" } });
    expect(result).to.deep.include({ unchanged: 1, skipped: {}, restored: 0, revisions: [] });
  });

  it("counts a whole step as cancelled if a key changes after the check, unless it is partial", async () => {
    const scene = { checked: { a: "restore", b: "restore" }, written: { a: "changed" } } as const;
    expect(await undo(UNDO, scene)).to.deep.include({ restored: 0, revisions: [], rest: ["b"] });
    const partial = await undo(UNDO, { ...scene, isPartial: true });
    expect(partial).to.deep.include({ restored: 1, revisions: [101], rest: [], skipped: { a: "changed" } });
  });
});
