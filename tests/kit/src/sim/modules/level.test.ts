import { rmSync } from "node:fs";
import { expect } from "chai";
import { Level as RealLevel } from "level";
import { temporaryDirectory } from "../../directory.js";
import { Random } from "../../random.js";
import { seed } from "../../seed.js";
import { outcomeOf, runAlone } from "../alone.js";
import { Level } from "./level.js";

const ROUNDS = 100;
/** These bytes sort differently as signed numbers and as UTF-8. */
const KEY_BYTES = [0x00, 0x41, 0x7f, 0x80, 0xff];

/** Runs random operations of the kinds that the store uses, and returns all results. */
async function script(Database: typeof RealLevel, location: string): Promise<unknown[]> {
  const random = new Random(seed());
  const key = (): Buffer =>
    Buffer.from(Array.from({ length: random.between(1, 2) }, () => random.pick(KEY_BYTES)));
  const open = async (create: boolean): Promise<RealLevel<Buffer, Buffer>> => {
    const encodings = { keyEncoding: "buffer", valueEncoding: "buffer" };
    const options = { ...encodings, createIfMissing: create, errorIfExists: create };
    const opened = new Database<Buffer, Buffer>(location, options);
    await opened.open();
    return opened;
  };
  const seen: unknown[] = [];
  let level = await open(true);
  for (let round = 0; round < ROUNDS; round += 1) {
    // The iterator is read after the batch, and must not see it.
    const range = { gte: key(), lt: key(), reverse: random.chance(0.5) };
    const iterator = level.iterator({ ...range, highWaterMarkBytes: random.pick([0, 10, 1_000]) } as never);
    const batch = level.batch();
    for (let left = random.below(6); left > 0; left -= 1) {
      const value = Buffer.alloc(random.below(8), round);
      if (random.chance(0.3)) batch.del(key());
      else batch.put(key(), value);
      value.fill("the batch must have copied the value");
    }
    seen.push(level.getSync(key()));
    await batch.write({ sync: random.chance(0.05) } as never);
    for (let isOver = false; !isOver;) {
      const entries = await iterator.nextv(random.between(1, 5));
      seen.push(entries);
      isOver = entries.length === 0;
    }
    await iterator.close();
    seen.push(await level.getMany([key(), key(), key()]));
    if (round % 40 > 0) continue;
    await level.close();
    seen.push(
      level.status,
      await outcomeOf(() => level.getSync(key())),
      await outcomeOf(() => level.batch()),
    );
    level = await open(false);
  }
  await level.close();
  return seen;
}

describe("The simulated LevelDB", () => {
  it("answers random operations as the real one does", async () => {
    const root = temporaryDirectory();
    const expected = await script(RealLevel, root).finally(() => rmSync(root, { recursive: true }));
    expect(await runAlone(seed(), () => script(Level as never, "/level"))).to.deep.equal(expected);
  });
});
