// `formatOf` returns the lowest log format that can express a command. A member that is too old stops at such an entry.
import type { KeyChange, Permission } from "@raftkv/protocol";
import { expect } from "chai";
import { formatOf } from "../../dist/command/command-kinds.js";
import {
  CALENDAR_FORMAT,
  LEASE_BASE_FORMAT,
  LOG_FORMAT_BASE,
  PERMISSIONS_FORMAT,
  REVERT_FORMAT,
  STAMPS_FORMAT,
  STREAMS_FORMAT,
} from "../../dist/command/log-format.js";
import { range } from "../auth/support.js";
import { bytes, delRange, put, txn } from "../support/machine.js";
import { append } from "../support/streams.js";

describe("formatOf", () => {
  it("needs the format of streams for a transaction with a new operation in either branch", () => {
    const [oldOp, newOp] = [put("a", "1"), append("s", ["record"])];
    expect(formatOf(txn([], [oldOp], [oldOp]))).to.equal(LOG_FORMAT_BASE);
    expect(formatOf(txn([], [oldOp, newOp], []))).to.equal(STREAMS_FORMAT);
    expect(formatOf(txn([], [], [oldOp, newOp]))).to.equal(STREAMS_FORMAT);
  });

  it("needs the format of streams for a large delete", () => {
    expect(formatOf(delRange("a", "z"))).to.equal(LOG_FORMAT_BASE);
    expect(formatOf({ ...delRange("a", "z"), isLarge: true })).to.equal(STREAMS_FORMAT);
  });

  it("needs for a change of settings only the format of what it sets", () => {
    const formats = [{}, { streamsMax: 1 }, { historyKeepMs: 1 }, { leaseBase: 1 }].map((settings) =>
      formatOf({ kind: "settingsChange", settings }),
    );
    expect(formats).to.deep.equal([LOG_FORMAT_BASE, STREAMS_FORMAT, CALENDAR_FORMAT, LEASE_BASE_FORMAT]);
  });

  it("needs the format of permissions only to grant the access append", () => {
    const formatToAllow = (access: Permission["access"]) => {
      const permission = { access, range: range("a", "z") };
      return formatOf({ kind: "authChange", change: { kind: "roleAllow", name: "r", permission } });
    };
    expect(formatToAllow("write")).to.equal(STREAMS_FORMAT);
    expect(formatToAllow("append")).to.equal(PERMISSIONS_FORMAT);
  });

  it("needs the format of reverts for an undo with any run of changes", () => {
    const formatToUndo = (...changes: KeyChange[]) => formatOf({ kind: "undo", changes, isPartial: false });
    const single = { key: bytes("a"), revision: 2 };
    expect(formatToUndo(single)).to.equal(STAMPS_FORMAT);
    expect(formatToUndo(single, { key: bytes("b"), revision: 2, last: 3 })).to.equal(REVERT_FORMAT);
  });
});
