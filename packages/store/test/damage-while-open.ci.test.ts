import { readFile, readdir, rm, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { makeDirectory, removeDirectories } from "./support/directory.js";
import { withFlippedBit } from "./support/flipped-bit.js";
import { applyTo, durableNow, openWithGroup } from "./support/log.js";
import { locationOf } from "./support/raw-records.js";

const flip = (bit: number) => async (path: string) =>
  writeFile(path, withFlippedBit(await readFile(path), bit), { flag: "r+" });

const DAMAGES = [
  ["a flipped letter in CURRENT", /^CURRENT$/, flip(0)],
  ["a flipped digit in CURRENT", /^CURRENT$/, flip(8 * 10)],
  ["a lost CURRENT", /^CURRENT$/, rm],
  ["a lost manifest", /^MANIFEST/, rm],
  ["a truncated sorted table", /\.table$/, truncate],
] as const;

describe("A store whose files are damaged while it is open (S14)", () => {
  afterEach(removeDirectories);

  for (const [what, pattern, damage] of DAMAGES)
    it(`reports ${what} as damage, so that its node heals and does not exit`, async () => {
      const directory = await makeDirectory();
      const codes: string[] = [];
      const note = ({ code }: { code: string }): void => void codes.push(code);
      const store = await openWithGroup(directory, { onDamage: note, onFailure: note });
      const puts: { kind: "put"; key: Buffer; value: Buffer; lease: number }[] = [];
      const flushOne = async (): Promise<void> => {
        puts.push({ kind: "put", key: Buffer.from(`k${puts.length}`), value: Buffer.alloc(10), lease: 0 });
        await applyTo(store, puts, puts.length);
        await store.checkpoint(durableNow);
      };
      await flushOne();
      const location = await locationOf(directory);
      const names = await readdir(location, { recursive: true });
      await damage(join(location, names.find((name) => pattern.test(name)) ?? "none"));
      await until(
        "the upkeep meets the damage",
        async () => codes.length > 0 || flushOne().then(() => false),
        { everyMs: 1 },
      );
      expect(codes).to.deep.equal(["STORE_CORRUPT"]);
      await store.close();
    });
});
