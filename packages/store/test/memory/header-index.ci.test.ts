// `HeaderIndex` caches the header of each key's latest version. Each of its partitions is a `HeaderCache`, which is a
// ring buffer with a hash table. A key may be evicted, but `lostRevision` must then be at least the key's revision.
// The fields `sub`, `rank`, `roots` and `bases` matter here only as bytes that must survive and vary a header's size.

import { expect } from "chai";
import { byTier } from "@raftkv/kit";
import { HeaderCache } from "../../dist/memory/header-cache.js";
import { Entry } from "../../dist/memory/header-entry.js";
import { HeaderIndex } from "../../dist/memory/header-index.js";
import { ROOT_NUMBERS_MAX, encodeHeader, headerBytesMax } from "../../dist/record/record.js";
import { ValueSlabs } from "../../dist/memory/value-slabs.js";
import type { Version } from "../../dist/record/version.js";
import type { Random } from "../support/random.js";
import { withSeeds } from "../support/random.js";
import { expectEqual } from "../support/equal.js";

/** A version without its value. */
type Header = Omit<Version, "source" | "stampFrom" | "valueStart" | "valueEnd">;

const NO_BYTES = Buffer.alloc(0);

function randomHeader(random: Random, key: string): Header {
  const deleted = random.chance(0.2);
  const numbers = (count: number): number[] => Array.from({ length: count }, () => random.below(2 ** 31));
  return {
    key,
    modRevision: 1 + random.below(2 ** 31),
    sub: random.below(100),
    createRevision: deleted ? 0 : random.below(2 ** 31),
    version: deleted ? 0 : 1 + random.below(1_000),
    lease: deleted ? 0 : random.below(3),
    previous: random.below(2 ** 31),
    rank: random.below(20),
    roots: numbers(2 * random.below(6)),
    bases: numbers(2 * random.below(3)),
  };
}

function versionOf(header: Header): Version {
  // A spread with further fields takes many times as long, and this is called 600,000 times.
  const { key, modRevision, sub, createRevision, version, lease, previous, rank, roots, bases } = header;
  const valueStart = version === 0 ? 0 : -1;
  return {
    key,
    modRevision,
    sub,
    createRevision,
    version,
    lease,
    previous,
    rank,
    roots,
    bases,
    source: NO_BYTES,
    stampFrom: -1,
    valueStart,
    valueEnd: 0,
  };
}

const KEY_BYTES_MAX = 64 * 1024;
const SCRATCH = Buffer.alloc(KEY_BYTES_MAX + headerBytesMax(ROOT_NUMBERS_MAX));
const NO_VALUES = new ValueSlabs(0);

function find(index: HeaderIndex, key: string): boolean {
  const bytes = Buffer.from(key, "latin1");
  return index.find(bytes, 0, bytes.length);
}

/** Builds the index entry for a version whose value is not in memory. */
function entryOf(version: Version): Entry {
  const entry = new Entry();
  entry.source = SCRATCH;
  entry.headerFrom = SCRATCH.write(version.key, "latin1");
  entry.headerTo = encodeHeader(version, SCRATCH, entry.headerFrom);
  entry.modRevision = version.modRevision;
  entry.isEmpty = version.valueStart === version.valueEnd;
  return entry;
}

/** Stores the header in the index, without a cached value. `set` stores the key of the last `find`. */
function insert(index: HeaderIndex, header: Header): void {
  find(index, header.key);
  index.set(entryOf(versionOf(header)), header.modRevision);
}

function lookUp(index: HeaderIndex, key: string): Version | null {
  return find(index, key) ? index.version(key, NO_VALUES) : null;
}

/** Returns a typical header for key number `i`, which has 16 bytes. */
function usualHeader(i: number): Header {
  return {
    key: `key-${i}`.padEnd(16),
    modRevision: 1_000_000 + i,
    sub: 0,
    createRevision: 1_000 + i,
    version: 3,
    lease: 0,
    previous: 500_000 + i,
    rank: 1,
    roots: [],
    bases: [],
  };
}

function headerOf(version: Version): Header {
  const { source, stampFrom: _stampFrom, valueStart, valueEnd, omittedBytes: _omitted, ...header } = version;
  const isValueOnDisk = valueStart === -1 && source.length > 0;
  const isDeletion = header.version === 0 && valueStart === valueEnd;
  if (!isValueOnDisk && !isDeletion) expect.fail("a header has no value in memory");
  return header;
}

/** A key of this length is too long for the index. */
const TOO_LONG = 1_100;

function drawKey(random: Random, suffix: number): string {
  const character = String.fromCharCode(random.below(256));
  const length = random.chance(0.02) ? TOO_LONG : random.below(30);
  return `${character.repeat(length)}${suffix}`;
}

/** One partition of 16 KiB, for the tests that choose each key's hash. */
class Partition {
  readonly cache = new HeaderCache(16 * 1024, "a test");

  has(key: string, hash: number): boolean {
    return this.cache.find(Buffer.from(key, "latin1"), 0, key.length, hash);
  }

  insert(key: string, { hash, ...fields }: { hash: number; modRevision: number; version?: number }): void {
    this.has(key, hash);
    this.cache.set(entryOf(versionOf({ ...usualHeader(0), ...fields, key })), hash, fields.modRevision);
  }
}

describe("HeaderIndex and HeaderCache", () => {
  it("S3: a lookup gives the key's last stored header or nothing, however often the ring wraps", async () => {
    await withSeeds(byTier(1, 6), (random) => {
      const index = new HeaderIndex(random.pick([0, 200, 1_000, 4_000, 17_000, 60_000, 1_000_000]), "a test");
      const keys = Array.from({ length: 1 + random.below(400) }, (_, i) => drawKey(random, i));
      const newestOf = new Map<string, Header>();
      for (let i = 0; i < 2_000; i++) {
        const key = random.pick(keys);
        if (random.chance(0.5)) {
          const header = randomHeader(random, key);
          insert(index, header);
          newestOf.set(key, header);
        }
        const asked = random.chance(0.5) ? key : random.pick(keys);
        const found = lookUp(index, asked);
        if (found !== null) expectEqual(headerOf(found), newestOf.get(asked));
      }
    });
  });

  it("S3: lostRevision covers every key that was evicted, overwritten or too long", async () => {
    await withSeeds(byTier(1, 6), (random) => {
      const index = new HeaderIndex(random.pick([0, 1_000, 4_000, 17_000, 60_000]), "a test");
      const newestOf = new Map<string, number>();
      const tooLongChance = random.chance(0.5) ? 0.02 : 0;
      let missed = 0;
      for (let i = 1; i <= 3_000; i++) {
        const key = random.chance(tooLongChance) ? "k".repeat(TOO_LONG) : random.below(300).toString(36);
        insert(index, { ...usualHeader(0), key, modRevision: i });
        newestOf.set(key, i);
        const asked = random.chance(0.5) ? key : random.pick([...newestOf.keys()]);
        if (find(index, asked)) continue;
        missed += 1;
        expect(newestOf.get(asked)).to.be.at.most(index.lostRevision);
      }
      const isTooSmallForAllKeys = index.bytes < 10_000;
      if (isTooSmallForAllKeys) expect(missed).to.be.at.least(100);
    });
  });

  it("S3: a full hash bucket evicts its oldest key and raises lostRevision", () => {
    const partition = new Partition();
    const hash = 7;
    // The keys "1", "2" and so on go into one bucket, until "1" is evicted.
    let count = 0;
    do {
      count += 1;
      expect(partition.has(`${count}`, hash)).to.equal(false);
      partition.insert(`${count}`, { hash, modRevision: count });
    } while (partition.has("1", hash));
    expect(count).to.be.above(8);
    expect(partition.cache.lostRevision).to.equal(1);
    for (let i = 2; i <= count; i++) expect(partition.has(`${i}`, hash), `${i}`).to.equal(true);
  });

  it("S3: overwriting the ring's first entry raises lostRevision, for any key length", () => {
    for (let length = 3; length <= 160; length++) {
      // The hashes fill the buckets evenly, because an eviction would raise lostRevision before the ring does.
      const partition = new Partition();
      const keyOf = (i: number): string => `${i}`.padStart(length, "k");
      let count = 0;
      do {
        count += 1;
        partition.insert(keyOf(count), { hash: count * 1024, modRevision: 2 ** 20 + count });
      } while (partition.has(keyOf(1), 1024));
      expect(partition.cache.lostRevision, `keys of ${length} bytes`).to.be.above(2 ** 20);
    }
  });

  // An entry begins with the length of its key. A later key that repeats this number therefore looks like the
  // overwritten entry, at any word offset.
  for (const key of ["", "\x01", "\x02\x00"]) {
    it(`S3: an overwritten key of ${key.length} bytes is not found in later keys that mimic it`, () => {
      const partition = new Partition();
      const nth = (n: number) => ({ hash: n * 1024, modRevision: n });
      // The first entry moves the second to where the ring's next lap has the middle of a key.
      partition.insert("first".padEnd(100), nth(1));
      partition.insert(key, nth(2));
      expect(partition.has(key, nth(2).hash)).to.equal(true);

      const mimic = String.fromCharCode(key.length, 0).repeat(500);
      const keysPerLap = Math.ceil(partition.cache.ring.length / mimic.length);
      for (let i = 0; i < keysPerLap; i++) partition.insert(`${mimic}${i}`, nth(3 + i));
      expect(partition.has(key, nth(2).hash)).to.equal(false);
    });
  }

  it("S15: a partition drops the deletions that the tables have, and keeps those of the next revision", () => {
    const partition = new Partition();
    // The hashes fill the buckets evenly, so no key is evicted.
    const deletions = Array.from({ length: 100 }, (_, i) => ({
      key: `key-${i}`.padEnd(40),
      hash: i * 1024,
      modRevision: i < 50 ? 7 : 8,
      version: 0,
    }));
    for (const deletion of deletions) partition.insert(deletion.key, deletion);
    expect(partition.cache.dropDeletions(7)).to.equal(true);
    expect(deletions.filter(({ key, hash }) => partition.has(key, hash))).to.deep.equal(deletions.slice(50));
  });

  it("an entry stores slab numbers above 2^32", () => {
    const index = new HeaderIndex(2 ** 16, "a test");
    const version = versionOf(usualHeader(1));
    for (const slab of [1, 2 ** 32 - 1, 2 ** 32, 2 ** 40 + 7]) {
      const entry = entryOf(version);
      Object.assign(entry, { slab, valueStart: 65_535, valueBytes: 2 ** 30, slot: 2 ** 32 - 1 });
      find(index, version.key);
      index.set(entry, version.modRevision);
      expect(find(index, version.key)).to.equal(true);
      expect([index.slab, index.slot]).to.deep.equal([slab, 2 ** 32 - 1]);
    }
  });

  it("S3: a key's old header is dropped if its new header does not fit", () => {
    const index = new HeaderIndex(300, "a test");
    const header = { key: "k", modRevision: 1, sub: 0, createRevision: 1, version: 1, lease: 0, previous: 0 };
    insert(index, { ...header, rank: 0, roots: [], bases: [] });
    expect(lookUp(index, "k")?.modRevision).to.equal(1);
    const roots = Array.from({ length: 100 }, () => 2 ** 40);
    insert(index, { ...header, modRevision: 2, version: 2, rank: 0, roots, bases: [] });
    expect(lookUp(index, "k")).to.equal(null);
  });

  it("1 MiB holds nearly all of 12,000 keys of 16 bytes", () => {
    const index = new HeaderIndex(2 ** 20, "a test");
    const headers = Array.from({ length: 12_000 }, (_, i) => usualHeader(i));
    for (const header of headers) insert(index, header);
    const kept = headers.filter(({ key }) => lookUp(index, key) !== null);
    expect(kept.length).to.be.above(11_500);
  });

  it("the index grows as keys are added, and keeps nearly all of them while below its limit", () => {
    const index = new HeaderIndex(2 ** 30, "a test");
    const initialBytes = index.bytes;
    expect(initialBytes).to.be.at.most(2 ** 20);
    for (let i = 0; i < 200_000; i++) insert(index, usualHeader(i));
    expect(index.bytes).to.be.above(1.2 * initialBytes);
    expect(index.bytes / 200_000).to.be.below(150);
    let kept = 0;
    for (let i = 0; i < 200_000; i++) {
      const found = lookUp(index, usualHeader(i).key);
      if (found === null) continue;
      kept += 1;
      if (found.modRevision !== usualHeader(i).modRevision) expect.fail(`key ${i} has another's header`);
    }
    expect(kept).to.be.above(196_000);
  });

  it("S15: no key is lost when an entry is larger than the whole ring of a new index", () => {
    const index = new HeaderIndex(30_000, "a test");
    const roots = Array.from({ length: 300 }, () => 2 ** 40);
    const long = { ...usualHeader(0), key: "k".repeat(1_024), roots };
    const headers = [long, ...Array.from({ length: 50 }, (_, i) => usualHeader(i))];
    for (const header of headers) insert(index, header);
    expect(headers.filter(({ key }) => lookUp(index, key) === null)).to.deep.equal([]);
  });

  it("the index does not grow for keys that are too long to be cached", () => {
    const index = new HeaderIndex(64 * 1024 * 1024, "nowhere");
    const { bytes } = index;
    for (let i = 0; i < 500; i += 1) {
      const header = { ...usualHeader(i), key: `key-${i}`.padEnd(60_000) };
      insert(index, header);
      expect(lookUp(index, header.key)).to.equal(null);
    }
    expect(index.bytes).to.equal(bytes);
  });

  it("the index stays bounded when the same keys are overwritten with headers of varying size", () => {
    const index = new HeaderIndex(2 ** 30, "a test");
    const numbers = Array.from({ length: 20 }, () => 2 ** 30);
    const rootCount = (round: number, i: number): number => 2 * ((round * 7 + i) % 10);
    const lastRound = 19;
    for (let round = 0; round <= lastRound; round++)
      for (let i = 0; i < 20_000; i++)
        insert(index, { ...usualHeader(i), roots: numbers.slice(0, rootCount(round, i)) });
    expect(index.bytes).to.be.below(1.4 * 2 ** 23);
    for (let i = 0; i < 20_000; i += 100)
      expect(lookUp(index, usualHeader(i).key)?.roots).to.have.length(rootCount(lastRound, i));
  });
});
