import { expect } from "chai";
import { NO_SESSION, encodeInto, encodedSize } from "@raftkv/fsm";
import { logIndex } from "raft-ts";
import { UnappliedEntries } from "../../../dist/group/reads/unapplied-entries.js";
import { standIn } from "../../support/stand-in.js";

// `UnappliedEntries` decides which reads need not wait for entries that are committed but not yet applied. The commands
// here name the key "m", and `get` fakes the store's lookup of a key.

const key = Buffer.from("m");

/** Returns which gets of a, m and z must wait for one unapplied entry. A null command is a no-op entry. */
function waitingFor(command: object | null, get = () => null): string {
  const source = Buffer.alloc(command === null ? 0 : encodedSize(standIn(command), NO_SESSION));
  if (command !== null) encodeInto(standIn(command), NO_SESSION, 0, source, 0);
  const frame = {
    kind: command === null ? "noop" : "command",
    index: 1,
    source,
    bodyFrom: 0,
    end: source.length,
  };
  const entries = new UnappliedEntries(
    standIn({ store: () => ({ applied: { index: 0 }, get }), commitIndex: () => 1, cached: () => [frame] }),
  );
  entries.tick();
  const passes = entries.passing(logIndex(1));
  return ["a", "m", "z"]
    .filter((name) => passes?.({ key: Buffer.from(name), revision: 0 }) !== true)
    .join("");
}

describe("UnappliedEntries (R28)", () => {
  it("makes no get wait for a no-op", () => {
    expect(waitingFor(null)).to.equal("");
  });

  it("makes gets wait only for the keys that an increment, an expiry or an open range changes", () => {
    expect(waitingFor({ kind: "increment", key, by: 1, ttlMs: 0 })).to.equal("m");
    expect(waitingFor({ kind: "expire", keys: [key] })).to.equal("m");
    expect(waitingFor({ kind: "delete", range: { start: key, end: null }, wantPrevious: false })).to.equal(
      "mz",
    );
  });

  it("makes a get wait for a revocation if the key's lease cannot be read", () => {
    const revoke = { kind: "leaseRevoke", lease: 1 };
    expect(waitingFor(revoke)).to.equal("");
    expect(
      waitingFor(revoke, () => {
        throw new Error("damaged");
      }),
    ).to.equal("amz");
  });
});
