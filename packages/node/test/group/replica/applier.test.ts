import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { encodeFrame, groupId, logIndex, term } from "raft-ts";
import { until } from "@raftkv/kit";
import { Applier } from "../../../dist/group/replica/applier.js";
import type { ApplierOptions } from "../../../dist/group/replica/applier.js";

describe("Applier", () => {
  it("reports the results of a partly applied batch before it applies the rest (C7)", async () => {
    const header = { group: groupId(1), term: term(1), kind: "command" } as const;
    const frames = [1, 2, 3, 4, 5].map((index) =>
      encodeFrame({ ...header, index: logIndex(index) }, Buffer.alloc(32)),
    );
    const told: string[] = [];
    // This state machine applies two entries per call, as if their results had reached the size limit.
    const machine = {
      apply: async (entries: readonly { readonly index: number }[], answerBytesMax: number) => {
        told.push(`apply ${entries.map(({ index }) => index).join()}`);
        expect(answerBytesMax).to.be.below(64 * 1024 * 1024);
        return entries.slice(0, 2).map(() => null);
      },
    };
    const log = {
      cached: (_group: number, from: number, to: number) => frames.slice(from - 1, to - 1),
    };
    const applier = new Applier({
      group: groupId(1),
      log,
      machine: () => machine,
      appliedIndex: logIndex(0),
      isAwaited: () => true,
      onResult: (index: number) => told.push(`told ${index}`),
      onApplied: (index: number, entries: number, bytes: number) =>
        told.push(`applied ${index}: ${entries}, ${bytes} bytes`),
      onTook: () => undefined,
      onFailed: (error: unknown) => told.push(String(error)),
    } as unknown as ApplierOptions);
    applier.add({ from: logIndex(1), to: logIndex(6) });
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

  describe("while snapshots are installed (S10)", () => {
    /**
     * Builds an applier whose batches block until the test calls their function in `ends`. `results` collects [index,
     * term, result], where entry 1 has the term 11 and the result "of 1".
     */
    function gated() {
      const batches: string[] = [];
      const results: unknown[] = [];
      const ends: (() => void)[] = [];
      const apply = async (entries: readonly { readonly index: number }[]) => {
        batches.push(entries.map(({ index }) => index).join());
        await new Promise<void>((resolve) => ends.push(resolve));
        return entries.map(({ index }) => `of ${index}`);
      };
      const applier = new Applier({
        group: groupId(1),
        log: {
          cached: (_group: number, from: number, to: number) =>
            Array.from({ length: to - from }, (_, at) => ({
              index: from + at,
              term: 10 + from + at,
              size: 1,
            })),
        },
        machine: () => ({ apply }),
        appliedIndex: logIndex(0),
        isAwaited: () => true,
        onResult: (...told: unknown[]) => results.push(told),
        onApplied: () => undefined,
        onTook: () => undefined,
        onFailed: (error: unknown) => results.push(error),
      } as unknown as ApplierOptions);
      const add = (from: number, to: number): void => applier.add({ from: logIndex(from), to: logIndex(to) });
      return { add, applier, batches, ends, results };
    }

    it("stays suspended until the last snapshot is installed, and continues after its index", async () => {
      for (const bases of [[10], [10, 20], [10, 20, 30]]) {
        const { add, applier, batches } = gated();
        const last = bases.at(-1) ?? 0;
        await Promise.all(bases.map(() => applier.suspend()));
        add(last + 1, last + 3);
        for (const base of bases) {
          await nextTurn();
          expect(batches, `before the snapshot of ${base}`).to.deep.equal([]);
          applier.resume(logIndex(base));
        }
        await nextTurn();
        expect(batches).to.deep.equal([`${last + 1},${last + 2}`]);
      }
    });

    it("resolves suspend() and stop() only after the running batch has reported its results", async () => {
      const { add, applier, ends, results } = gated();
      add(1, 3);
      await nextTurn();
      const idle: number[] = [];
      for (const waiting of [applier.suspend(), applier.suspend(), applier.stop()])
        void waiting.then(() => idle.push(results.length));
      await nextTurn();
      expect(idle).to.deep.equal([]);
      ends[0]?.();
      await nextTurn();
      expect(idle).to.deep.equal([2, 2, 2]);
      expect(results).to.deep.equal([
        [1, 11, "of 1"],
        [2, 12, "of 2"],
      ]);
    });
  });

  describe("while no client waits for the state", () => {
    // `applied` collects the last index of each batch.
    function idle() {
      const applied: number[] = [];
      const readers = { isThere: false };
      const frame = { index: logIndex(1), size: 1 };
      const applier = new Applier({
        group: groupId(1),
        log: {
          cached: (_group: number, from: number, to: number) =>
            Array.from({ length: to - from }, (_, at) => ({ ...frame, index: from + at })),
        },
        machine: () => ({ apply: async (entries: readonly unknown[]) => entries.map(() => null) }),
        appliedIndex: logIndex(0),
        isAwaited: () => readers.isThere,
        onResult: () => undefined,
        onApplied: (index: number) => applied.push(index),
        onTook: () => undefined,
        onFailed: (error: unknown) => {
          throw error as Error;
        },
      } as unknown as ApplierOptions);
      const add = (from: number, to: number): void => applier.add({ from: logIndex(from), to: logIndex(to) });
      return { add, applied, applier, readers };
    }

    it("merges entries that are committed in quick succession into one batch", async () => {
      const { add, applied, applier } = idle();
      add(1, 5);
      add(5, 9);
      await until("all is applied", () => applied.length > 0);
      expect(applied).to.deep.equal([8]);
      await applier.stop();
    });

    it("applies at once if there are many entries, after hurry(), or when a reader appears", async () => {
      const { add, applied, applier, readers } = idle();
      add(1, 500);
      expect(await settled(applied)).to.deep.equal([499]);
      add(500, 502);
      applier.hurry();
      expect(await settled(applied)).to.deep.equal([499, 501]);
      readers.isThere = true;
      add(502, 503);
      expect(await settled(applied)).to.deep.equal([499, 501, 502]);
      await applier.stop();
    });

    /** Runs pending microtasks but no timers, so only work that needs no further event-loop turn completes. */
    async function settled(applied: readonly number[]): Promise<readonly number[]> {
      for (let step = 0; step < 20; step += 1) await Promise.resolve();
      return applied;
    }
  });
});
