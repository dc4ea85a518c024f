// `evaluate` executes the commands that read at most single keys. Those that touch keys run against a real store here.
import type { Command, UsersChange } from "@raftkv/fsm";
import { standIn } from "@raftkv/kit";
import { PLAIN_PUT, chunkKey } from "@raftkv/protocol";
import { expect } from "chai";
import { evaluate } from "../../dist/apply/evaluate.js";
import { LOG_FORMAT, PERMISSIONS_FORMAT, STAMPS_FORMAT } from "../../dist/command/log-format.js";
import { ALARMS_MAX } from "../../dist/state/alarms.js";
import { HANDLES_FROM, SPARE_LEASES_FROM } from "../../dist/state/lease-numbers.js";
import { MachineState } from "../../dist/state/machine-state.js";
import { SECRET, range } from "../auth/support.js";
import { bytes, del, put, putWith } from "../support/machine.js";
import { openLog, storedValue, textOf, write } from "../support/open-log.js";
import { append } from "../support/streams.js";

const ENTRY_INDEX = 7;

/** Prepares a state without a store, for commands that touch no key. */
function setUp(logFormat = LOG_FORMAT) {
  const state = new MachineState(1, () => null);
  state.changeSettings({ logFormat });
  const run = (command: Command) => evaluate(command, standIn({ index: ENTRY_INDEX, state }));
  const changeUsers = (change: UsersChange) => run({ kind: "authChange", change });
  return { state, run, changeUsers };
}

describe("evaluate", () => {
  describe("with keys", () => {
    it("raises the revision but never lowers it, and compacts only on request", async () => {
      const log = await openLog();
      const raiseTo = (revision: number) => write(log, { kind: "revisionRaise", revision, compact: false });
      expect([await raiseTo(10), await raiseTo(10), await raiseTo(9)]).to.deep.equal([10, 10, 10]);
      expect(log.store.compactionFloor).to.equal(0);
      await log.apply({ kind: "revisionRaise", revision: 20, compact: true });
      expect(log.store.compactionFloor).to.equal(20);
    });

    it("refuses to increment a value that is no number", async () => {
      const log = await openLog();
      await log.apply(put("a", "text"));
      const result = await log.apply({ kind: "increment", key: bytes("a"), by: 1, ttlMs: 0 });
      expect(result).to.include({ code: "NOT_A_NUMBER" });
    });

    it("F9: expires only those of the listed keys whose own time has come", async () => {
      const log = await openLog();
      await log.apply({ ...put("due", "1"), extra: { ...PLAIN_PUT, ttlMs: 100 } });
      await log.apply({ ...put("later", "1"), extra: { ...PLAIN_PUT, ttlMs: 101 } });
      await log.apply(putWith("leased", "1", { lease: await log.grantLease() }));
      await log.apply(put("plain", "1"));
      const keys = ["due", "later", "leased", "plain"];
      await log.apply({ kind: "expire", keys: keys.map(bytes) }, { stampMs: 100 });
      expect(keys.filter((key) => storedValue(log, key) === null)).to.deep.equal(["due"]);
    });

    it("returns the deleted entry on request", async () => {
      const log = await openLog();
      await log.apply(put("a", "old"));
      const result = await log.apply({ ...del("a"), wantPrevious: true });
      const values = result.kind === "delete" && result.previous.map(({ value }) => textOf(value));
      expect(values).to.deep.equal(["old"]);
    });

    it("F8: refuses to delete a stream's key only if that key exists", async () => {
      const log = await openLog();
      await log.apply(append("s", ["record"]));
      const deleteChunk = (seq: number) => log.apply(del(textOf(chunkKey(bytes("s"), seq))));
      expect(await deleteChunk(0)).to.include({ code: "RESERVED_KEY" });
      expect(await deleteChunk(1)).to.include({ kind: "delete", deleted: 0 });
    });
  });

  it("sets the history's limit, and removes it for null", () => {
    const { state, run } = setUp();
    run({ kind: "historyLimit", keepMs: 0 });
    expect(state.settings.historyKeepMs).to.equal(0);
    run({ kind: "historyLimit", keepMs: null });
    expect(state.settings).not.to.have.property("historyKeepMs");
  });

  describe("with leases", () => {
    const GRANT = { kind: "leaseGrant", ttlMs: 100 } as const;

    it("numbers a lease by its entry, then by a spare number, and asks for a retry if both are taken", () => {
      const { run } = setUp();
      expect(run(GRANT)).to.include({ lease: ENTRY_INDEX });
      expect(run(GRANT)).to.include({ lease: SPARE_LEASES_FROM + ENTRY_INDEX });
      expect(run(GRANT)).to.include({ code: "OVERLOADED" });
    });

    it("remembers a chosen id only if keys store a substitute for it", () => {
      const { state, run } = setUp();
      run({ ...GRANT, chosen: { lease: 5, id: 5n } });
      run({ ...GRANT, chosen: { lease: HANDLES_FROM, id: -1n } });
      expect(state.leaseIds.idOf(5)).to.equal(null);
      expect(state.leaseIds.idOf(HANDLES_FROM)).to.equal(-1n);
    });
  });

  describe("with alarms", () => {
    const ALARM = { member: 1n, type: 1 };
    const raise = (alarm: typeof ALARM): Command => ({ kind: "alarm", raise: true, ...alarm });
    const clear = (alarm: typeof ALARM): Command => ({ kind: "alarm", raise: false, ...alarm });

    it("keeps one alarm per member and type, and says whether a command changed anything", () => {
      const { state, run } = setUp();
      const others = [
        { ...ALARM, member: 2n },
        { ...ALARM, type: 2 },
      ];
      for (const alarm of [ALARM, ...others]) expect(run(raise(alarm))).to.include({ changed: true });
      expect(run(raise(ALARM))).to.include({ changed: false });
      expect(run(clear(ALARM))).to.include({ changed: true });
      expect(run(clear(ALARM))).to.include({ changed: false });
      expect(state.alarms).to.deep.equal(others);
    });

    it("refuses an alarm beyond the limit, but still clears one", () => {
      const { state, run } = setUp();
      for (let type = 1; type <= ALARMS_MAX; type++) run(raise({ ...ALARM, type }));
      expect(state.alarms).to.have.length(ALARMS_MAX);
      expect(run(raise({ ...ALARM, member: 2n }))).to.include({ code: "TOO_LARGE" });
      expect(run(clear(ALARM))).to.include({ changed: true });
    });
  });

  describe("with users", () => {
    /** Adds the user root, applies the changes, and returns the name that is kept for root as a deleted user. */
    function formerNameAfter(changes: UsersChange[], logFormat = STAMPS_FORMAT) {
      const { state, changeUsers } = setUp(logFormat);
      changeUsers({ kind: "userAdd", name: "root", secret: SECRET });
      const id = state.users.lastNumber;
      for (const change of changes) changeUsers(change);
      return state.authors.formerUser(id);
    }
    const DELETE_ROOT = { kind: "userDelete", name: "root" } as const;
    const GRANT_ROOT = { kind: "userGrant", name: "root", role: "root" } as const;

    it("keeps the name of a deleted user, once changes have authors", () => {
      expect(formerNameAfter([DELETE_ROOT])).to.equal("root");
      expect(formerNameAfter([DELETE_ROOT], STAMPS_FORMAT - 1)).to.equal(null);
    });

    it("keeps no name after another change, or after a refused deletion", () => {
      expect(formerNameAfter([GRANT_ROOT])).to.equal(null);
      expect(formerNameAfter([GRANT_ROOT, { kind: "enable" }, DELETE_ROOT])).to.equal(null);
    });

    it("stores etcd's form of all keys as raftkv's, from the format of permissions on", () => {
      const storedStart = (logFormat: number) => {
        const { state, changeUsers } = setUp(logFormat);
        changeUsers({ kind: "roleAdd", name: "r" });
        const ofEtcd = { access: "read", range: range("\0", null) } as const;
        changeUsers({ kind: "roleAllow", name: "r", permission: ofEtcd });
        return state.users.permissionsOf("r")?.map((permission) => textOf(permission.range.start));
      };
      expect(storedStart(PERMISSIONS_FORMAT - 1)).to.deep.equal(["\0"]);
      expect(storedStart(PERMISSIONS_FORMAT)).to.deep.equal([""]);
    });
  });
});
