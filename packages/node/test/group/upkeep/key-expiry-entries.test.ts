import { expect } from "chai";
import { nextTurn } from "@raftkv/protocol/timers";
import { KeyExpiry } from "../../../dist/group/upkeep/key-expiry.js";
import { standIn } from "../../support/stand-in.js";

// `KeyExpiry` deletes expired keys through log entries of limited size.

/** Returns how many keys the first entry deletes, if keys of these sizes have expired. */
async function deletedFirst(sizes: number[]): Promise<number> {
  const keys = sizes.map((size) => ({ dueMs: 1, key: new Uint8Array(size) }));
  const expiry = new KeyExpiry(standIn({ takeEarliestMs: () => 1, between: () => ({ keys }) }));
  // The first call starts a search in the background, and the second returns the resulting command.
  expiry.next(1, 1);
  await nextTurn();
  const command = expiry.next(1, 1);
  return command?.kind === "expire" ? command.keys.length : 0;
}

describe("KeyExpiry's entries (F9)", () => {
  it("hold at most 200 keys and 64 KiB", async () => {
    expect(await deletedFirst(Array.from({ length: 201 }, () => 1))).to.equal(200);
    expect(await deletedFirst([65_535, 1, 1])).to.equal(2);
  });

  it("hold a larger key alone", async () => {
    expect(await deletedFirst([70_000, 1])).to.equal(1);
  });
});
