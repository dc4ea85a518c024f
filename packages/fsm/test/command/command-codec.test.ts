// The command codec writes a command, its envelope and its log time into a log entry, and reads them back.
import { NO_SESSION, decode, encodeInto, encodedSize } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { expect } from "chai";

function roundTrip(command: Command, { envelope = NO_SESSION, stampMs = 0 } = {}) {
  const body = new Uint8Array(encodedSize(command, envelope));
  encodeInto(command, envelope, stampMs, body, 0);
  return decode(body);
}

describe("the command codec", () => {
  it("keeps apart commands that differ only in a flag, or in null and 0", () => {
    const commands: Command[] = [
      { kind: "alarm", raise: true, member: 1n, type: 2 },
      { kind: "alarm", raise: false, member: 1n, type: 2 },
      { kind: "historyLimit", keepMs: null },
      { kind: "historyLimit", keepMs: 0 },
      { kind: "historyLimit", keepMs: 5_000 },
    ];
    for (const command of commands) expect(roundTrip(command).command).to.deep.equal(command);
  });

  it("F17: keeps the end of a run in an undo that also has single changes", () => {
    const changes = [
      { key: Uint8Array.of(1), revision: 2 },
      { key: Uint8Array.of(2), revision: 2, last: 4 },
    ];
    const { command } = roundTrip({ kind: "undo", changes, isPartial: false });
    expect(command.kind === "undo" && command.changes.map(({ last }) => last)).to.deep.equal([undefined, 4]);
  });

  it("carries a client as its number or as its label", () => {
    for (const client of [4, "10.0.0.1 shop"]) {
      const envelope = { ...NO_SESSION, client };
      expect(roundTrip({ kind: "clock" }, { envelope }).envelope).to.deep.equal(envelope);
    }
  });

  it("caps a log time at the largest that fits into 48 bits", () => {
    expect(roundTrip({ kind: "clock" }, { stampMs: 2 ** 48 }).stampMs).to.equal(2 ** 48 - 1);
  });
});
