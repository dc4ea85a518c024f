import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { nextTurn } from "@raftkv/protocol/timers";
import { MEMBER_USER } from "@raftkv/fsm";
import { Op, REPLY_ERROR, decodeForwardCalls } from "@raftkv/protocol";
import type { PackedFrame } from "@raftkv/protocol";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";
import { RequestCall, WriteCall } from "../../../dist/service/forward/call.js";
import type { Call } from "../../../dist/service/forward/call.js";
import { Forwarder } from "../../../dist/service/forward/forwarder.js";
import { put } from "../../support/service-calls.js";
import { standIn } from "../../support/stand-in.js";

// `Forwarder` sends a member's calls to the leader, and resends them until they are answered or expire. The test plays
// the leader with `answer` and `refuse`. A "lane" is the connection to the leader, and `wayLost` reports that it broke.
// A "light" client has only few and small requests in progress.

const refused = (code: string, facts = {}) => ({ kind: "refused", code, facts });
/** The first call that a forwarder sends for a write opens its session. */
const OPENING = { id: 1 };

/** A follower of n1 that has applied index 5. Its calls expire at 100 ms, and the leader answers them at index 6. */
class Member {
  readonly outcomes: string[] = [];
  readonly frames: ReturnType<typeof decodeForwardCalls>[] = [];
  readonly proposals: LogProposal[] = [];
  readonly caller = { closed: false, permitted() {}, ended() {} };
  readonly group = { leads: false, hasData: true, appliedIndex: 5, leader: {}, willRead() {} };
  readonly lane = { isOpen: true, takes: true };
  readonly forwarder = new Forwarder(
    standIn({
      serving: () => ({ group: this.group }),
      admission: { admit: (proposal: LogProposal) => this.proposals.push(proposal) },
      laneTo: () => ({
        open: () => this.lane.isOpen,
        send: (frame: PackedFrame) => this.lane.takes && this.frames.push(decodeForwardCalls(frame)) > 0,
      }),
    }),
  );
  readonly #note = ({ code, kind }: { code?: string; kind?: string }) =>
    this.outcomes.push(code ?? kind ?? "reply");

  constructor() {
    this.elect(1);
  }

  elect(term: number): void {
    this.forwarder.leaderChanged({ name: "n1", address: "", term });
  }

  write({ command = put("k"), isLight = false, user = 0 } = {}): WriteCall {
    const answer = { done: this.#note, refused: this.#note };
    const call = new WriteCall(command, { caller: this.caller, user, expiresAtMs: 100, answer });
    this.forwarder.add(call, isLight);
    return call;
  }

  async request(op: number): Promise<Call> {
    const call = new RequestCall(
      standIn([1, op, 0]),
      standIn({ caller: this.caller, expiresAtMs: 100, onReply: this.#note }),
    );
    this.forwarder.add(call, false);
    await this.sent();
    return call;
  }

  /** Sends a put in session 7. */
  async firstWrite(): Promise<WriteCall> {
    const call = this.write();
    await this.sent();
    this.answer(OPENING, { kind: "sessionOpen", session: 7 });
    await this.sent();
    return call;
  }

  /** Returns the frames sent since the last call. */
  async sent() {
    await nextTurn();
    await nextTurn();
    return this.frames.splice(0);
  }

  answer({ id }: Pick<Call, "id">, result: object): void {
    this.forwarder.result(id, standIn(result), 6);
  }

  refuse({ id }: Pick<Call, "id">, code: string): void {
    this.forwarder.reply(standIn({ op: REPLY_ERROR, requestId: id, code, message: "" }));
  }

  get outcome(): string {
    return this.outcomes.join() || (this.forwarder.isResting ? "a retry" : "nothing");
  }
}

describe("Forwarder's outcomes (C1, C10)", () => {
  const clock = stoppedClock();
  let member: Member;
  beforeEach(() => void (member = new Member()));

  // Each row has a title, the leader's answer, and two outcomes: if the write was sent once, and if an earlier copy was
  // lost and may have been applied. An object is the result of an applied entry, and a string is the code of a refusal.
  for (const [what, answer, ofFirst, ofSecond] of [
    ["a result that was not kept", { kind: "notKept" }, "OUTCOME_UNKNOWN", "OUTCOME_UNKNOWN"],
    ["a login that the log rejects", refused("UNAUTHENTICATED"), "UNAUTHENTICATED", "OUTCOME_UNKNOWN"],
    ["a missing lease", refused("LEASE_NOT_FOUND"), "LEASE_NOT_FOUND", "LEASE_NOT_FOUND"],
    ["a full table", refused("OVERLOADED"), "OVERLOADED", "a retry"],
    ["too many kept results", refused("OVERLOADED", { allResultsMax: 1 }), "a retry", "a retry"],
    ["a login that the leader rejects", "UNAUTHENTICATED", "UNAUTHENTICATED", "OUTCOME_UNKNOWN"],
    ["a full disk", "NO_SPACE", "NO_SPACE", "a retry"],
    ["an unavailable leader", "UNAVAILABLE", "a retry", "a retry"],
  ] as const)
    for (const wasLost of [false, true]) {
      const outcome = wasLost ? ofSecond : ofFirst;
      it(`turns ${what} into ${outcome}${wasLost ? " after a lost copy" : ""}`, async () => {
        const call = await member.firstWrite();
        if (wasLost) member.forwarder.wayLost("n1");
        await member.sent();
        if (typeof answer === "string") member.refuse(call, answer);
        else member.answer(call, answer);
        expect(member.outcome).to.equal(outcome);
      });
    }

  for (const [op, code, outcome] of [
    ["memberChange", "NOT_LEADER", "a retry"],
    ["memberChange", "UNAVAILABLE", "UNAVAILABLE"],
    ["memberList", "UNAVAILABLE", "a retry"],
    ["memberList", "OUTCOME_UNKNOWN", "OUTCOME_UNKNOWN"],
  ] as const)
    it(`turns ${code} for a ${op} into ${outcome}`, async () => {
      member.refuse(await member.request(Op[op]), code);
      expect(member.outcome).to.equal(outcome);
    });

  it("fails a call whose answer has the wrong form, and ignores later answers", async () => {
    const write = await member.firstWrite();
    const request = await member.request(Op.memberList);
    for (let round = 0; round < 2; round += 1) {
      member.answer(request, { kind: "put" });
      member.forwarder.reply(standIn({ op: Op.memberList, requestId: write.id }));
    }
    expect(member.outcomes).to.deep.equal(["OUTCOME_UNKNOWN", "OUTCOME_UNKNOWN"]);
  });

  for (const kind of ["put", "txn", "delete", "leaseKeepAlive"])
    it(`acknowledges a ${kind} before it is applied here`, async () => {
      member.answer(await member.firstWrite(), { kind, revision: 3 });
      expect([member.outcome, member.forwarder.answered.revision]).to.deep.equal([kind, 3]);
    });

  for (const [when, end, outcome] of [
    ["it is applied", () => (member.group.appliedIndex = 6), "leaseGrant"],
    ["the node stops", () => member.forwarder.stop(), "leaseGrant"],
    ["its deadline", () => member.forwarder.tick(100), "OUTCOME_UNKNOWN"],
  ] as const)
    it(`holds a granted lease back until ${when}`, async () => {
      member.answer(await member.firstWrite(), { kind: "leaseGrant" });
      expect(member.outcome).to.equal("nothing");
      end();
      member.forwarder.tick(1);
      expect(member.outcome).to.equal(outcome);
    });

  for (const [when, happen] of [
    ["the node has stopped", () => member.forwarder.stop()],
    ["its client has gone", () => (member.caller.closed = true)],
    ["its deadline has come", () => (clock.nowMs = 100)],
  ] as const)
    it(`does not send a write once ${when}`, async () => {
      happen();
      member.write();
      expect(await member.sent()).to.deep.equal([]);
      expect(member.outcome).to.equal("UNAVAILABLE");
    });

  it("resends nothing while the term and the leader's connection last", async () => {
    await member.firstWrite();
    member.forwarder.leaderChanged(null);
    member.elect(1);
    member.forwarder.wayLost("n2");
    expect(await member.sent()).to.deep.equal([]);
  });

  it("keeps its new session when it hears again that the old one has expired", async () => {
    const [first, second] = [await member.firstWrite(), member.write()];
    await member.sent();
    member.answer(first, refused("SESSION_EXPIRED"));
    await member.sent();
    member.answer({ id: second.id + 1 }, { kind: "sessionOpen", session: 8 });
    member.answer(second, refused("SESSION_EXPIRED"));
    await member.sent();
    expect(second).to.include({ session: 8, number: 2 });
  });

  it("opens one session at a time, and fails only the writes that need it", async () => {
    member.write();
    await member.sent();
    member.write();
    expect(await member.sent()).to.deep.equal([]);
    member.write({ command: { kind: "leaseKeepAlive", leases: [1] } });
    member.refuse(OPENING, "NO_SPACE");
    expect(member.outcomes).to.deep.equal(["NO_SPACE", "NO_SPACE"]);
    expect(await member.sent()).to.have.length(1);
  });

  for (const ability of ["isOpen", "takes"] as const)
    it(`keeps a call until the lane ${ability === "takes" ? "takes it" : "is open"}`, async () => {
      member.lane[ability] = false;
      await member.request(Op.memberList);
      expect(member.forwarder).to.include({ underWay: 0, isResting: true });
      member.lane[ability] = true;
      member.forwarder.tick(1);
      expect(await member.sent()).to.have.length(1);
    });

  it("ends a frame at 1 MiB", async () => {
    await member.firstWrite();
    member.write().commandBytes = 1024 * 1024;
    member.write();
    member.write();
    expect(await member.sent()).to.have.length(2);
  });

  it("reports light clients only along with their calls", async () => {
    await member.firstWrite();
    for (const isLight of [true, false]) {
      member.write({ isLight });
      expect((await member.sent())[0]).to.include({ hasLightClients: isLight });
    }
  });

  for (const [user, owner] of [
    [0, 0],
    [5, MEMBER_USER],
  ] as const)
    it(`serves user ${user} at once as the leader, in a session of user ${owner} (A5)`, async () => {
      member.group.leads = true;
      member.write({ user });
      await member.sent();
      member.answer(OPENING, { kind: "sessionOpen", session: 7 });
      await member.sent();
      member.write({ user });
      const places = member.proposals.map(({ envelope }) => [
        envelope.user,
        envelope.session,
        envelope.number,
      ]);
      expect(places).to.deep.equal([
        [owner, 0, 0],
        [user, 7, 1],
        [user, 7, 2],
      ]);
    });
});
