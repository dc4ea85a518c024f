import { existsSync } from "node:fs";
import { readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { byTier, codeOf, until } from "@raftkv/kit";
import { installSnapshot, levelTableBlocks } from "@raftkv/store";
import type { Store } from "@raftkv/store";
import { expect } from "chai";
import { encodeCopyChunk } from "../../dist/copy/copy-chunk.js";
import type { CopyReader } from "../../dist/copy/copy-reader.js";
import { CopyWriter } from "../../dist/copy/copy-writer.js";
import { verifyIfMarked } from "../../dist/copy/verify-copy.js";
import { levelChecksum } from "../../dist/leveldb/level-manifest.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { expectContents } from "../support/expect-contents.js";
import { whenCollected } from "../support/expect-records.js";
import { withFlippedBit } from "../support/flipped-bit.js";
import {
  applyInSplits,
  applyTo,
  durableNow,
  modelOf,
  openWithGroup,
  randomLog,
  stamped,
} from "../support/log.js";
import { Random, withSeeds } from "../support/random.js";
import { locationOf } from "../support/raw-records.js";

const noRest = (): Promise<void> => Promise.resolve();

async function chunksOf(reader: CopyReader, between = noRest): Promise<Buffer[]> {
  const chunks: Buffer[] = [];
  for (let chunk = await reader.chunk(0); chunk !== null; chunk = await reader.chunk(chunks.length)) {
    reader.release(chunks.push(chunk));
    await between();
  }
  await reader.close();
  return chunks;
}

/** Returns a new directory in which the copy is installed. */
async function installed(chunks: readonly Buffer[]): Promise<string> {
  const directory = await makeDirectory();
  const writer = await CopyWriter.create(directory);
  try {
    for (const chunk of chunks) await writer.add(chunk);
    await writer.finish();
  } catch (error) {
    await writer.abort();
    expect(await readdir(directory)).to.deep.equal([]);
    throw error;
  }
  await installSnapshot(directory);
  return directory;
}

describe("A copy of the store's files (S22)", () => {
  afterEach(removeDirectories);

  async function filled(): Promise<{ source: Store; location: string }> {
    const directory = await makeDirectory();
    const source = await openWithGroup(directory);
    const puts = Array.from({ length: 50 }, (_, at) => ({
      kind: "put" as const,
      key: Buffer.from(`k${at}`),
      value: Buffer.alloc(100, at),
      lease: 0,
    }));
    await applyTo(source, puts, puts.length);
    await source.checkpoint(durableNow);
    return { source, location: await locationOf(directory) };
  }

  it("opens at its checkpoint, although the sender writes, merges and collects all the while", () =>
    withSeeds(byTier(2, 60), async (random) => {
      const operations = stamped(randomLog(random, 600), random.below(600));
      const model = modelOf(operations);
      // Tiny buffers make flushes of changes that are beyond the checkpoint, and merges that delete pinned files.
      const source = await openWithGroup(await makeDirectory(), { memtableBytesMax: 4_096 });
      for (let to = 25; to <= 300; to += 25) {
        await applyInSplits(source, operations, to, random);
        if (random.chance(0.7)) await source.checkpoint(durableNow);
      }
      const reader = await source.openCopy(async () => {
        // A store that begins to have stamps waits for this checkpoint.
        if (source.isStamped) await applyInSplits(source, operations, 340, random);
      });
      const chunks = await chunksOf(reader, async () => {
        await applyInSplits(source, operations, Math.min(600, source.applied.index + 20), random);
        await source.checkpoint(durableNow);
      });
      await source.close();

      const copy = await openWithGroup(await installed(chunks));
      expect([reader.position.index, copy.applied.index]).to.deep.equal([300, 300]);
      await expectContents(copy, model, random);
      await applyInSplits(copy, operations, 600, random);
      await copy.checkpoint(durableNow);
      await whenCollected(copy);
      await expectContents(copy, model, random);
      await copy.verify();
      await copy.close();
    }));

  it("keeps its tables through a merge, and frees them when it is closed", async () => {
    const directory = await makeDirectory();
    const source = await openWithGroup(directory);
    // The marks of a lease sort before all history, so every table overlaps the others, and LevelDB merges them.
    const value = Buffer.alloc(100);
    const puts = Array.from({ length: 30 }, (_, at) => ({
      kind: "put" as const,
      key: Buffer.of(at),
      value,
      lease: 1,
    }));
    const flushUpTo = async (last: number): Promise<void> => {
      for (let index = source.applied.index + 1; index <= last; index += 1) {
        await applyTo(source, puts, index);
        await source.checkpoint(durableNow);
      }
    };
    await flushUpTo(3);
    const location = await locationOf(directory);
    const pinned = (await readdir(location)).filter((name) => name.endsWith(".ldb"));
    const reader = await source.openCopy(durableNow);
    await flushUpTo(15);
    const chunks = await chunksOf(reader);
    await flushUpTo(30);
    await until("a pinned table is gone", () => pinned.some((name) => !existsSync(join(location, name))));
    await source.close();
    const copy = await openWithGroup(await installed(chunks));
    await expectContents(copy, modelOf(puts), new Random(1));
    await copy.close();
  });

  it("keeps the marker of 0.9.0 until a verification has come to a verdict", async () => {
    const { location, source } = await filled();
    await source.close();
    const marker = join(location, "unverified");
    await writeFile(marker, "");
    const verify = (onOpening: () => void) =>
      verifyIfMarked(join(location, ".."), { onOpening }, { mayHeal: false });
    await verify(() => expect.fail("interrupted")).catch(() => undefined);
    expect(existsSync(marker)).to.equal(true);
    await verify(() => undefined);
    expect(existsSync(marker)).to.equal(false);
  });

  it("keeps that marker on a damaged store that may heal, because a kill may come before its damage note", async () => {
    const { location, source } = await filled();
    await source.close();
    const path = join(location, (await readdir(location)).find((name) => name.endsWith(".ldb")) ?? "");
    const bytes = await readFile(path);
    // No record is read from a filter, so only the check of the blocks finds this damage.
    const filterEnd = levelTableBlocks(bytes, path).find(({ kind }) => kind === "filter")?.to ?? 0;
    await writeFile(path, withFlippedBit(bytes, 8 * (filterEnd - 1)));
    await writeFile(join(location, "unverified"), "");
    const verdicts = [];
    for (const mayHeal of [true, true, false, false])
      verdicts.push(await verifyIfMarked(join(location, ".."), {}, { mayHeal }).catch(({ code }) => code));
    expect(verdicts).to.deep.equal(["STORE_CORRUPT", "STORE_CORRUPT", "STORE_CORRUPT", undefined]);
  });

  it("is refused if a bit flips on the way, in any file or header, or a chunk is left out", async () => {
    const { source } = await filled();
    const chunks = await chunksOf(await source.openCopy(durableNow));
    await source.close();
    const directory = await makeDirectory();
    const writer = await CopyWriter.create(directory);
    for (const [number, chunk] of chunks.entries()) {
      const bytes = [...Array(30).keys(), chunk.length >> 1, chunk.length - 1];
      const wrong = bytes.map((at) => withFlippedBit(chunk, 8 * at));
      for (const other of [...wrong, ...chunks.slice(number + 1)])
        expect(await codeOf(writer.add(other))).to.equal("SNAPSHOT_DAMAGED");
      await writer.add(chunk);
    }
    await writer.abort();
    expect(await readdir(directory)).to.deep.equal([]);
  });

  it("can name no file outside the new store, and not the one whose path LevelDB follows", async () => {
    const writer = await CopyWriter.create(await makeDirectory());
    for (const name of [
      "../checkpoint",
      "/tmp/1.ldb",
      "tables/../../1.ldb",
      "1.ldb\n",
      "CURRENT",
      "unverified",
      "",
    ]) {
      const chunk = await encodeCopyChunk({ number: 0, name, endsFile: true }, 0, noRest);
      expect(await codeOf(writer.add(chunk)), name).to.equal("SNAPSHOT_DAMAGED");
    }
    await writer.abort();
  });

  for (const place of ["data", "filter", "metaindex", "index", "footer", "table's block", "table's footer"]) {
    it(`is refused, and leaves no file, after a bit has flipped at the sender: ${place}`, async () => {
      const { location, source } = await filled();
      const names = await readdir(location, { recursive: true });
      const isSorted = place.startsWith("table");
      const path = join(location, names.find((name) => name.endsWith(isSorted ? ".table" : ".ldb")) ?? "");
      const bytes = await readFile(path);
      const blocks = isSorted ? [] : levelTableBlocks(bytes, path);
      const at = place.endsWith("footer")
        ? bytes.length - 1
        : (blocks.find(({ kind }) => kind === place)?.to ?? 50) - 1;
      await writeFile(path, withFlippedBit(bytes, 8 * at), { flag: "r+" });
      const chunks = await chunksOf(await source.openCopy(durableNow));
      expect(await codeOf(installed(chunks))).to.equal("STORE_CORRUPT");
      await source.close();
    });
  }

  it("is refused if a damaged block has a fresh checksum, as after a compaction", async () => {
    const { location, source } = await filled();
    const path = join(location, (await readdir(location)).find((name) => name.endsWith(".ldb")) ?? "");
    const intact = await readFile(path);
    const checksumAt = (levelTableBlocks(intact, path)[0]?.to ?? 0) - 4;
    const bytes = withFlippedBit(intact, 8 * intact.indexOf(Buffer.alloc(100, 20)));
    bytes.writeUInt32LE(levelChecksum(bytes.subarray(0, checksumAt)), checksumAt);
    await writeFile(path, bytes, { flag: "r+" });
    const chunks = await chunksOf(await source.openCopy(durableNow));
    expect(await installed(chunks).catch(String)).to.match(/revision.* with its checksum/);
    await source.close();
  });

  for (const form of ["files", "records"])
    it(`finds a truncated table of LevelDB without a SIGBUS, when it is sent as ${form}`, async () => {
      const { location, source } = await filled();
      await writeFile(
        join(location, (await readdir(location)).find((name) => name.endsWith(".ldb")) ?? ""),
        "",
      );
      const reader = await (form === "files" ? source.openCopy(durableNow) : source.openSnapshot());
      expect(await codeOf(reader.chunk(form === "files" ? 0 : 1))).to.equal("STORE_CORRUPT");
      await reader.close();
      expect(source.damage?.file).to.match(/\.ldb$/);
      await source.close();
    });

  it("fails without stopping its store, if a file is missing or LevelDB's manifest is damaged", async () => {
    const { location, source } = await filled();
    const names = await readdir(location);
    const pathOf = (pattern: RegExp): string =>
      join(location, names.find((name) => pattern.test(name)) ?? "");
    await rm(pathOf(/\.ldb$/));
    const reader = await source.openCopy(durableNow);
    expect(await codeOf(reader.chunk(0))).to.equal("ENOENT");
    await reader.close();
    await writeFile(pathOf(/^MANIFEST/), withFlippedBit(await readFile(pathOf(/^MANIFEST/)), 800), {
      flag: "r+",
    });
    expect(await source.openCopy(durableNow).catch(String)).to.include("the manifest");
    await source.verify();
    await source.close();
  });
});
