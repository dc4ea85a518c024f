import { ERRORS, RaftKvError, errorCodeOfWire, wireOfErrorCode } from "@raftkv/protocol";
import type { ErrorCode } from "@raftkv/protocol";
import { expect } from "chai";
import { readFileSync } from "node:fs";

const codes = Object.keys(ERRORS) as ErrorCode[];
const page = (name: string): string =>
  readFileSync(new URL(`../../../docs/${name}.md`, import.meta.url), "utf8");

describe("error codes", () => {
  it("each code that is sent has a unique wire number, which maps back to the code", () => {
    const wires = codes.map((code) => wireOfErrorCode(code)).filter((wire) => wire !== null);
    expect(new Set(wires).size).to.equal(wires.length);
    for (const code of codes) {
      const wire = wireOfErrorCode(code);
      if (wire !== null) expect(errorCodeOfWire(wire)).to.equal(code);
    }
    expect(errorCodeOfWire(0)).to.equal(null);
  });

  it("only OUTCOME_UNKNOWN and LOCK_LOST leave the outcome open, and they are not retryable (C1)", () => {
    expect(codes.filter((code) => !ERRORS[code].outcomeKnown)).to.deep.equal([
      "OUTCOME_UNKNOWN",
      "LOCK_LOST",
    ]);
    expect(ERRORS.LOCK_LOST).to.include({ retryable: false, exitCode: 5 });
    expect(ERRORS.OUTCOME_UNKNOWN).to.include({ retryable: false, exitCode: 4 });
  });

  it("the exit code is 3 for a retryable error, 4 for an unknown outcome, and otherwise 2 or 5", () => {
    for (const code of codes) {
      const { retryable, exitCode } = ERRORS[code];
      if (code === "OUTCOME_UNKNOWN") expect(exitCode, code).to.equal(4);
      else if (retryable) expect(exitCode, code).to.equal(3);
      else expect([2, 5], code).to.include(exitCode);
    }
  });

  it("have the numbers that docs/internals/protocol.md lists", () => {
    const list = /^1 NOT_LEADER,[^.]*/m.exec(page("internals/protocol"))?.[0] ?? "";
    const sent = codes.filter((code) => ERRORS[code].wire !== null);
    expect(list.split(/,\s/)).to.have.members(sent.map((code) => `${ERRORS[code].wire} ${code}`));
  });

  it("have the exit codes that docs/reference/errors.md lists", () => {
    const table = /^## Errors of requests$[^]*?^## /m.exec(page("reference/errors"))?.[0] ?? "";
    const listed = [...table.matchAll(/^\| `(.+?)` \| (\d+) \|/gm)].flatMap(([, names = "", exitCode]) =>
      names.split("`, `").map((name) => `${name} ${exitCode}`),
    );
    expect(listed).to.have.members(codes.map((code) => `${code} ${ERRORS[code].exitCode}`));
  });

  it("a RaftKvError has every detail as a field, which is null if it does not apply", () => {
    const bare = new RaftKvError("NOT_LEADER", "m");
    expect(bare).to.include({
      name: "RaftKvError",
      code: "NOT_LEADER",
      message: "m",
      retryable: true,
      exitCode: 3,
    });
    expect(bare).to.include({ leader: null, retryAfterMs: null, limit: null, outcomeKnown: true });
    expect(bare).to.include({ floor: null, revision: null, lease: null, version: null });
    expect(new RaftKvError("COMPACTED", "m", { floor: 7 })).to.include({ floor: 7, retryable: false });
    expect(bare.endpoints).to.deep.equal([]);
    expect(new RaftKvError("NOT_LEADER", "m", { retryable: false }).retryable).to.equal(false);
  });
});
