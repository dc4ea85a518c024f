import { writeFileSync } from "node:fs";
import { temporaryDirectory } from "@raftkv/kit";
import { StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import { readDamageNote, removeDamageNote, saveDamageNote } from "../../../dist/group/healing/damage-note.js";

describe("readDamageNote (S12)", () => {
  it("spares the store that replaced the damaged one before a crash, unless the note is unreadable", () => {
    const directory = temporaryDirectory();
    const damaged = () => [3, 4, null].filter((generation) => readDamageNote(directory, generation) !== null);
    saveDamageNote(directory, 3, new StoreCorruptError("000007.ldb", "a checksum", "another"));
    expect(damaged()).to.deep.equal([3, null]);
    writeFileSync(`${directory}/damaged.json`, "{");
    expect(damaged()).to.deep.equal([3, 4, null]);
    removeDamageNote(directory);
    expect(damaged()).to.deep.equal([]);
  });
});
