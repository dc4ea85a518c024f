import { readdirSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, failure } from "@raftkv/kit";
import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import type { LevelDatabase } from "../../../dist/disk/database.js";
import { GatedLevel } from "../../../dist/disk/level/gated-level.js";
import { openLevel } from "../../../dist/disk/open-database.js";
import { storeOptions } from "../../../dist/options.js";
import { makeDirectory, removeDirectories } from "../../support/directory.js";
import { ALL } from "../../support/tables.js";

/** Opens a LevelDB (`bare`), whose methods a test may replace, and the `GatedLevel` around it (`level`). */
async function open(): Promise<{
  bare: LevelDatabase;
  level: GatedLevel;
  files: (kind: RegExp) => string[];
}> {
  const location = join(await makeDirectory(), "db");
  const bare = await openLevel(location, { ...storeOptions({}), create: true });
  const level = new GatedLevel(bare);
  closeWithTest(level);
  return { bare, level, files: (kind) => readdirSync(location).filter((name) => kind.test(name)) };
}

function put(level: LevelDatabase, key: string): Promise<void> {
  const batch = level.batch();
  batch.put(Buffer.from(key), Buffer.from("v"));
  return batch.write({ sync: false });
}

describe("GatedLevel", () => {
  after(removeDirectories);

  it("S19: flush succeeds even if LevelDB skips every flush that overlaps a write", async () => {
    const { bare, files, level } = await open();
    const compactRange = bare.compactRange.bind(bare);
    const writes: Promise<void>[] = [];
    const batch = bare.batch.bind(bare);
    let begun = 0;
    bare.batch = () => {
      const made = batch();
      const write = made.write.bind(made);
      return Object.assign(made, { write: (options: { sync: boolean }) => ((begun += 1), write(options)) });
    };
    // Each flush attempt starts a concurrent put, and does nothing if that put reaches LevelDB.
    bare.compactRange = async (start, end) => {
      const before = begun;
      writes.push(put(level, "beside"));
      await nextTurn();
      if (begun === before) await compactRange(start, end);
    };
    await put(level, "first");
    await level.flush();
    expect(files(/\.ldb$/)).to.have.length(1);
    // LevelDB skipped the first attempt. The second succeeded, because `GatedLevel` held its put back.
    expect(await Promise.all(writes)).to.have.length(2);
  });

  it("S19: flush fails if LevelDB does not flush even without concurrent writes", async () => {
    const { bare, level } = await open();
    await put(level, "first");
    bare.compactRange = () => Promise.resolve();
    expect((await failure(level.flush())).message).to.match(/could not replace its log/);
  });

  it("S20: reopen queues the calls that arrive meanwhile, and runs reads before writes", async () => {
    const { bare, files, level } = await open();
    await put(level, "a");
    const filled = level.batch();
    filled.put(Buffer.from("b"), Buffer.from("v"));
    const keys = async (): Promise<string> => {
      const iterator = level.iterator(ALL);
      const found = await iterator.nextv(10);
      await iterator.close();
      return found.map(([key]) => key.toString()).join("");
    };
    const [close, manifests] = [bare.close.bind(bare), files(/^MANIFEST/)];
    let during: unknown[] = [];
    // These three reads and two writes arrive while LevelDB is closed. `getSync` uses the callback of `reopen`.
    bare.close = async () => {
      await (bare.close = close)();
      const a = Buffer.from("a");
      during = [keys(), level.getSync(a), level.getMany([a]), put(level, "c"), filled.write({ sync: true })];
    };
    await level.reopen(() => Buffer.from("from a table"));
    expect((await Promise.all(during)).slice(0, 3).map(String)).to.deep.equal(["a", "from a table", "v"]);
    expect(await keys()).to.equal("abc");
    expect(files(/^MANIFEST/)).not.to.deep.equal(manifests);
  });

  it("S15: closing an iterator frees its records, without waiting for garbage collection", async () => {
    const { level } = await open();
    const batch = level.batch();
    batch.put(Buffer.from("a"), Buffer.alloc(1_000_000, 1));
    await batch.write({ sync: false });
    const iterators = Array.from({ length: 400 }, () => level.iterator(ALL));
    const before = process.memoryUsage.rss();
    for (const iterator of iterators) {
      expect(await iterator.nextv(10)).to.have.length(1);
      await iterator.close();
    }
    // An iterator that kept its record would hold 1 MB. The bound leaves room for garbage that is not collected yet.
    expect((process.memoryUsage.rss() - before) / iterators.length).to.be.below(600_000);
  });

  it("S20: reopen does nothing while an iterator is open, even if another was closed twice", async () => {
    const { files, level } = await open();
    await put(level, "a");
    const [one, other, manifests] = [level.iterator(ALL), level.iterator(ALL), files(/^MANIFEST/)];
    await one.close();
    await one.close();
    await level.reopen(() => undefined);
    expect(await other.nextv(10)).to.have.length(1);
    expect(files(/^MANIFEST/)).to.deep.equal(manifests);
  });
});
