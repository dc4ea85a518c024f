import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { SnapshotDamagedError, Store, installSnapshot, receiveSnapshot } from "@raftkv/store";
import type { SnapshotReader, SnapshotWriter } from "@raftkv/store";
import { byTier } from "@raftkv/kit";
import { encodeChunk } from "../../dist/snapshot/snapshot-chunk.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { whenCollected } from "../support/expect-records.js";
import { applyInSplits, applyTo, durableNow, modelOf, openWithGroup, randomLog } from "../support/log.js";
import type { Operation } from "../support/model.js";
import { untilOldRemoved } from "../support/old-generations.js";
import { Random, withSeeds } from "../support/random.js";
import { RecordingDisk, dumpRecords } from "../support/recording-disk.js";

/** All chunks of a stream. */
async function chunksOf(reader: SnapshotReader): Promise<Buffer[]> {
  const chunks: Buffer[] = [];
  for (let chunk = await reader.chunk(0); chunk !== null; chunk = await reader.chunk(chunks.length)) {
    chunks.push(chunk);
    reader.release(chunks.length);
  }
  return chunks;
}

/** Encodes dumped records in the plainest way, as docs/internals/storage-format.md describes the chunks of records. */
function bodiesOf(records: ReadonlyMap<string, Buffer>): Buffer[] {
  const bodies: Buffer[][] = [];
  let bytes = Infinity;
  for (const [hex, stored] of records) {
    const [key, value, lengths] = [Buffer.from(hex, "hex"), Buffer.from(stored), Buffer.alloc(8)];
    // Changes (keys that start with "H") are sent without their FOLLOWED flag.
    if (key[0] === 0x48) value[0] = (value[0] ?? 0) & ~0x20;
    lengths.writeUInt32LE(key.length, 0);
    lengths.writeUInt32LE(value.length, 4);
    if (bytes >= 128 * 1024 || bodies.at(-1)?.length === 4_096) {
      bodies.push([]);
      bytes = 0;
    }
    bodies.at(-1)?.push(Buffer.concat([lengths, key, value]));
    bytes += key.length + value.length;
  }
  return bodies.map((body) => Buffer.concat(body));
}

async function receiveAndInstall(directory: string, chunks: readonly Buffer[]): Promise<void> {
  const writer = await receiveSnapshot(directory);
  for (const chunk of chunks) await writer.add(chunk);
  await writer.finish();
  await installSnapshot(directory);
}

describe("A snapshot stream (S10)", () => {
  afterEach(removeDirectories);

  it("has the documented bytes, whether a version is in the tables, in memory or in both", async () => {
    await withSeeds(byTier(2, 8), async (random) => {
      const directory = join(await makeDirectory(), "source");
      const large = (key: string, bytes: number): Operation => ({
        kind: "put",
        key: Buffer.from(key),
        value: Buffer.alloc(bytes, key),
        lease: 0,
      });
      const many = Array.from({ length: 5_000 }, (_, i) => large(`many-${(i * 7) % 5_000}`, i % 3));
      const history = randomLog(random, 600);
      // Without late compactions, no record is collected between the snapshot and the dump.
      const recent = randomLog(random, 30).filter(({ kind }) => kind !== "compact");
      const operations = [
        ...history,
        ...many,
        large("large", 600_000),
        ...recent,
        large("many-7", 1),
        large("z", 1),
      ];
      const source = await openWithGroup(directory);
      await applyInSplits(source, operations, history.length, random);
      await applyTo(source, operations, history.length + many.length);
      await source.checkpoint(durableNow);
      await whenCollected(source);
      await source.close({ checkpoint: durableNow });
      const store = await openWithGroup(directory);
      await applyTo(store, operations, operations.length);
      const reader = await store.openSnapshot();
      const chunks = await chunksOf(reader);
      await reader.close();
      await store.close({ checkpoint: durableNow });
      const expected = bodiesOf(await dumpRecords(directory)).map((body, i) =>
        encodeChunk("records", i + 1, body),
      );
      expect(expected.length).to.be.above(3);
      expect(chunks.slice(1, -1).map((chunk) => chunk.toString("hex"))).to.deep.equal(
        expected.map((chunk) => chunk.toString("hex")),
      );
    });
  });

  it("S18: includes no entry that is applied while LevelDB is being flushed for it", async () => {
    const operations = randomLog(new Random(1), 200).filter(({ kind }) => kind === "put");
    const source = await openWithGroup(join(await makeDirectory(), "source"), { mode: "sync" });
    await applyTo(source, operations, 20);
    const quiet = await source.openSnapshot();
    const expected = await chunksOf(quiet);
    const reader = await source.openSnapshot();
    await applyTo(source, operations, operations.length);
    expect(await chunksOf(reader)).to.deep.equal(expected);
    await Promise.all([quiet.close(), reader.close()]);
    await source.close();
  });

  it("captures one applied index during writes, from which the receiver can apply the log", async () => {
    await withSeeds(byTier(1, 6), async (random) => {
      const root = await makeDirectory();
      const operations = randomLog(random, 600);
      const model = modelOf(operations);
      const source = await openWithGroup(join(root, "source"), {
        cacheBytes: random.pick([0, 1 << 20]),
        headerBytesMax: random.pick([0, 1 << 20]),
      });
      await applyInSplits(source, operations, 100 + random.below(100), random);
      if (random.chance(0.5)) await source.checkpoint(durableNow);
      const streamed = new AbortController();
      const applying = (async () => {
        while (!streamed.signal.aborted && source.applied.index < operations.length) {
          await applyTo(source, operations, Math.min(operations.length, source.applied.index + 7));
          if (random.chance(0.3)) await new Promise((resolve) => setImmediate(resolve));
        }
      })();
      const reader = await source.openSnapshot();
      const { index, term, revision } = reader.position;
      expect({ term, revision }).to.deep.equal({ term: 1, revision: model.revisionAt[index] });
      await new Promise((resolve) => setImmediate(resolve));
      const chunks = await chunksOf(reader);
      streamed.abort();
      await applying;
      await reader.close();

      // Install the snapshot over an older store, and then apply the rest of the log to both stores.
      const target = join(root, "target");
      const before = await openWithGroup(target);
      await applyInSplits(before, operations, 20, random);
      await before.close({ checkpoint: durableNow });
      await receiveAndInstall(target, chunks);
      const installed = await openWithGroup(target);
      expect(installed.applied).to.deep.equal({ index, term: 1 });
      expect(installed.undoneChanges).to.equal(0);
      expect((await installed.hash()).hash).to.equal(model.hash(revision));
      await applyInSplits(installed, operations, 600, random);
      await applyInSplits(source, operations, 600, random);
      expect((await installed.hash()).hash).to.equal((await source.hash()).hash);
      const half = Math.max(installed.compactionFloor, Math.floor(revision / 2));
      expect((await installed.hash(half)).hash, "at an older revision").to.equal(model.hash(half));
      await untilOldRemoved(target);
      await installed.close({ checkpoint: durableNow });
      await source.close({ checkpoint: durableNow });
      expect((await readdir(target)).sort()).to.deep.equal(["checkpoint", "store-2"]);
    });
  });

  it("keeps its own index while other snapshots are opened and closed", async () => {
    await withSeeds(1, async (random) => {
      const root = await makeDirectory();
      const operations = randomLog(random, 150);
      const model = modelOf(operations);
      const source = await openWithGroup(join(root, "source"), { cacheBytes: 0, headerBytesMax: 0 });
      await applyInSplits(source, operations, 50, random);
      const [first, twin] = await Promise.all([source.openSnapshot(), source.openSnapshot()]);
      await applyInSplits(source, operations, 100, random);
      const later = await source.openSnapshot();
      for (const [at, reader] of [twin, later, first].entries()) {
        await applyInSplits(source, operations, 130 + 10 * at, random);
        await source.checkpoint(durableNow);
        const target = join(root, `target-${at}`);
        await receiveAndInstall(target, await chunksOf(reader));
        await reader.close();
        const installed = await openWithGroup(target);
        const index = reader === later ? 100 : 50;
        expect(installed.applied.index).to.equal(index);
        expect((await installed.hash()).hash).to.equal(model.hash(model.revisionAt[index] ?? -1));
        await installed.close();
      }
      await source.close();
    });
  });

  it("carries the small state in bounded chunks, and works for an empty store", async () => {
    const root = await makeDirectory();
    const source = await Store.open(join(root, "source"));
    const empty = await chunksOf(await source.openSnapshot());
    expect(empty).to.have.length(2);
    const large = Buffer.alloc(1_000_000, "sessions");
    await source.applyMutations([
      { kind: "setState", name: "catalog", value: Buffer.from("routes") },
      { kind: "setState", name: "sessions", value: large },
    ]);
    const chunks = await chunksOf(await source.openSnapshot());
    await source.close();
    await receiveAndInstall(join(root, "empty"), empty);
    await receiveAndInstall(join(root, "target"), chunks);
    const [nothing, target] = [await Store.open(join(root, "empty")), await Store.open(join(root, "target"))];
    expect(nothing.applied.index).to.equal(0);
    expect(target.revision).to.equal(1);
    expect(Buffer.from(target.state("catalog") ?? []).toString()).to.equal("routes");
    expect(large.equals(target.state("sessions") ?? Buffer.alloc(0))).to.equal(true);
    expect(Math.max(...chunks.map((chunk) => chunk.length))).to.be.below(200_000);
    await nothing.close();
    await target.close();
  });

  it("gives the receiver exactly the sender's records", async () => {
    const root = await makeDirectory();
    const random = new Random(3);
    const operations = randomLog(random, 300);
    const source = await openWithGroup(join(root, "source"));
    await applyInSplits(source, operations, 300, random);
    const chunks = await chunksOf(await source.openSnapshot());
    await source.close({ checkpoint: durableNow });
    await receiveAndInstall(join(root, "target"), chunks);
    expect(await dumpRecords(join(root, "target"))).to.deep.equal(await dumpRecords(join(root, "source")));
  });

  // A repeated removal would leave removal marks in LevelDB forever.
  it("S8: carries the collector's progress, so that the receiver removes nothing again", async () => {
    const root = await makeDirectory();
    const operations: Operation[] = [];
    for (let i = 0; i < 200; i++)
      operations.push({ kind: "put", key: Buffer.from(`key-${i % 100}`), value: Buffer.from("v") });
    operations.push({ kind: "compact", behind: 0 });
    const source = await openWithGroup(join(root, "source"));
    await applyTo(source, operations, operations.length);
    await source.checkpoint(durableNow);
    await whenCollected(source);
    const reader = await source.openSnapshot();
    const chunks = await chunksOf(reader);
    await reader.close();
    await source.close();
    await receiveAndInstall(join(root, "target"), chunks);
    const disk = new RecordingDisk();
    const target = await openWithGroup(join(root, "target"), {}, disk);
    await whenCollected(target);
    await target.close({ checkpoint: durableNow });
    expect(disk.removals).to.equal(0);
  });

  describe("during a transfer", () => {
    let root: string;
    let source: Store;
    let chunks: Buffer[];
    let writer: SnapshotWriter;

    beforeEach(async () => {
      root = await makeDirectory();
      source = await openWithGroup(join(root, "source"));
      const random = new Random(5);
      const operations = Array.from({ length: 400 }, (_, i) => ({
        kind: "put" as const,
        key: Buffer.from(`k${random.below(300)}`),
        value: Buffer.alloc(2_000, `${i}`),
      }));
      await applyInSplits(source, operations, 400, random);
      const reader = await source.openSnapshot();
      chunks = await chunksOf(reader);
      await reader.close();
      expect(chunks.length).to.be.above(5);
      writer = await receiveSnapshot(join(root, "target"));
    });
    afterEach(async () => {
      await writer.abort();
      await source.close();
    });

    async function refused(chunk: Buffer | undefined, words: RegExp): Promise<void> {
      const error = await writer.add(chunk ?? Buffer.alloc(0)).catch((reason: unknown) => reason);
      expect(error).to.be.instanceOf(SnapshotDamagedError).with.property("code", "SNAPSHOT_DAMAGED");
      expect((error as Error).message).to.match(words);
    }

    it("the writer rejects a chunk that has a flipped bit or is truncated", async () => {
      const random = new Random(7);
      for (const chunk of chunks.slice(0, -1)) {
        for (let i = 0; i < 20; i += 1) {
          const damaged = Buffer.from(chunk);
          const at = i < 20 / 2 ? i * 2 : random.below(chunk.length);
          damaged[at] = (damaged[at] ?? 0) ^ (1 << random.below(8));
          await refused(damaged, /^the snapshot is damaged: expected/);
        }
        await refused(chunk.subarray(0, -1), /expected a chunk of \d+ bytes, found \d+/);
        await writer.add(chunk);
      }
    });

    it("the writer rejects a repeated or early chunk, and still accepts the right one", async () => {
      await refused(chunks[1], /expected chunk 0, found chunk 1/);
      for (const [number, chunk] of chunks.entries()) {
        if (number > 0) await refused(chunks[number - 1], new RegExp(`expected chunk ${number}, found`));
        if (number + 2 < chunks.length) await refused(chunks[number + 2], /expected chunk \d+, found/);
        await writer.add(chunk);
        expect(writer.next).to.equal(number + 1);
      }
      expect(writer.complete).to.equal(true);
    });

    // The head comes from a snapshot one entry later. The no-ops only fill the places of the 400 applied entries.
    it("the final checksum reveals a chunk that came from another stream", async () => {
      await applyTo(
        source,
        [
          ...Array.from({ length: 400 }, () => ({ kind: "noop" as const })),
          { kind: "delete" as const, key: Buffer.from("k1") },
        ],
        401,
      );
      const other = await chunksOf(await source.openSnapshot());
      await writer.add(other[0] ?? Buffer.alloc(0));
      for (const chunk of chunks.slice(1, -1)) await writer.add(chunk);
      await refused(chunks.at(-1), /expected \d+ records, SHA-256 [0-9a-f]{64}, found \d+ records, SHA-256/);
      expect(writer.complete).to.equal(false);
    });

    it("the writer rejects an invalid or misplaced head, and unknown, truncated or unordered records", async () => {
      await refused(encodeChunk("records", 0, Buffer.alloc(0)), /expected the head first, and nowhere else/);
      await writer.add(encodeChunk("head", 0, Buffer.from("nothing")));
      await refused(encodeChunk("records", 1, Buffer.alloc(0)), /expected the head of a checkpoint/);
      await writer.abort();
      writer = await receiveSnapshot(join(root, "target"));
      await writer.add(chunks[0] ?? Buffer.alloc(0));
      await writer.add(encodeChunk("records", 1, Buffer.alloc(0)));
      await refused(encodeChunk("head", 2, Buffer.alloc(0)), /expected the head first, and nowhere else/);
      const record = (key: string): Buffer => {
        const bytes = Buffer.alloc(8 + key.length);
        bytes.writeUInt32LE(key.length, 0);
        bytes.write(key, 8, "latin1");
        return bytes;
      };
      await refused(encodeChunk("records", 2, record("B")), /expected a record's key, found 0x42/);
      await refused(encodeChunk("records", 2, record("La").subarray(0, -1)), /expected a record inside/);
      await refused(
        encodeChunk("records", 2, Buffer.concat([record("Lb"), record("La")])),
        /expected a key after 0x4c62, found 0x4c61/,
      );
    });

    it("the reader can repeat any chunk that has not been released", async () => {
      const reader = await source.openSnapshot();
      for (let number = 0; number < chunks.length; number += 1) {
        await reader.chunk(Math.min(number + 2, chunks.length - 1));
        const chunk = await reader.chunk(number);
        expect(chunk?.equals(chunks[number] ?? Buffer.alloc(0))).to.equal(true);
        await writer.add(chunk ?? Buffer.alloc(0));
        reader.release(writer.next);
      }
      expect(await reader.chunk(chunks.length)).to.equal(null);
      expect(writer.complete).to.equal(true);
      await reader.close();
    });

    it("the reader fails if its store is closed", async () => {
      const reader = await source.openSnapshot();
      await reader.chunk(0);
      await source.close();
      const error = await reader.chunk(1).catch((reason: unknown) => reason);
      expect(error).to.be.instanceOf(Error);
      await reader.close();
    });
  });
});
