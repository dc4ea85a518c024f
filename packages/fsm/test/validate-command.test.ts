import { expect } from "chai";
import { CommandTooLargeError, InvalidCommandError, validateCommand } from "@raftkv/fsm";
import { singleKey } from "@raftkv/base";
import type { Command, CommandLimits, Op } from "@raftkv/fsm";
import { bytes, del, delRange, get, put, txn } from "./support/machine.js";

const LIMITS: CommandLimits = {
  keyBytesMax: 4,
  valueBytesMax: 6,
  operationsMax: 4,
  nestingMax: 2,
  leasesMax: 2,
  routesMax: 2,
  ttlMsMin: 10,
  ttlMsMax: 100,
};
const validate = (command: Command): void => validateCommand(command, LIMITS);
const route = (start: string, end: string | null) => ({
  routeId: 0,
  start: bytes(start),
  end: end === null ? null : bytes(end),
  groupId: 1,
});
const compareValue = (operand: string) =>
  ({ range: singleKey(bytes("k")), target: "value", relation: "=", operand: bytes(operand) }) as const;

describe("validateCommand", () => {
  it("accepts commands that are exactly at a limit", () => {
    const commands: Command[] = [
      put("keyy", "valuee"),
      put("", ""),
      del("keyy"),
      delRange("keyy", "kezz\x00"),
      delRange("keyy\x00", null),
      delRange("z", "a"),
      txn([compareValue("valuee")], [put("keyy", "valuee"), txn([], [get("keyy")], [del("x")])]),
      { kind: "leaseGrant", ttlMs: 10 },
      { kind: "sessionOpen", ttlMs: 100 },
      { kind: "leaseKeepAlive", leases: [1, 2] },
      { kind: "leaseRevoke", lease: 0 },
      { kind: "catalogChange", expectedVersion: 0, routes: [route("", "m"), route("m", null)] },
      { kind: "settingsChange", settings: { leasesMax: 1 } },
      { kind: "sessionKeepAlive" },
      { kind: "sessionClose" },
      { kind: "compact", revision: 0 },
      { kind: "clock" },
    ];
    for (const command of commands) expect(() => validate(command), command.kind).not.to.throw();
  });

  it("throws TOO_LARGE just above a limit, naming the limit and the size found", () => {
    const routes = [route("", "b"), route("b", "c"), route("c", null)];
    const refused: [Command, keyof CommandLimits, number][] = [
      [put("keyyy", ""), "keyBytesMax", 5],
      [put("k", "valueee"), "valueBytesMax", 7],
      [del("keyyy"), "keyBytesMax", 5],
      [delRange("keyyyy", null), "keyBytesMax", 6],
      [delRange("k", "keyyyy"), "keyBytesMax", 6],
      [txn([compareValue("valueee")], []), "valueBytesMax", 7],
      [txn([{ ...compareValue(""), range: singleKey(bytes("keyyy")) }], []), "keyBytesMax", 5],
      [txn([], [put("keyyy", "")]), "keyBytesMax", 5],
      [txn([], [], [put("k", "valueee")]), "valueBytesMax", 7],
      [txn([], [txn([], [get("keyyy")])]), "keyBytesMax", 5],
      [txn([], [get("a"), get("b"), get("c")], [get("d"), get("e")]), "operationsMax", 5],
      [txn([], [get("a"), txn([], [get("b"), get("c")], [get("d")])]), "operationsMax", 5],
      [
        txn(
          [1, 2, 3, 4, 5].map(() => compareValue("")),
          [],
        ),
        "operationsMax",
        5,
      ],
      [txn([], [txn([], [txn([], [])])]), "nestingMax", 3],
      [{ kind: "leaseKeepAlive", leases: [1, 2, 3] }, "leasesMax", 3],
      [{ kind: "catalogChange", expectedVersion: 1, routes }, "routesMax", 3],
    ];
    for (const [command, limit, found] of refused) {
      expect(() => validate(command))
        .to.throw(CommandTooLargeError, limit)
        .that.includes({ code: "TOO_LARGE", limit, found, max: LIMITS[limit] });
    }
  });

  it("throws INVALID_ARGUMENT for an invalid TTL, setting or list of routes", () => {
    const refused: [Command, RegExp][] = [
      [{ kind: "leaseGrant", ttlMs: 9 }, /the TTL must be from 10 ms .* to 100 ms .*, got 9 ms/],
      [{ kind: "leaseGrant", ttlMs: 101 }, /101 ms/],
      [{ kind: "sessionOpen", ttlMs: Number.NaN }, /NaN ms/],
      [{ kind: "sessionOpen", ttlMs: 10.5 }, /10\.5 ms/],
      [{ kind: "settingsChange", settings: { leasesMax: 0 } }, /leasesMax must be a positive integer, got 0/],
      [{ kind: "settingsChange", settings: { leasesMax: 1.5 } }, /leasesMax .* got 1\.5/],
      [{ kind: "catalogChange", expectedVersion: 1, routes: [] }, /the last route must be unbounded/],
      [{ kind: "catalogChange", expectedVersion: 1, routes: [route("a", null)] }, /leave a gap/],
    ];
    for (const [command, message] of refused) {
      expect(() => validate(command))
        .to.throw(InvalidCommandError, message)
        .with.property("code", "INVALID_ARGUMENT");
    }
  });

  it("rejects, as etcd does, a key that is put twice, or put and deleted, in one branch", () => {
    const duplicate: Op[][] = [
      [put("k", "1"), put("k", "2")],
      [put("k", "1"), del("k")],
      [del("k"), put("k", "1")],
      [delRange("a", "z"), put("k", "1")],
      [put("k", "1"), delRange("a", null)],
      [put("k", "1"), txn([], [put("k", "2")])],
      [txn([], [], [put("k", "1")]), put("k", "2")],
      [txn([], [put("k", "1")]), txn([], [put("k", "2")])],
      [txn([], [delRange("k", null)]), put("k", "2")],
      [txn([], [put("k", "1")]), txn([], [], [del("k")])],
    ];
    for (const ops of duplicate) {
      expect(() => validate(txn([], ops))).to.throw(
        InvalidCommandError,
        /the key "k" is put (twice|and deleted)/,
      );
      expect(() => validate(txn([], [], ops))).to.throw(InvalidCommandError);
    }
    const fine: Op[][] = [
      [txn([], [put("k", "1")], [put("k", "2")])],
      [txn([], [put("k", "1")], [del("k")])],
      [put("k", "1"), delRange("a", "k")],
      [put("k", "1"), delRange("z", "a")],
      [del("k"), delRange("a", "z")],
      [put("k", "1"), get("k"), put("k\x00", "1")],
    ];
    for (const ops of fine) expect(() => validate(txn([], ops))).not.to.throw();
    expect(() => validate(txn([], [put("k", "1")], [put("k", "2")]))).not.to.throw();
  });

  it("lets a nested transaction delete its own puts in its other branch, but nobody else's", () => {
    const nested = txn([], [put("a", "1"), put("b", "1")], [delRange("a", "d")]);
    const validateWith = (op: Op) => () =>
      validateCommand(txn([], [nested, op]), { ...LIMITS, operationsMax: 1_024 });
    expect(validateWith(put("d", "1"))).not.to.throw();
    expect(validateWith(put("c", "1"))).to.throw(InvalidCommandError, /"c" is put and deleted/);
  });

  it("demands that the keys of an undo ascend strictly", () => {
    const validateUndo = (keys: string[]) => () => {
      const changes = keys.map((key) => ({ key: bytes(key), revision: 2 }));
      validate({ kind: "undo", changes, isPartial: false });
    };
    expect(validateUndo(["a", "b", "c"])).not.to.throw();
    expect(validateUndo(["a", "c", "b"])).to.throw(InvalidCommandError, /must ascend/);
    expect(validateUndo(["a", "a"])).to.throw(InvalidCommandError, /must ascend/);
  });

  it("F4: accepts in a compare only the numbers that a replica can decode", () => {
    const validateOperand = (operand: number) => () =>
      validate(txn([{ range: singleKey(bytes("k")), target: "mod", relation: "=", operand }], []));
    for (const operand of [0, Number.MAX_SAFE_INTEGER]) expect(validateOperand(operand)).not.to.throw();
    for (const operand of [-1, 0.5, 2 ** 53]) expect(validateOperand(operand)).to.throw(InvalidCommandError);
  });
});
