import { mkdir, readdir, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import { OldGenerations } from "../../dist/disk/old-generations.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";

const NAMES = ["store-1", "store-2", "store-3"];

describe("OldGenerations (S10)", () => {
  afterEach(removeDirectories);

  for (const stuck of [[], ["store-1"], ["store-1", "store-2"]]) {
    it(`removes the directories of replaced stores, and reports the ${stuck.length} that fail`, async () => {
      const root = await makeDirectory();
      const locations = NAMES.map((name) => join(root, name));
      for (const location of locations) {
        await mkdir(location);
        for (const file of ["1.ldb", "2.ldb"]) await writeFile(join(location, file), "data");
      }
      const remove = (path: string): Promise<void> => {
        const name = basename(dirname(path));
        return stuck.includes(name) ? Promise.reject(new Error(name)) : nodeFileSystem.remove(path);
      };
      const reported: string[] = [];
      const old = new OldGenerations({
        locations,
        fileSystem: { ...nodeFileSystem, remove },
        onNotRemoved: ({ message }) => void reported.push(message),
      });
      await until("the others are gone", async () => (await readdir(root)).length === stuck.length);
      await old.stop();
      expect(await readdir(root)).to.have.members(stuck);
      expect(reported).to.deep.equal(stuck);
    });
  }
});
