import { failure } from "@raftkv/kit";
import { expect } from "chai";
import { frameSize } from "raft-ts";
import { OBJECT_BYTES } from "../../../dist/backup/format/folder.js";
import { fillsObject, firstDifference, readEntries } from "../../../dist/backup/ship/log-objects.js";
import { encodedEntries, logInMemory } from "../../support/log-in-memory.js";

// A backup stores the Raft log in "log objects" of about `OBJECT_BYTES`. `readEntries(log, first, last)` reads the
// entries for one object, and `encodedEntries(first, last, body)` builds entries for the test.
describe("the log objects of a backup", () => {
  // The log has two segments, and entry 1 is compacted.
  const log = logInMemory([encodedEntries(1, 4), encodedEntries(5, 8)], { base: 1 });

  it("hold exactly the entries asked for, across reads and segments", async () => {
    for (let first = 2; first <= 8; first += 1)
      for (let last = first; last <= 8; last += 1) {
        const [read, wanted] = [await readEntries(log, first, last), encodedEntries(first, last)];
        expect(read).to.include({ last, bytes: wanted.length });
        expect(Buffer.concat(read?.pieces ?? [])).to.deep.equal(wanted);
      }
  });

  it("end when they are full, but not before their second entry (B2)", async () => {
    for (const bytes of [OBJECT_BYTES / 2, OBJECT_BYTES]) {
      const large = encodedEntries(1, OBJECT_BYTES / bytes, Buffer.alloc(bytes - frameSize(0)));
      const full = logInMemory([large, encodedEntries(OBJECT_BYTES / bytes + 1, 4)], { entriesPerRead: 1 });
      expect((await readEntries(full, 1, 4))?.last).to.equal(2);
    }
  });

  it("are null for compacted entries, while other errors are passed on", async () => {
    expect(await readEntries(log, 1, 3)).to.equal(null);
    expect((await failure(readEntries(log, 9, 9))).message).to.include("no entries");
  });

  it("are compared with the log only within the given bounds (B3)", async () => {
    const object = Buffer.concat([
      encodedEntries(2, 4),
      encodedEntries(5, 5, Buffer.from("other")),
      encodedEntries(6, 7),
    ]);
    for (let first = 2; first <= 8; first += 1)
      for (let last = first; last <= 8; last += 1)
        expect(await firstDifference(log, object, { first, last })).to.equal(
          first <= 5 && last >= 5 ? 5 : null,
        );
  });

  it("count as filled once an unshipped entry lies before the log's tail", () => {
    // The tail that nearly fills an object starts at index 10. `shipped` is the last index in the backup.
    expect([8, 9].map((shipped) => fillsObject({ tailStart: () => 10 } as never, shipped))).to.deep.equal([
      true,
      false,
    ]);
  });
});
