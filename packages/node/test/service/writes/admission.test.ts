// `WriteAdmission` decides on the leader whether a write may enter the log. `room` is what the disk still takes: all
// `writes`, only `deletes` and upkeep, or only `upkeep` such as compactions. "2 OVERLOADED" in `answers` is the reply to
// request 2. A write that fits in the budget takes a permit and never finishes here, so later writes must wait.
import { mock } from "node:test";
import { LOG_FORMAT_BASE } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { until } from "@raftkv/kit";
import { StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import { SPACE } from "../../../dist/base/space-level.js";
import type { SpaceLevel } from "../../../dist/base/space-level.js";
import type { ServingGroup } from "../../../dist/group/serving.js";
import { WriteAdmission } from "../../../dist/service/writes/admission.js";
import { WriteBudget } from "../../../dist/service/writes/write-budget.js";
import { LEADER, writeCallOf } from "../../support/forwarding-member.js";
import { logProposal, proposalOf, told } from "../../support/proposals.js";
import { ALL_KEYS, deleteOf, putOf, streamChangeOf } from "../../support/request-values.js";
import { soleLeader } from "../../support/sole-leader.js";

describe("WriteAdmission", () => {
  const sole = soleLeader(({ write }) => write(putOf("a"), putOf("b"), streamChangeOf("old")));
  const depose = () => mock.getter(sole().group, "leads", () => false);

  /** Builds a leader whose budget holds one write. `admit` sends deletes of one key, which expire at 1,000 ms. */
  function leader(level: SpaceLevel = SPACE.writes) {
    const { answers, origin } = told();
    mock.method(sole().group, "propose", () => void answers.push("proposed"));
    const space = {
      level,
      shortage: "full",
      bytesForDeletes: 1_000,
      spend: (bytes: number) => void (space.bytesForDeletes -= bytes),
    };
    const node: { serving: ServingGroup | null } = { serving: sole().serving };
    const admission = new WriteAdmission({
      budget: new WriteBudget(40),
      group: () => node.serving?.group ?? null,
      serving: () => node.serving,
      space,
    });
    const admit = (...ids: number[]) => ids.forEach((id) => admission.admit(proposalOf(origin, id)));
    const forward = (command: Command) =>
      admission.admit(logProposal({ command, refused: ({ code }) => answers.push(code) }));
    return { admission, admit, answers, forward, node, origin, space };
  }

  it("charges writes to the disk, queues those beyond the budget, and lets forwarded ones pass (C2)", () => {
    const { admission, admit, answers, forward, space } = leader(SPACE.deletes);
    admit(1);
    expect(admission.isWaiting).to.equal(false);
    admit(2);
    expect([admission.isWaiting, space.bytesForDeletes]).to.deep.equal([true, 920]);
    forward({ kind: "sessionClose" });
    admission.tick(1_000);
    expect([answers, admission.proposed]).to.deep.equal([["proposed", "2 OVERLOADED"], 1]);
  });

  it("refuses without space, on a follower, without a group, and once it is closed", () => {
    const { admission, admit, answers, node, origin } = leader(SPACE.upkeep);
    admit(1);
    depose();
    admit(2);
    node.serving = null;
    admit(3);
    admission.propose(proposalOf(origin, 4));
    node.serving = sole().serving;
    admission.close();
    admit(5);
    admission.propose(proposalOf(origin, 6));
    expect(answers).to.deep.equal([
      "1 NO_SPACE",
      "2 NOT_LEADER",
      ...[3, 4, 5, 6].map((id) => `${id} UNAVAILABLE`),
    ]);
  });

  it("refuses a waiting write only when its own room, connection or leader is lost", () => {
    const { admission, admit, answers, origin, space } = leader(SPACE.deletes);
    admit(1, 2);
    admission.spaceLost();
    admission.disconnected(told().origin);
    admission.leadershipLost(LEADER);
    admit(3);
    admission.disconnected(origin);
    admit(4);
    space.level = SPACE.upkeep;
    admission.spaceLost();
    expect(answers).to.deep.equal(["2 NOT_LEADER", "3 UNAVAILABLE", "4 NO_SPACE"]);

    admission.budget.reserve(writeCallOf());
    admission.leadershipLost(null);
    expect(admission.budget.waiting, "a write that is to be forwarded stays").to.equal(1);
  });

  it("lets a write wait for a newer log format or for the time, unless the disk is completely full", () => {
    const { group, machine } = sole();
    const older = { ...machine.settings, logFormat: LOG_FORMAT_BASE };
    for (const delay of [
      () => mock.getter(group.time, "isSettled", () => false),
      () => mock.getter(machine, "settings", () => older),
    ]) {
      mock.reset();
      delay();
      const { admission, answers, forward, space } = leader(SPACE.none);
      forward(putOf("k", { ttlMs: 5 }));
      expect([answers, admission.isWaiting]).to.deep.equal([["NO_SPACE"], false]);
      space.level = SPACE.writes;
      forward(putOf("k", { ttlMs: 5 }));
      expect(admission.isWaiting).to.equal(true);
    }
  });

  it("advises a compaction only while one fits", () => {
    for (const level of [SPACE.upkeep, SPACE.none]) {
      const messages: string[] = [];
      leader(level).admission.admit(
        logProposal({ command: putOf("k"), refused: ({ message }) => messages.push(message) }),
      );
      expect(messages.join().includes("raftkv admin compact now")).to.equal(level === SPACE.upkeep);
    }
  });

  it("measures a range delete on a nearly full disk, and redirects it at once on a follower (W12)", async () => {
    const { answers, forward, space } = leader(SPACE.deletes);
    space.bytesForDeletes = 1;
    forward(deleteOf(ALL_KEYS));
    await until("it is measured", () => answers.length > 0);
    depose();
    forward(deleteOf(ALL_KEYS));
    expect(answers).to.deep.equal(["NO_SPACE", "NOT_LEADER"]);
  });

  it("changes an existing stream on a full disk, but creates none, and does not ask a damaged store", () => {
    const { answers, forward } = leader(SPACE.deletes);
    forward(streamChangeOf("old"));
    forward(streamChangeOf("new"));
    mock.getter(
      sole().group.data?.replica ?? expect.fail(),
      "damage",
      () => new StoreCorruptError("table", "a", "b"),
    );
    mock.getter(sole().group.time, "isSettled", () => true);
    forward(streamChangeOf("old"));
    expect(answers).to.deep.equal(["proposed", "NO_SPACE", "NO_SPACE"]);
  });
});
