import { expect } from "chai";
import { incoming } from "../../dist/group/incoming.js";
import { ENTRY_BYTES, entriesOf } from "./encoded-entries.js";
import { standIn } from "../support/stand-in.js";

// `incoming` converts a peer's message for the Raft core, or returns null to drop it. A witness has no data.

// Receives entries from index 5 on, with `entryBytesMax` of disk space. The entry that reaches this limit is still
// taken. Returns the bytes charged to the disk, and the index from which entries were staged for writing.
function append(entries: Buffer, entryBytesMax: number) {
  const seen = { spent: 0, stagedFrom: 0 };
  const group = {
    space: { entryBytesMax, spend: (bytes: number) => (seen.spent += bytes) },
    bodies: { receive: (index: number) => (seen.stagedFrom = index) },
  };
  const message = incoming(standIn({ kind: "appendRequest", prevLogIndex: 4, entries }), standIn(group));
  return { ...seen, isDropped: message === null };
}

describe("incoming", () => {
  it("drops a snapshot that is meant for the other kind of member (R24)", () => {
    for (const hasData of [true, false])
      for (const withData of [true, false]) {
        const message = { kind: "installSnapshot", withData };
        expect(incoming(standIn(message), standIn({ hasData }))).to.equal(
          hasData === withData ? message : null,
        );
      }
  });

  it("stages and charges only the entries that have room", () => {
    expect(append(entriesOf("command", "command"), 1)).to.deep.equal({
      spent: ENTRY_BYTES,
      stagedFrom: 5,
      isDropped: false,
    });
  });

  it("drops commands on a full disk, but takes a no-op (W12)", () => {
    expect(append(entriesOf("command"), 0)).to.include({ spent: 0, isDropped: true });
    expect(append(entriesOf("noop"), 0).isDropped).to.equal(false);
  });
});
