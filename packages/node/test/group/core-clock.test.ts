import { expect } from "chai";
import { groupId } from "raft-ts";
import type { RaftEvent } from "raft-ts";
import { until } from "@raftkv/kit";
import type { LogProposal } from "../../dist/group/writes/log-proposal.js";
import { proposalOf, told } from "../support/proposals.js";
import { groupOver } from "./group-over.js";

describe("Group's clock for the Raft core (R8, R19)", () => {
  it("passes a positive, non-decreasing time in whole microseconds with every step", async () => {
    const steps: [RaftEvent<LogProposal>["kind"], number | undefined][] = [];
    const group = groupOver({
      step: ({ kind }: RaftEvent<LogProposal>, nowMicros?: number) => steps.push([kind, nowMicros]),
      ready: () => null,
      status: () => ({ leader: null, configuration: {} }),
      isLeader: false,
      commitIndex: 0,
      configurationIndex: 0,
      configuration: { voters: [], outgoing: [], learners: [] },
    });
    group.tick(1, 1);
    group.happened({ kind: "unreachable", peer: "b" as never });
    group.receive({ group: groupId(1), messages: [{ kind: "commitNotice" }] } as never);
    group.propose(proposalOf(told().origin, 1, { expiresAtMs: Infinity }));
    group.read({ granted: () => undefined, refused: () => undefined });
    group.readByMajority({ granted: () => undefined, refused: () => undefined });
    await until("the turn is over", () => steps.length >= 6);
    expect(steps.map(([kind]) => kind)).to.deep.equal([
      "tick",
      "unreachable",
      "receive",
      "propose",
      "read",
      "readByMajority",
    ]);
    let last = 0;
    for (const [kind, nowMicros] of steps) {
      expect(nowMicros, kind).to.satisfy(
        (now: number) => Number.isSafeInteger(now) && now > 0 && now >= last,
      );
      last = nowMicros ?? 0;
    }
    await group.stop();
  });
});
