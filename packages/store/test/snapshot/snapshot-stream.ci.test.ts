// A stream is a head chunk, chunks of records, and an end chunk with a checksum. `applyTo` and `applyInSplits` apply a
// log up to the given index, in one batch or in random ones. `modelOf` is the reference store for that log.

import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { SnapshotDamagedError, Store, installSnapshot, receiveSnapshot } from "@raftkv/store";
import type { SnapshotReader, SnapshotWriter } from "@raftkv/store";
import { byTier, failure } from "@raftkv/kit";
import { CHUNK_HEADER_BYTES, encodeChunk } from "../../dist/snapshot/snapshot-chunk.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { whenCollected } from "../support/expect-records.js";
import { withFlippedBit } from "../support/flipped-bit.js";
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

async function snapshotOf(store: Store): Promise<Buffer[]> {
  const reader = await store.openSnapshot();
  const chunks = await chunksOf(reader);
  await reader.close();
  return chunks;
}

function encodeRecord(key: Buffer, value: Buffer): Buffer {
  const lengths = Buffer.alloc(8);
  lengths.writeUInt32LE(key.length, 0);
  lengths.writeUInt32LE(value.length, 4);
  return Buffer.concat([lengths, key, value]);
}

/** Changes, whose keys start with "H", are sent without the FOLLOWED flag in their first byte. */
function valueAsSent(key: Buffer, stored: Buffer): Buffer {
  const followed = 0x20;
  const value = Buffer.from(stored);
  if (key.toString("latin1", 0, 1) === "H") value[0] = (value[0] ?? 0) & ~followed;
  return value;
}

/** Encodes dumped records in the plainest way, as docs/internals/storage-format.md describes the chunks of records. */
function documentedChunks(records: ReadonlyMap<string, Buffer>): Buffer[] {
  const bodies: { records: Buffer[]; bytes: number }[] = [];
  for (const [hex, stored] of records) {
    let body = bodies.at(-1);
    if (body === undefined || body.bytes >= 128 * 1024 || body.records.length === 4_096) {
      body = { records: [], bytes: 0 };
      bodies.push(body);
    }
    const key = Buffer.from(hex, "hex");
    body.records.push(encodeRecord(key, valueAsSent(key, stored)));
    body.bytes += key.length + stored.length;
  }
  return bodies.map((body, i) => encodeChunk("records", i + 1, Buffer.concat(body.records)));
}

function put(key: string, valueBytes: number): Operation {
  return { kind: "put", key: Buffer.from(key), value: Buffer.alloc(valueBytes, key), lease: 0 };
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
      const history = randomLog(random, 600);
      const many = Array.from({ length: 5_000 }, (_, i) => put(`many-${(i * 7) % 5_000}`, i % 3));
      // Without late compactions, no record is collected between the snapshot and the dump.
      const recent = randomLog(random, 30).filter(({ kind }) => kind !== "compact");
      const inTables = [...history, ...many];
      const inMemory = [put("large", 600_000), ...recent, put("many-7", 1), put("z", 1)];
      const operations = [...inTables, ...inMemory];

      const first = await openWithGroup(directory);
      await applyInSplits(first, operations, history.length, random);
      await applyTo(first, operations, inTables.length);
      await first.checkpoint(durableNow);
      await whenCollected(first);
      await first.close({ checkpoint: durableNow });

      const reopened = await openWithGroup(directory);
      await applyTo(reopened, operations, operations.length);
      const recordChunks = (await snapshotOf(reopened)).slice(1, -1);
      await reopened.close({ checkpoint: durableNow });

      const expected = documentedChunks(await dumpRecords(directory));
      expect(expected.length).to.be.above(3);
      const inHex = (chunk: Buffer): string => chunk.toString("hex");
      expect(recordChunks.map(inHex)).to.deep.equal(expected.map(inHex));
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

      // Read a snapshot while entries are being applied in the background.
      const streamed = new AbortController();
      const applyUntilStreamed = async (): Promise<void> => {
        while (!streamed.signal.aborted && source.applied.index < operations.length) {
          await applyTo(source, operations, Math.min(operations.length, source.applied.index + 7));
          if (random.chance(0.3)) await setImmediate();
        }
      };
      const applying = applyUntilStreamed();
      const reader = await source.openSnapshot();
      const { index, term, revision } = reader.position;
      expect({ term, revision }).to.deep.equal({ term: 1, revision: model.revisionAt[index] });
      await setImmediate();
      const chunks = await chunksOf(reader);
      streamed.abort();
      await applying;
      await reader.close();

      // Install the snapshot over an older store.
      const target = join(root, "target");
      const before = await openWithGroup(target);
      await applyInSplits(before, operations, 20, random);
      await before.close({ checkpoint: durableNow });
      await receiveAndInstall(target, chunks);
      const installed = await openWithGroup(target);
      expect(installed.applied).to.deep.equal({ index, term: 1 });
      expect(installed.undoneChanges).to.equal(0);
      expect((await installed.hash()).hash).to.equal(model.hash(revision));

      // Apply the rest of the log to both stores.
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
      for (const { reader, index, readAt } of [
        { reader: twin, index: 50, readAt: 130 },
        { reader: later, index: 100, readAt: 140 },
        { reader: first, index: 50, readAt: 150 },
      ]) {
        await applyInSplits(source, operations, readAt, random);
        await source.checkpoint(durableNow);
        const target = join(root, `target-${readAt}`);
        await receiveAndInstall(target, await chunksOf(reader));
        await reader.close();
        const installed = await openWithGroup(target);
        expect(installed.applied.index).to.equal(index);
        expect((await installed.hash()).hash).to.equal(model.hash(model.revisionAt[index] ?? -1));
        await installed.close();
      }
      await source.close();
    });
  });

  it("carries the metadata in bounded chunks, and works for an empty store", async () => {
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
    const chunks = await snapshotOf(source);
    await source.close();
    await receiveAndInstall(join(root, "target"), chunks);
    const disk = new RecordingDisk();
    const target = await openWithGroup(join(root, "target"), {}, disk);
    await whenCollected(target);
    await target.close({ checkpoint: durableNow });
    expect(disk.removals).to.equal(0);
  });

  describe("during a transfer", () => {
    const NOTHING = Buffer.alloc(0);
    const ENTRIES = 400;
    const cleanUps: (() => Promise<void>)[] = [];
    afterEach(async () => {
      for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
    });

    async function newWriter(directory: string): Promise<SnapshotWriter> {
      const writer = await receiveSnapshot(directory);
      cleanUps.push(() => writer.abort());
      return writer;
    }

    /** Returns an open store, the chunks of its snapshot, and a writer into `target` that has received nothing. */
    async function setUp() {
      const root = await makeDirectory();
      const source = await openWithGroup(join(root, "source"));
      cleanUps.push(() => source.close());
      const random = new Random(5);
      const operations = Array.from({ length: ENTRIES }, (_, i) => ({
        kind: "put" as const,
        key: Buffer.from(`k${random.below(300)}`),
        value: Buffer.alloc(2_000, `${i}`),
      }));
      await applyInSplits(source, operations, ENTRIES, random);
      const chunks = await snapshotOf(source);
      expect(chunks.length).to.be.above(5);
      const target = join(root, "target");
      return { source, chunks, target, writer: await newWriter(target) };
    }

    async function expectRefused(
      writer: SnapshotWriter,
      chunk: Buffer | undefined,
      words: RegExp,
    ): Promise<void> {
      const error = await failure(writer.add(chunk ?? NOTHING));
      expect(error).to.be.instanceOf(SnapshotDamagedError).with.property("code", "SNAPSHOT_DAMAGED");
      expect(error.message).to.match(words);
    }

    it("the writer rejects a chunk that has a flipped bit or is truncated", async () => {
      const { chunks, writer } = await setUp();
      const random = new Random(7);
      for (const chunk of chunks.slice(0, -1)) {
        const expectFlipRefused = (byte: number): Promise<void> => {
          const damaged = withFlippedBit(chunk, 8 * byte + random.below(8));
          return expectRefused(writer, damaged, /^the snapshot is damaged: expected/);
        };
        for (let byte = 0; byte < CHUNK_HEADER_BYTES; byte += 2) await expectFlipRefused(byte);
        for (let i = 0; i < 10; i += 1) await expectFlipRefused(random.below(chunk.length));
        await expectRefused(writer, chunk.subarray(0, -1), /expected a chunk of \d+ bytes, found \d+/);
        await writer.add(chunk);
      }
    });

    it("the writer rejects a repeated or early chunk, and still accepts the right one", async () => {
      const { chunks, writer } = await setUp();
      await expectRefused(writer, chunks[1], /expected chunk 0, found chunk 1/);
      for (const [number, chunk] of chunks.entries()) {
        if (number > 0)
          await expectRefused(writer, chunks[number - 1], new RegExp(`expected chunk ${number}, found`));
        if (number + 2 < chunks.length)
          await expectRefused(writer, chunks[number + 2], /expected chunk \d+, found/);
        await writer.add(chunk);
        expect(writer.next).to.equal(number + 1);
      }
      expect(writer.complete).to.equal(true);
    });

    it("the final checksum reveals a chunk that came from another stream", async () => {
      const { source, chunks, writer } = await setUp();
      const batch = source.beginBatch();
      batch.beginEntry(ENTRIES + 1, 1);
      batch.delete(Buffer.from("k1"));
      await source.applyMutationsRaft(batch);
      const [headOfLaterSnapshot = NOTHING] = await chunksOf(await source.openSnapshot());

      await writer.add(headOfLaterSnapshot);
      for (const chunk of chunks.slice(1, -1)) await writer.add(chunk);
      await expectRefused(
        writer,
        chunks.at(-1),
        /expected \d+ records, SHA-256 [0-9a-f]{64}, found \d+ records, SHA-256/,
      );
      expect(writer.complete).to.equal(false);
    });

    it("the writer rejects an invalid or misplaced head, and unknown, truncated or unordered records", async () => {
      const { chunks, target, writer } = await setUp();
      await expectRefused(
        writer,
        encodeChunk("records", 0, NOTHING),
        /expected the head first, and nowhere else/,
      );
      // The head is parsed only when the next chunk shows that it is complete.
      await writer.add(encodeChunk("head", 0, Buffer.from("nothing")));
      await expectRefused(writer, encodeChunk("records", 1, NOTHING), /expected the head of a checkpoint/);
      await writer.abort();

      const second = await newWriter(target);
      await second.add(chunks[0] ?? NOTHING);
      await second.add(encodeChunk("records", 1, NOTHING));
      await expectRefused(
        second,
        encodeChunk("head", 2, NOTHING),
        /expected the head first, and nowhere else/,
      );

      const record = (key: string): Buffer => encodeRecord(Buffer.from(key), NOTHING);
      const ofUnknownKind = encodeChunk("records", 2, record("B"));
      const truncated = encodeChunk("records", 2, record("La").subarray(0, -1));
      const unordered = encodeChunk("records", 2, Buffer.concat([record("Lb"), record("La")]));
      await expectRefused(second, ofUnknownKind, /expected a record's key, found 0x42/);
      await expectRefused(second, truncated, /expected a record inside/);
      await expectRefused(second, unordered, /expected a key after 0x4c62, found 0x4c61/);
    });

    it("the reader can repeat any chunk that has not been released", async () => {
      const { source, chunks, writer } = await setUp();
      const reader = await source.openSnapshot();
      for (let number = 0; number < chunks.length; number += 1) {
        await reader.chunk(Math.min(number + 2, chunks.length - 1));
        const chunk = await reader.chunk(number);
        expect(chunk?.equals(chunks[number] ?? NOTHING)).to.equal(true);
        await writer.add(chunk ?? NOTHING);
        reader.release(writer.next);
      }
      expect(await reader.chunk(chunks.length)).to.equal(null);
      expect(writer.complete).to.equal(true);
      await reader.close();
    });

    it("the reader fails if its store is closed", async () => {
      const { source } = await setUp();
      const reader = await source.openSnapshot();
      await reader.chunk(0);
      await source.close();
      const error = await reader.chunk(1).catch((reason: unknown) => reason);
      expect(error).to.be.instanceOf(Error);
      await reader.close();
    });
  });
});
