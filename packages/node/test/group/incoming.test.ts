import { expect } from "chai";
import { groupId } from "raft-ts";
import { incoming } from "../../dist/group/incoming.js";
import { EntryBodies } from "../../dist/group/writes/entry-bodies.js";
import { announcementOf, appendAfter } from "../support/core-values.js";
import { ENTRY_BYTES, entriesOf } from "./encoded-entries.js";

// `incoming` converts a peer's message for the Raft core, or returns null to drop it. A witness has no data.

function groupWith(entryBytesMax: number, hasData = true) {
  const space = {
    admits: true,
    takesSnapshot: true,
    hasSpare: true,
    surplusBytes: 0,
    entryBytesMax,
    spent: 0,
    spend: (bytes: number) => (space.spent += bytes),
  };
  return { bodies: new EntryBodies(groupId(1)), space, hasData };
}

/** Receives entries with `entryBytesMax` of disk space. The entry that reaches this limit is still taken. */
function append(entries: Buffer, entryBytesMax: number) {
  const group = groupWith(entryBytesMax);
  const message = incoming(appendAfter(0, entries), group);
  return {
    spent: group.space.spent,
    taken: message?.kind === "appendRequest" ? message.entries.sizes.length : null,
  };
}

describe("incoming", () => {
  it("drops a snapshot that is meant for the other kind of member (R24)", () => {
    for (const hasData of [true, false])
      for (const withData of [true, false]) {
        const message = announcementOf(1, { withData });
        expect(incoming(message, groupWith(0, hasData))).to.equal(hasData === withData ? message : null);
      }
  });

  it("stages and charges only the entries that have room", () => {
    expect(append(entriesOf("command", "command"), 1)).to.deep.equal({ spent: ENTRY_BYTES, taken: 1 });
  });

  it("drops commands on a full disk, but takes a no-op (W12)", () => {
    expect(append(entriesOf("command"), 0)).to.include({ spent: 0, taken: null });
    expect(append(entriesOf("noop"), 0).taken).to.equal(1);
  });
});
