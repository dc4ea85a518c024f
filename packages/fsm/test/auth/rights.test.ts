// `Rights` holds one user's permissions. Each of its checks returns a denial, or null if the request is allowed.
import type { Permission, Refused } from "@raftkv/fsm";
import { expect } from "chai";
import { Rights } from "../../dist/auth/rights.js";
import { bytes, delRange, putWith } from "../support/machine.js";
import { append } from "../support/streams.js";
import { range } from "./support.js";

const ACCESSES: readonly Permission["access"][] = ["read", "write", "readwrite", "append"];

/** Returns the kinds of access to the keys from "a" up to "m" with which a user passes the check. */
function sufficientFor(check: (rights: Rights) => Refused | null) {
  return ACCESSES.filter((access) => check(new Rights([{ access, range: range("a", "m") }], false)) === null);
}

describe("Rights (A3)", () => {
  const [READERS, WRITERS] = [
    ["read", "readwrite"],
    ["write", "readwrite"],
  ];

  it("lets readers read a range or a stream that their permission covers wholly", () => {
    expect(sufficientFor((rights) => rights.toRead(range("a", "m")))).to.deep.equal(READERS);
    expect(sufficientFor((rights) => rights.toReadStream(bytes("b")))).to.deep.equal(READERS);
    expect(sufficientFor((rights) => rights.toRead(range("a", "n")))).to.deep.equal([]);
    expect(sufficientFor((rights) => rights.toReadStream(bytes("z")))).to.deep.equal([]);
  });

  it("lets writers put and delete within their range", () => {
    expect(sufficientFor((rights) => rights.toDo(putWith("b", "1", {})))).to.deep.equal(WRITERS);
    expect(sufficientFor((rights) => rights.toDo(delRange("a", "m")))).to.deep.equal(WRITERS);
    expect(sufficientFor((rights) => rights.toDo(delRange("a", "n")))).to.deep.equal([]);
  });

  it("shows the previous values only to a writer who may also read", () => {
    for (const op of [putWith("b", "1", {}), delRange("a", "m")]) {
      const accesses = sufficientFor((rights) => rights.toDo({ ...op, wantPrevious: true }));
      expect(accesses, op.kind).to.deep.equal(["readwrite"]);
    }
  });

  it("lets appenders add to a stream, but only writers change it", () => {
    expect(sufficientFor((rights) => rights.toDo(append("b", ["r"])))).to.deep.equal([...WRITERS, "append"]);
    expect(sufficientFor((rights) => rights.toWriteStream(bytes("b")))).to.deep.equal(WRITERS);
  });
});
