import { writeFileSync } from "node:fs";
import { temporaryDirectory } from "@raftkv/kit";
import { StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import { readDamageNote, removeDamageNote, saveDamageNote } from "../../../dist/group/healing/damage-note.js";

describe("readDamageNote (S12)", () => {
  it("applies a note only to the store generation that it names, unless either is unreadable", () => {
    const directory = temporaryDirectory();
    // Returns the generations that count as damaged. 4 is the replacement of store 3, and null is an unreadable
    // checkpoint.
    const damaged = () => [3, 4, null].filter((generation) => readDamageNote(directory, generation) !== null);
    saveDamageNote(directory, 3, new StoreCorruptError("000007.ldb", "a checksum", "another"));
    expect(damaged()).to.deep.equal([3, null]);
    writeFileSync(`${directory}/damaged.json`, "{");
    expect(damaged()).to.deep.equal([3, 4, null]);
    removeDamageNote(directory);
    expect(damaged()).to.deep.equal([]);
  });
});
