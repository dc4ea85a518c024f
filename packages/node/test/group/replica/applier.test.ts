import { setImmediate as nextTurn } from "node:timers/promises";
import type { CommandResult } from "@raftkv/fsm";
import { expect } from "chai";
import { encodeFrame, groupId, logIndex, term } from "raft-ts";
import { until } from "@raftkv/kit";
import { Applier } from "../../../dist/group/replica/applier.js";
import type { ApplierOptions } from "../../../dist/group/replica/applier.js";
import { frameOf } from "../../support/core-values.js";
import { CATCH_UP_LIMITS } from "../../../dist/group/replica/catch-up-limits.js";

const read = () => expect.fail("the disk is read");

type Entries = readonly { readonly index: number }[];

const indexesOf = (entries: Entries): string => entries.map(({ index }) => index).join();

/**
 * Returns an applier over a state machine with this `apply`. Unless `options` says otherwise, a client awaits the
 * state, and the log has every entry, with its index plus 10 as its term. `commit` hands it the entries [from, to).
 */
function applierOver(
  apply: (entries: Entries, answerBytesMax: number) => Promise<(CommandResult | null)[]>,
  options: Partial<ApplierOptions>,
) {
  const cached = (_group: number, from: number, to: number) =>
    Array.from({ length: to - from }, (_, at) => frameOf(from + at, from + at + 10));
  const applier = new Applier({
    limits: CATCH_UP_LIMITS,
    group: groupId(1),
    log: { cached, read },
    machine: () => ({ apply }),
    appliedIndex: logIndex(0),
    isAwaited: () => true,
    onResult: () => undefined,
    onApplied: () => undefined,
    onTook: () => undefined,
    onFailed: (error: unknown) => {
      throw error as Error;
    },
    ...options,
  });
  const commit = ({ from, to }: { from: number; to: number }): void =>
    applier.add({ from: logIndex(from), to: logIndex(to) });
  return { applier, commit };
}

describe("Applier", () => {
  it("reports the results of a partly applied batch before it applies the rest (C7)", async () => {
    const header = { group: groupId(1), term: term(1), kind: "command" } as const;
    // With its header, each frame has 64 bytes.
    const frames = [1, 2, 3, 4, 5].map((index) =>
      encodeFrame({ ...header, index: logIndex(index) }, Buffer.alloc(32)),
    );
    const told: string[] = [];
    // This state machine applies two entries per call, as if their results had reached the size limit.
    const applyTwo = async (entries: Entries, answerBytesMax: number) => {
      told.push(`apply ${indexesOf(entries)}`);
      expect(answerBytesMax).to.be.below(64 * 1024 * 1024);
      return entries.slice(0, 2).map(() => null);
    };
    const { applier, commit } = applierOver(applyTwo, {
      log: { read, cached: (_group: number, from: number, to: number) => frames.slice(from - 1, to - 1) },
      onResult: (index: number) => told.push(`told ${index}`),
      onApplied: (index: number, entries: number, bytes: number) =>
        told.push(`applied ${index}: ${entries}, ${bytes} bytes`),
      onFailed: (error: unknown) => told.push(String(error)),
    });
    commit({ from: 1, to: 6 });
    await until("all is applied", () => applier.appliedIndex === 5);
    await applier.stop();
    expect(told).to.deep.equal([
      "apply 1,2,3,4,5",
      "told 1",
      "told 2",
      "applied 2: 2, 128 bytes",
      "apply 3,4,5",
      "told 3",
      "told 4",
      "applied 4: 2, 128 bytes",
      "apply 5",
      "told 5",
      "applied 5: 1, 64 bytes",
    ]);
  });

  it("reads several batches from the disk at once, and applies them one by one (C5)", async () => {
    const header = { group: groupId(1), term: term(1), kind: "command" } as const;
    const frames = [200, 200, 200, 900, 1].map((kibibytes, at) =>
      encodeFrame({ ...header, index: logIndex(at + 1) }, Buffer.alloc(kibibytes * 1024)),
    );
    const told: string[] = [];
    const apply = async (entries: Entries) => (told.push(indexesOf(entries)), entries.map(() => null));
    const { applier, commit } = applierOver(apply, {
      log: {
        cached: () => null,
        read: async (_group, { from }, { maxBytes }) => {
          told.push("read");
          return frames.slice(from - 1, maxBytes > 2e6 ? undefined : from);
        },
      },
    });
    commit({ from: 1, to: 6 });
    await until("all is applied", () => applier.appliedIndex === 5);
    expect(told).to.deep.equal(["read", "1,2", "3", "4", "5"]);
  });

  describe("while snapshots are installed (S10)", () => {
    /** Returns an applier whose batch blocks until `finishBatch` is called. */
    function withBlockingMachine() {
      const batches: string[] = [];
      const results: unknown[] = [];
      const blocked: (() => void)[] = [];
      const apply = async (entries: Entries) => {
        batches.push(indexesOf(entries));
        await new Promise<void>((resolve) => blocked.push(resolve));
        return entries.map(({ index }): CommandResult => ({ kind: "compact", floor: index }));
      };
      const { applier, commit } = applierOver(apply, {
        onResult: (index, inTerm, result) => results.push({ index, inTerm, result }),
        onFailed: (error: unknown) => results.push(error),
      });
      return { applier, batches, commit, finishBatch: () => blocked.shift()?.(), results };
    }

    it("stays suspended until the last snapshot is installed, and continues after its index", async () => {
      for (const snapshotIndexes of [[10], [10, 20], [10, 20, 30]]) {
        const { applier, batches, commit } = withBlockingMachine();
        const last = snapshotIndexes.at(-1) ?? 0;
        await Promise.all(snapshotIndexes.map(() => applier.suspend()));
        commit({ from: last + 1, to: last + 3 });
        for (const index of snapshotIndexes) {
          await nextTurn();
          expect(batches, `before the snapshot of ${index}`).to.deep.equal([]);
          applier.resume(logIndex(index));
        }
        await nextTurn();
        expect(batches).to.deep.equal([`${last + 1},${last + 2}`]);
      }
    });

    it("resolves suspend() and stop() only after the running batch has reported its results", async () => {
      const { applier, commit, finishBatch, results } = withBlockingMachine();
      commit({ from: 1, to: 3 });
      await nextTurn();
      const resultsWhenResolved: number[] = [];
      for (const waiting of [applier.suspend(), applier.suspend(), applier.stop()])
        void waiting.then(() => resultsWhenResolved.push(results.length));
      await nextTurn();
      expect(resultsWhenResolved).to.deep.equal([]);
      finishBatch();
      await nextTurn();
      expect(resultsWhenResolved).to.deep.equal([2, 2, 2]);
      expect(results).to.deep.equal([
        { index: 1, inTerm: 11, result: { kind: "compact", floor: 1 } },
        { index: 2, inTerm: 12, result: { kind: "compact", floor: 2 } },
      ]);
    });
  });

  describe("while no client waits for the state", () => {
    function withoutReaders() {
      const batchEnds: number[] = [];
      const readers = { isThere: false };
      const { applier, commit } = applierOver(async (entries) => entries.map(() => null), {
        isAwaited: () => readers.isThere,
        onApplied: (index: number) => batchEnds.push(index),
      });
      return { applier, batchEnds, commit, readers };
    }

    /** Runs no timers, so only work that needs no further event-loop turn completes. */
    async function runMicrotasks(): Promise<void> {
      for (let step = 0; step < 20; step += 1) await Promise.resolve();
    }

    it("applies at once if there are many entries, after hurry(), or when a reader appears", async () => {
      const { applier, batchEnds, commit, readers } = withoutReaders();
      commit({ from: 1, to: 500 });
      await runMicrotasks();
      expect(batchEnds).to.deep.equal([499]);
      commit({ from: 500, to: 502 });
      applier.hurry();
      await runMicrotasks();
      expect(batchEnds).to.deep.equal([499, 501]);
      readers.isThere = true;
      commit({ from: 502, to: 503 });
      await runMicrotasks();
      expect(batchEnds).to.deep.equal([499, 501, 502]);
      await applier.stop();
    });
  });

  it("applies entries that commit during a batch after that batch, and in the same turn", async () => {
    const batches: string[] = [];
    const { commit } = applierOver(async (entries) => {
      batches.push(indexesOf(entries));
      return entries.map(() => null);
    }, {});
    const turnIsOver = nextTurn();
    commit({ from: 1, to: 3 });
    commit({ from: 3, to: 4 });
    await turnIsOver;
    expect(batches).to.deep.equal(["1,2", "3"]);
  });

  it("reads nothing while it is suspended, or after a snapshot that covers the log", async () => {
    const failures: unknown[] = [];
    const { applier, commit } = applierOver(async () => [], {
      log: { read, cached: () => expect.fail("the log is read") },
      onFailed: (error: unknown) => failures.push(error),
    });
    await applier.suspend();
    commit({ from: 1, to: 3 });
    applier.resume(logIndex(2));
    await applier.stop();
    await nextTurn();
    expect(failures).to.deep.equal([]);
  });
});
