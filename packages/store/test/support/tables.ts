import type { Records } from "../../dist/disk/database.js";
import type { Random } from "./random.js";
import { expectEqual } from "./equal.js";

/** This key sorts after every key that these tests use. */
export const END = Buffer.from([0xff, 0xff, 0xff]);
export const ALL = { gte: Buffer.alloc(0), lt: END, reverse: false, highWaterMarkBytes: 1 << 20 } as const;

/** Records by their keys in hex. */
export type TablesModel = Map<string, Buffer>;

/** Returns a key that may contain very low or very high bytes, and may be a prefix of another key. */
export function randomKey(random: Random): Buffer {
  const head = Array.from({ length: random.below(3) }, () => random.pick([0, 1, 0x61, 0xfe]));
  return Buffer.concat([Buffer.from(head), Buffer.from(random.chance(0.9) ? `${random.below(150)}` : "")]);
}

/** Mostly small; now and then longer than a block, or empty. */
export function randomValue(random: Random): Buffer {
  const length = random.pick([0, 3, 20, 20, 130, random.chance(0.1) ? 9_000 : 40]);
  return Buffer.alloc(length, random.below(256));
}

/** Writes one random batch to both `records` and `model`. */
export async function writeRandom(
  records: Records,
  model: TablesModel,
  random: Random,
  sync: boolean,
): Promise<void> {
  const batch = records.batch();
  for (let i = random.below(30); i >= 0; i--) {
    const key = randomKey(random);
    if (random.chance(0.3)) {
      batch.del(key);
      model.delete(key.toString("hex"));
    } else {
      const value = randomValue(random);
      batch.put(key, value);
      model.set(key.toString("hex"), value);
    }
  }
  await batch.write({ sync });
}

/** Lists the records in the order of keys, which is also that of their hex digits. */
export function sorted(model: TablesModel): [string, Buffer][] {
  return [...model].sort(([a], [b]) => (a < b ? -1 : 1));
}

export async function readAll(
  records: Records,
  random: Random,
  range = ALL as RangeOptions,
): Promise<[string, Buffer][]> {
  const iterator = records.iterator(range);
  const found: [string, Buffer][] = [];
  try {
    for (;;) {
      const some = await iterator.nextv(1 + random.below(40));
      if (some.length === 0) return found;
      for (const [key, value] of some) found.push([key.toString("hex"), value]);
    }
  } finally {
    await iterator.close();
  }
}

export interface RangeOptions {
  readonly gte: Buffer;
  readonly lt: Buffer;
  readonly reverse: boolean;
  readonly highWaterMarkBytes: number;
}

export function isSame(a: [string, Buffer][], b: [string, Buffer][]): boolean {
  return (
    a.length === b.length &&
    a.every(([key, value], i) => b[i]?.[0] === key && value.equals(b[i]?.[1] ?? Buffer.alloc(0)))
  );
}

/** Lists have up to 65,000 records, so the general comparison runs only to show a difference. */
function expectListed(found: [string, Buffer][], expected: [string, Buffer][]): void {
  if (!isSame(found, expected)) expectEqual(found, expected);
}

/** Asserts that a full scan, random ranges and random lookups all match the model. */
export async function expectSame(records: Records, model: TablesModel, random: Random): Promise<void> {
  const all = sorted(model);
  expectListed(await readAll(records, random), all);
  for (let i = 0; i < 4; i++) {
    const [gte, lt] = [randomKey(random), random.chance(0.2) ? END : randomKey(random)];
    const reverse = random.chance(0.5);
    const range = { gte, lt, reverse, highWaterMarkBytes: random.pick([1, 500, 1 << 20]) };
    const [from, to] = [gte.toString("hex"), lt.toString("hex")];
    const expected = all.filter(([hex]) => hex >= from && hex < to);
    expectListed(await readAll(records, random, range), reverse ? expected.reverse() : expected);
  }
  const keys = Array.from({ length: 40 }, () => randomKey(random));
  const expected = keys.map((key) => model.get(key.toString("hex")));
  expectEqual(
    keys.map((key) => records.getSync(key)),
    expected,
  );
  expectEqual(await records.getMany(keys), expected);
}
