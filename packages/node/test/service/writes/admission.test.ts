import { expect } from "chai";
import { LOG_FORMAT, LOG_FORMAT_BASE, NO_SESSION } from "@raftkv/fsm";
import { nextTurn } from "@raftkv/protocol/timers";
import { WriteAdmission } from "../../../dist/service/writes/admission.js";
import { ROOM } from "../../../dist/base/room.js";
import type { Room } from "../../../dist/base/room.js";
import { WriteBudget } from "../../../dist/service/writes/write-budget.js";
import { proposalOf, told } from "../../support/proposals.js";
import { standIn } from "../../support/stand-in.js";
import { gatedWrites } from "./gated-writes.js";

// `WriteAdmission` decides on the leader whether a write may enter the log. `room` is what the disk still takes: all
// `writes`, only `deletes` and upkeep, or only `upkeep` such as compactions. `origin` is a fake client, and "2
// OVERLOADED" in `answers` is its reply to request 2. Requests expire at 1,000 ms.
//
// A write that fits in the budget takes a permit and never finishes here, so later writes must wait.

/** Builds a leader whose budget holds one write. `admit` sends deletes of one key, of 40 bytes each. */
function leader(room: Room = ROOM.writes, serving: object | null = null) {
  const { answers, origin } = told();
  const group = { leads: true, leader: { name: "b" }, propose: () => answers.push("proposed") };
  const space = {
    room,
    shortage: "full",
    bytesForDeletes: 1_000,
    spend(bytes: number) {
      space.bytesForDeletes -= bytes;
    },
  };
  const admission = new WriteAdmission({
    budget: new WriteBudget(40),
    group: () => standIn(group),
    serving: () => (serving === null ? null : standIn(serving)),
    space,
  });
  const admit = (...ids: number[]) => ids.forEach((id) => admission.admit(proposalOf(origin, id)));
  return { admission, admit, answers, group, origin, space };
}

/** Returns the parts of a new leader, which has not learned the cluster's time yet. */
function newLeaderWith(logFormat: number) {
  const group = { leads: true, hasData: true, time: { isSettled: false } };
  return { group, store: {}, data: { replica: { machine: { settings: { logFormat } } } } };
}

describe("WriteAdmission", () => {
  it("charges writes to the disk, and queues those beyond the budget until their deadline", () => {
    const { admission, admit, answers, space } = leader(ROOM.deletes);
    admit(1);
    expect(admission.isWaiting).to.equal(false);
    admit(2);
    expect(admission.isWaiting).to.equal(true);
    expect(space.bytesForDeletes).to.equal(920);
    admission.tick(1_000);
    expect(answers).to.deep.equal(["2 OVERLOADED"]);
  });

  it("proposes a forwarded write without a permit (C2)", () => {
    const { admission, admit, answers, origin } = leader();
    const { bytes, command, envelope } = proposalOf(origin, 2);
    admit(1);
    admission.admit(standIn({ bytes, command, envelope }));
    expect(answers).to.deep.equal(["proposed"]);
    expect(admission.proposed).to.equal(1);
  });

  it("refuses without space, on a follower, and once it is closed", () => {
    const { admission, admit, answers, group, origin } = leader(ROOM.upkeep);
    admit(1);
    group.leads = false;
    admit(2);
    admission.close();
    admit(3);
    admission.propose(proposalOf(origin, 4));
    expect(answers).to.deep.equal(["1 NO_SPACE", "2 NOT_LEADER", "3 UNAVAILABLE", "4 UNAVAILABLE"]);
  });

  it("refuses a waiting write only when its own room, connection or leader is lost", () => {
    const { admission, admit, answers, origin, space } = leader(ROOM.deletes);
    admit(1, 2);
    admission.spaceLost();
    admission.disconnected(told().origin);
    admission.leadershipLost(standIn({ name: "b" }));
    admit(3);
    admission.disconnected(origin);
    admit(4);
    space.room = ROOM.upkeep;
    admission.spaceLost();
    expect(answers).to.deep.equal(["2 NOT_LEADER", "3 UNAVAILABLE", "4 NO_SPACE"]);
  });

  it("refuses a write while the node has no group", () => {
    const { answers, origin, space } = leader();
    const admission = new WriteAdmission({
      budget: new WriteBudget(40),
      group: () => null,
      serving: () => null,
      space,
    });
    admission.admit(proposalOf(origin, 1));
    admission.propose(proposalOf(origin, 2));
    expect(answers).to.deep.equal(["1 UNAVAILABLE", "2 UNAVAILABLE"]);
  });

  for (const { what, logFormat } of [
    { what: "a newer log format", logFormat: LOG_FORMAT_BASE },
    { what: "the cluster's time", logFormat: LOG_FORMAT },
  ])
    it(`lets a write wait for ${what}, unless the disk is completely full`, () => {
      const { admission, space } = leader(ROOM.none, newLeaderWith(logFormat));
      const { outcomes, write } = gatedWrites();
      admission.admit(write({ expiresAtMs: Infinity }));
      expect(outcomes()).to.equal("NO_SPACE");
      expect(admission.isWaiting).to.equal(false);
      space.room = ROOM.writes;
      admission.admit(write({ expiresAtMs: Infinity }));
      expect(admission.isWaiting).to.equal(true);
    });

  it("advises a compaction only while one fits", () => {
    function adviceAt(room: Room): string {
      const messages: string[] = [];
      const refused = ({ message }: { message: string }) => messages.push(message);
      const { command } = proposalOf(told().origin, 1);
      leader(room).admission.admit(standIn({ command, envelope: NO_SESSION, refused }));
      return messages.join();
    }
    expect(adviceAt(ROOM.upkeep)).to.contain("raftkv admin compact now");
    expect(adviceAt(ROOM.none)).to.contain("not even a compaction fits");
  });

  it("measures a range delete on a nearly full disk, unless it will be refused anyway (W12)", async () => {
    async function isMeasured(room: Room, { leads }: { leads: boolean }): Promise<boolean> {
      const { admission, group } = leader(room);
      let scans = 0;
      async function range() {
        scans += 1;
        return { entries: [], more: false };
      }
      Object.assign(group, { leads, data: { replica: { store: { keys: 1_000_000, range } } } });
      const command = { kind: "delete", range: { start: Buffer.from("a"), end: null } };
      admission.admit(gatedWrites().write({ command, envelope: NO_SESSION }));
      await nextTurn();
      return scans > 0;
    }
    expect(await isMeasured(ROOM.deletes, { leads: true })).to.equal(true);
    expect(await isMeasured(ROOM.upkeep, { leads: true })).to.equal(false);
    expect(await isMeasured(ROOM.deletes, { leads: false })).to.equal(false);
  });

  for (const { what, damage, exists, answers: expected } of [
    { what: "changes an existing stream", damage: null, exists: true, answers: [] },
    { what: "creates a stream", damage: null, exists: false, answers: ["2 NO_SPACE"] },
    { what: "names a stream of a damaged store", damage: {}, exists: true, answers: ["2 NO_SPACE"] },
  ])
    it(`${expected.length === 0 ? "keeps" : "refuses"} a waiting write that ${what} on a full disk`, () => {
      const { admission, admit, answers, group, origin, space } = leader();
      Object.assign(group, { data: { replica: { damage, machine: { streams: { has: () => exists } } } } });
      const waiting = proposalOf(origin, 2);
      admit(1);
      admission.admit(waiting);
      waiting.command = standIn({ kind: "streamChange", change: { kind: "create" } });
      space.room = ROOM.deletes;
      admission.spaceLost();
      expect(answers).to.deep.equal(expected);
    });

  it("keeps a write waiting that is to be forwarded, when it loses the leadership", () => {
    const { admission, admit, origin } = leader();
    const { outcomes, write } = gatedWrites();
    admit(1);
    admission.budget.reserve(standIn(write({ command: proposalOf(origin, 2).command })));
    admission.leadershipLost(null);
    expect(outcomes()).to.equal("");
    expect(admission.budget.waiting).to.equal(1);
  });
});
