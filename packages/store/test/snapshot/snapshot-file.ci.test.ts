// A snapshot file is a head that says where and when it was saved ("about"), followed by the chunks of a stream.

import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import {
  EtcdTrailer,
  SnapshotFileError,
  SnapshotFileParser,
  encodeAbout,
  inspectSnapshot,
} from "@raftkv/store";
import type { Store } from "@raftkv/store";
import { CHUNK_HEADER_BYTES } from "../../dist/snapshot/snapshot-chunk.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { withFlippedBit } from "../support/flipped-bit.js";
import { applyInSplits, openWithGroup, randomLog } from "../support/log.js";
import type { Random } from "../support/random.js";
import { withSeeds } from "../support/random.js";

const ABOUT = { clusterId: "c1", node: "n1", version: "0.1.0", savedAt: "2026-01-02T03:04:05.678Z" };
const DIGEST_BYTES = 32;
/** These offsets hit each field of a chunk's header, and three bytes of its length. */
const HEADER_OFFSETS = [0, 4, 8, 9, 10, 12, 13, 16];

interface Saved {
  readonly path: string;
  readonly bytes: Buffer;
  /** Each chunk's bytes [start, end) in the file. */
  readonly chunks: readonly { readonly start: number; readonly end: number }[];
}

async function save(store: Store, path: string): Promise<Saved> {
  const reader = await store.openSnapshot();
  const about = encodeAbout(ABOUT);
  const parts = [about];
  const chunks: { start: number; end: number }[] = [];
  for (let chunk = await reader.chunk(0); chunk !== null; chunk = await reader.chunk(chunks.length)) {
    const start = chunks.at(-1)?.end ?? about.length;
    chunks.push({ start, end: start + chunk.length });
    parts.push(chunk);
    reader.release(chunks.length);
  }
  await reader.close();
  writeFileSync(path, Buffer.concat(parts));
  return { path, bytes: readFileSync(path), chunks };
}

async function saveSixtyLargeKeys(random: Random): Promise<Saved> {
  const root = await makeDirectory();
  const store = await openWithGroup(join(root, "source"));
  const batch = store.beginBatch();
  for (let index = 1; index <= 60; index += 1) {
    batch.beginEntry(index, 1);
    batch.put(Buffer.from(`key ${index}`), Buffer.alloc(1 + random.below(20_000), index));
  }
  await store.applyMutationsRaft(batch);
  const saved = await save(store, join(root, "file"));
  await store.close();
  return saved;
}

/** Feeds `bytes` to the parser in pieces of random size, and returns the error that it throws. */
function damageOf(bytes: Buffer, random: Random): SnapshotFileError {
  const parser = new SnapshotFileParser("the file");
  try {
    for (let at = 0; at < bytes.length;) {
      const length = 1 + random.below(300_000);
      parser.push(bytes.subarray(at, at + length));
      at += length;
    }
    parser.end();
  } catch (error) {
    if (error instanceof SnapshotFileError) return error;
    throw error;
  }
  throw new Error("the damage was not noticed");
}

/** Expects the error to name the chunk that holds byte `at`, or no chunk if that byte is in the head. */
function expectLocated(error: SnapshotFileError, at: number, { bytes, chunks }: Saved, what: string): void {
  // Bytes beyond the last chunk count as the start of one more.
  const starts = [...chunks.map(({ start }) => start), bytes.length];
  const chunk = starts.findLastIndex((start) => start <= at);
  const message = `${what}: ${error.message}`;
  if (chunk < 0) {
    expect(error.chunk, message).to.equal(null);
  } else {
    expect(error.chunk, message).to.equal(chunk);
    expect(error.offset, message).to.equal(starts[chunk]);
  }
  expect(error.message).to.contain(`the file is damaged at byte ${error.offset}`);
  expect(error.expected).to.not.equal(error.found);
}

describe("A snapshot file (S10)", () => {
  afterEach(removeDirectories);

  it("may end with the padding and digest that etcdctl requires, but only if they are intact", async () => {
    await withSeeds(1, async (random) => {
      const root = await makeDirectory();
      const store = await openWithGroup(join(root, "source"));
      await applyInSplits(store, randomLog(random, 20), 20, random);
      const { path, bytes } = await save(store, join(root, "file"));
      await store.close();
      const trailer = new EtcdTrailer();
      trailer.add(bytes);
      const padded = Buffer.concat([bytes, trailer.bytes()]);
      const digested = padded.subarray(0, -DIGEST_BYTES);
      expect(padded.length % 512).to.equal(DIGEST_BYTES);
      expect(padded.subarray(-DIGEST_BYTES)).to.deep.equal(createHash("sha256").update(digested).digest());
      writeFileSync(path, padded);
      expect((await inspectSnapshot(path)).index).to.equal(20);

      const tooShort = padded.subarray(0, -1);
      const wrongDigest = Buffer.concat([digested, Buffer.alloc(DIGEST_BYTES)]);
      const tooLong = Buffer.concat([padded, Buffer.alloc(1)]);
      for (const bad of [tooShort, wrongDigest, tooLong])
        expect(damageOf(bad, random).found).to.equal("bytes after the last chunk");
    });
  });

  it("gives the store's hashes in inspectSnapshot, after random puts, deletes and compactions", async () => {
    await withSeeds(5, async (random) => {
      const root = await makeDirectory();
      const store = await openWithGroup(join(root, "source"), {
        inlineValueBytesMax: random.pick([0, 4, 64]),
      });
      await applyInSplits(store, randomLog(random, 500), 50 + random.below(400), random);
      const { path, bytes } = await save(store, join(root, "file"));
      const hashes = await store.hashState();
      const found = await inspectSnapshot(path);
      const { keys } = await store.sizes();
      await store.close();
      expect(found).to.include({
        ...ABOUT,
        bytes: bytes.length,
        index: hashes.appliedIndex,
        revision: hashes.revision,
        hash: hashes.contents,
        stateHash: hashes.hash,
        keys,
      });
    });
  });

  it("is rejected, with the location, for a bit flip, a truncation, or a lost, repeated or moved chunk", async () => {
    await withSeeds(2, async (random) => {
      const saved = await saveSixtyLargeKeys(random);
      const { path, bytes, chunks } = saved;
      expect(chunks.length).to.be.at.least(5);
      const starts = chunks.map(({ start }) => start);
      const [firstStart = 0, ...laterStarts] = starts;
      const randomOffsets = (count: number): number[] =>
        Array.from({ length: count }, () => random.below(bytes.length));
      const expectDamage = (damaged: Buffer, at: number, what: string): void =>
        expectLocated(damageOf(damaged, random), at, saved, what);

      const headAndFirstHeader = Array.from({ length: firstStart + CHUNK_HEADER_BYTES }, (_, at) => at);
      const laterHeaders = laterStarts.flatMap((start) => HEADER_OFFSETS.map((offset) => start + offset));
      for (const at of [...headAndFirstHeader, ...laterHeaders, ...randomOffsets(100), bytes.length - 1])
        expectDamage(withFlippedBit(bytes, 8 * at + random.below(8)), at, `bit of byte ${at}`);

      for (const length of [0, 1, 30, ...starts, ...randomOffsets(30)])
        expectDamage(bytes.subarray(0, length), length, `cut to ${length}`);

      for (const [number, { start, end }] of chunks.entries()) {
        const before = bytes.subarray(0, start);
        const chunk = bytes.subarray(start, end);
        const after = bytes.subarray(end);
        expectDamage(Buffer.concat([before, after]), start, `without chunk ${number}`);
        expectDamage(Buffer.concat([before, chunk, chunk, after]), end, `chunk ${number} twice`);
        if (after.length > 0)
          expectDamage(Buffer.concat([before, after, chunk]), start, `chunk ${number} last`);
      }
      expect((await inspectSnapshot(path)).keys, "undamaged").to.equal(60);
    });
  });
});
