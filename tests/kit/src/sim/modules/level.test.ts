import { rmSync } from "node:fs";
import { expect } from "chai";
import { Level as RealLevel } from "level";
import { temporaryDirectory } from "../../directory.js";
import { Random } from "@raftkv/node/internal/random";
import { seed } from "../../seed.js";
import { outcomeOf, runAlone } from "../alone.js";
import { Level } from "./level.js";

const ROUNDS = 100;
const ROUNDS_PER_REOPENING = 40;
/** These bytes sort differently as signed numbers and as UTF-8. */
const KEY_BYTES = [0x00, 0x41, 0x7f, 0x80, 0xff];

type Database = RealLevel<Buffer, Buffer>;

function randomKey(random: Random): Buffer {
  return Buffer.from(Array.from({ length: random.between(1, 2) }, () => random.pick(KEY_BYTES)));
}

async function open(
  Kind: typeof RealLevel,
  location: string,
  { create }: { create: boolean },
): Promise<Database> {
  const encodings = { keyEncoding: "buffer", valueEncoding: "buffer" };
  const options = { ...encodings, createIfMissing: create, errorIfExists: create };
  const level = new Kind<Buffer, Buffer>(location, options);
  await level.open();
  return level;
}

/** Writes one random batch, and returns the results of the reads around it. */
async function playRound(level: Database, random: Random, round: number): Promise<unknown[]> {
  const key = (): Buffer => randomKey(random);
  const results: unknown[] = [];
  // The iterator is read after the batch, and must not see it.
  const range = { gte: key(), lt: key(), reverse: random.chance(0.5) };
  const iterator = level.iterator({ ...range, highWaterMarkBytes: random.pick([0, 10, 1_000]) } as never);

  const batch = level.batch();
  for (let left = random.below(6); left > 0; left -= 1) {
    const value = Buffer.alloc(random.below(8), round);
    if (random.chance(0.3)) batch.del(key());
    else batch.put(key(), value);
    // The batch must have copied the value.
    value.fill("overwritten");
  }
  results.push(level.getSync(key()));
  await batch.write({ sync: random.chance(0.05) } as never);

  for (;;) {
    const entries = await iterator.nextv(random.between(1, 5));
    results.push(entries);
    if (entries.length === 0) break;
  }
  await iterator.close();
  results.push(await level.getMany([key(), key(), key()]));
  return results;
}

/** Runs random operations of the kinds that the store uses, and returns all results and error codes. */
async function script(Kind: typeof RealLevel, location: string): Promise<unknown[]> {
  const random = new Random(seed());
  const results: unknown[] = [];
  let level = await open(Kind, location, { create: true });
  for (let round = 0; round < ROUNDS; round += 1) {
    results.push(...(await playRound(level, random, round)));
    if (round % ROUNDS_PER_REOPENING === 0) {
      await level.close();
      results.push(level.status);
      results.push(await outcomeOf(() => level.getSync(randomKey(random))));
      results.push(await outcomeOf(() => level.batch()));
      level = await open(Kind, location, { create: false });
    }
  }
  await level.close();
  return results;
}

describe("The simulated LevelDB", () => {
  it("answers random operations as the real one does", async () => {
    const root = temporaryDirectory();
    const real = await script(RealLevel, root).finally(() => rmSync(root, { recursive: true }));
    // `seed()` is the same throughout a run, and `runAlone` runs its function on one simulated machine.
    const simulated = await runAlone(seed(), () => script(Level as never, "/level"));
    expect(simulated).to.deep.equal(real);
  });
});
