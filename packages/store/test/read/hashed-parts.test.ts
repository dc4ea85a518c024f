import { expect } from "chai";
import { EVERY_KEY } from "@raftkv/store";
import type { HashedPart, KeysPart } from "@raftkv/store";
import { byTier } from "@raftkv/kit";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { applyInSplits, applyTo, modelOf, openWithGroup, randomLog } from "../support/log.js";
import type { Operation } from "../support/model.js";
import { Random, withSeeds } from "../support/random.js";

const ALL = { start: Buffer.alloc(0), end: null };
const atOnce = (): Promise<void> => Promise.resolve();

type Limits = Omit<KeysPart, "start">;
type Part = HashedPart & { readonly start: Uint8Array };

/** Applies the log to a new store, with random batching and cache sizes, and hashes its keys part by part. */
async function hashedParts(log: readonly Operation[], limits: Limits, random: Random): Promise<Part[]> {
  const cacheBytes = random.pick([0, 1_000_000]);
  const store = await openWithGroup(await makeDirectory(), { cacheBytes, headerBytesMax: cacheBytes });
  await applyInSplits(store, log, log.length, random);
  const parts: Part[] = [];
  for (let start: Uint8Array | null = ALL.start; start !== null; start = parts.at(-1)?.next ?? null) {
    parts.push({ start, ...(await store.hashSlowly(store.revision, { start, ...limits }, atOnce)) });
  }
  await store.close();
  return parts;
}

/** Returns the first key of each part, in hex. A part ends with the key that reaches one of the limits. */
function expectedStarts(log: readonly Operation[], { bytesMax, keysMax }: Limits): string[] {
  const starts = [""];
  let [keys, bytes] = [0, 0];
  for (const { key, value } of modelOf(log).range({ range: ALL })) {
    if (keys >= keysMax || bytes >= bytesMax) {
      starts.push(Buffer.from(key).toString("hex"));
      [keys, bytes] = [0, 0];
    }
    keys += 1;
    bytes += key.length + value.length;
  }
  return starts;
}

describe("Store.hashSlowly, with which replicas compare their keys part by part", () => {
  afterEach(removeDirectories);

  it("hashes every key, but a value only if its revision modulo values.of is values.turn", async () => {
    const hashes = async (key: string, value: string): Promise<string[]> => {
      const store = await openWithGroup(await makeDirectory());
      await applyTo(store, [{ kind: "put", key: Buffer.from(key), value: Buffer.from(value), lease: 0 }], 1);
      const parts = [0, 1, 2].map((turn) => ({ ...EVERY_KEY, values: { turn, of: 3 } }));
      const found = await Promise.all(parts.map((part) => store.hashSlowly(1, part, atOnce)));
      await store.close();
      return found.map(({ hash }) => hash);
    };
    const right = await hashes("key", "right");
    const differs = (others: string[]): boolean[] => others.map((hash, turn) => hash !== right[turn]);
    expect(differs(await hashes("key", "wrong"))).to.deep.equal([false, true, false]);
    expect(differs(await hashes("other", "right"))).to.deep.equal([true, true, true]);
  });

  it("gives consecutive parts, which differ between two stores only where a value differs", async () => {
    await withSeeds(byTier(1, 6), async (random) => {
      const log = randomLog(random, 300);
      const ending = (value: string): Operation[] => [
        ...log,
        { kind: "put", key: Buffer.from("key-3"), value: Buffer.from(value) },
      ];
      const limits = { keysMax: 1 + random.below(5), bytesMax: random.pick([1, 100, Infinity]) };
      const parts = await hashedParts(ending("1"), limits, random);
      const starts = parts.map(({ start }) => Buffer.from(start).toString("hex"));
      expect(starts).to.deep.equal(expectedStarts(ending("1"), limits));
      expect(await hashedParts(ending("1"), limits, random)).to.deep.equal(parts);

      const others = await hashedParts(ending("2"), limits, random);
      const differing = parts.filter(({ hash }, i) => hash !== others[i]?.hash);
      expect(differing).to.have.length(1);
      const [{ next, start } = { next: null, start: Buffer.alloc(0) }] = differing;
      expect(Buffer.compare(start, Buffer.from("key-3"))).to.be.at.most(0);
      if (next !== null) expect(Buffer.compare(next, Buffer.from("key-3"))).to.equal(1);
    });
  });

  // Otherwise a replica that lacks that key, or all later keys, would never have them compared.
  it("includes the first key of the next part in a part's hash", async () => {
    const hashes = new Set<string | undefined>();
    for (const keys of ["ab", "abd", "abdc"]) {
      const log = keys.split("").map((key): Operation => ({
        kind: "put",
        key: Buffer.from(key),
        value: Buffer.from("1"),
      }));
      const [first] = await hashedParts(log, { keysMax: 2, bytesMax: Infinity }, new Random(1));
      hashes.add(first?.hash);
    }
    expect(hashes.size).to.equal(3);
  });

  it("gives the hash of the whole contents if one part covers all keys", async () => {
    const log = randomLog(new Random(31), 300);
    const store = await openWithGroup(await makeDirectory());
    await applyTo(store, log, log.length);
    const { hash, next } = await store.hashSlowly(store.revision, EVERY_KEY, atOnce);
    expect([hash, next]).to.deep.equal([modelOf(log).hash(store.revision), null]);
    await store.close();
  });
});
