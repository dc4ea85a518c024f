import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { installSnapshot, receiveSnapshot } from "@raftkv/store";
import type { Store } from "@raftkv/store";
import { CHECKPOINT_FORMAT, decodeCheckpoint } from "../dist/checkpoint/checkpoint-file.js";
import { isChange } from "../dist/record/record-keys.js";
import { STAMPED } from "../dist/record/stamp.js";
import { makeDirectory, removeDirectories } from "./support/directory.js";
import { expectContents } from "./support/expect-contents.js";
import {
  applyTo,
  durableNow,
  modelOf,
  openWithGroup,
  randomLog,
  stamped,
  whenWritten,
} from "./support/log.js";
import { Random } from "./support/random.js";
import { RecordingDisk, dumpRecords, layOut } from "./support/recording-disk.js";

/** A stamp is a change's time and author. The log has LENGTH entries, of which the first PLAIN have no stamps. */
const [PLAIN, LENGTH] = [40, 100];
const CHUNK_FORMAT_AT = 12;

async function formatIn(directory: string): Promise<number> {
  return Number(/\d+/.exec(await readFile(join(directory, "checkpoint"), "latin1"))?.[0]);
}

async function hasStamps(directory: string): Promise<boolean> {
  const records = [...(await dumpRecords(directory))];
  return records.some(
    ([key, record]) => isChange(Buffer.from(key, "hex")) && ((record[0] ?? 0) & STAMPED) !== 0,
  );
}

describe("A store that begins to stamp its changes", () => {
  const random = new Random(5);
  const plain = randomLog(random, LENGTH);
  const operations = stamped(plain, PLAIN);
  const model = modelOf(operations);
  let root: string;
  let directory: string;
  let disk: RecordingDisk;
  let store: Store;

  beforeEach(async () => {
    root = await makeDirectory();
    directory = join(root, "source", "1");
    disk = new RecordingDisk();
    store = await openWithGroup(directory, {}, disk);
    await applyTo(store, operations, PLAIN);
    await store.checkpoint(durableNow);
  });
  afterEach(async () => {
    await store.close();
    await removeDirectories();
  });

  it("S16: switches from format 6 to 7 in allowStamps, without copying its data", async () => {
    const before = await readdir(directory);
    expect(await formatIn(directory)).to.equal(6);
    await store.allowStamps();
    expect(await formatIn(directory)).to.equal(7);
    const bytes = await readFile(join(directory, "checkpoint"));
    expect(() => decodeCheckpoint(bytes, "", CHECKPOINT_FORMAT)).to.throw("format 7");
    await applyTo(store, operations, LENGTH);
    await store.close({ checkpoint: durableNow });
    store = await openWithGroup(directory);
    await store.checkpoint(durableNow);
    expect(await formatIn(directory)).to.equal(7);
    expect(await readdir(directory)).to.deep.equal(before);
    await expectContents(store, model, random);
  });

  it("S16: keeps format 7 if a checkpoint was in progress during allowStamps", async () => {
    let release = (): void => undefined;
    const durable = new Promise<void>((resolve) => (release = resolve));
    const made = store.checkpoint(() => durable);
    const allowed = store.allowStamps();
    await Promise.race([allowed, new Promise((resolve) => setTimeout(resolve, 50))]);
    release();
    await Promise.all([made, allowed]);
    expect(await formatIn(directory)).to.equal(7);
  });

  it("S16: never has a stamp with a checkpoint of format 6, whenever the power fails", async () => {
    const from = disk.events.length;
    await applyTo(store, operations, LENGTH);
    await whenWritten(store);
    await store.close();
    // Each outcome is the checkpoint's format, and whether any change has a stamp.
    const seen = new Set<string>();
    for (let events = from; events <= disk.events.length; events++) {
      const after = join(root, `after-${events}`, "1");
      await layOut(disk.powerLoss(events, directory, random), after);
      seen.add(`${await formatIn(after)} ${await hasStamps(after)}`);
      const opened = await openWithGroup(after);
      await applyTo(opened, operations, LENGTH);
      await expectContents(opened, model, random);
      await opened.close();
    }
    expect([...seen])
      .to.include.members(["6 false", "7 false"])
      .and.not.include("6 true");
    expect([await formatIn(directory), await hasStamps(directory)]).to.deep.equal([7, true]);
  });

  for (const [entries, withStamps, chunkFormat, format] of [
    [LENGTH, true, 2, 7],
    [LENGTH, false, 1, 6],
    [PLAIN, true, 1, 6],
  ] as const) {
    it(`S17: gives chunks of format ${chunkFormat} ${entries === PLAIN ? "before" : "after"} the first stamp, if stamps are ${withStamps ? "" : "not "}asked for`, async () => {
      await applyTo(store, operations, entries);
      const target = join(root, "target");
      await (await openWithGroup(target)).close();
      const [reader, writer] = [await store.openSnapshot({ withStamps }), await receiveSnapshot(target, {})];
      for (let chunk = await reader.chunk(0); chunk !== null; chunk = await reader.chunk(writer.next)) {
        expect(chunk[CHUNK_FORMAT_AT]).to.equal(chunkFormat);
        await writer.add(chunk);
      }
      await reader.close();
      await writer.finish();
      await installSnapshot(target);
      expect(await formatIn(target)).to.equal(format);
      const copy = await openWithGroup(target);
      try {
        await expectContents(copy, format === 7 ? model : modelOf(plain), random);
        const last = await copy.readPast(async (past) => {
          const change = await past.firstChangeFrom(past.revision);
          return change && past.stampOf(change);
        });
        expect(last).to.deep.equal(format === 7 ? model.stamps.get(copy.revision) : null);
      } finally {
        await copy.close();
      }
    });
  }
});
