import { expect } from "chai";
import type { Command } from "@raftkv/fsm";
import { decodeForwardAnswers, decodeForwardCalls, encodeForwardCalls } from "@raftkv/protocol/peer";
import type { PackedFrame } from "@raftkv/protocol";
import { Scheduler } from "../../../dist/scheduling/scheduler.js";
import { ForwardConnection } from "../../../dist/service/forward/forward-connection.js";
import { repliesIn } from "../../../dist/service/forward/call.js";
import { callsFrame } from "../../../dist/service/forward/calls-frame.js";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";
import { forwardingOptions, writeCallOf } from "../../support/forwarding-member.js";
import { put } from "../../support/service-calls.js";

/** The offset of the command's format byte in the writes of `frameOf`. Four one-byte varints precede it. */
const FORMAT_AT = 4;

/**
 * Returns the frame in which a follower forwards one write. `id` matches the call with its reply, and `number` is its
 * place in the follower's session. A light client is one with few requests in progress.
 */
function frameOf(command: Command, { hasLightClients = false, number = 3, session = 7 } = {}): PackedFrame {
  const call = Object.assign(writeCallOf(command), { id: 9, number });
  return callsFrame([call], { hasLightClients, session, answeredBelow: 2 }, 0);
}

describe("ForwardConnection, the leader's end of forwarded writes (C6, C10)", () => {
  let proposals: LogProposal[];
  let sent: PackedFrame[];
  let lightClients: number;
  let member: ForwardConnection;

  beforeEach(() => {
    proposals = [];
    sent = [];
    lightClients = 0;
    const options = {
      ...forwardingOptions(),
      admission: { admit: (proposal: LogProposal) => proposals.push(proposal) },

      scheduler: Object.assign(new Scheduler({ requests: 1, bytes: 1 }), {
        askedElsewhere: () => (lightClients += 1),
      }),
      onAnswers: () => undefined,
    };
    member = new ForwardConnection(options, { closed: false, send: (frame) => void sent.push(frame) });
  });

  function refusals(): unknown[] {
    member.flush();
    return sent.flatMap((frame) => decodeForwardAnswers(frame).replies.flatMap(repliesIn));
  }

  it("proposes a write in the member's session, and reports its light clients to the scheduler (C5)", () => {
    member.received(frameOf(put("k")));
    expect(proposals[0]?.envelope).to.include({ session: 7, number: 3, answeredBelow: 2, predecessor: 0 });
    expect(lightClients).to.equal(0);
    member.received(frameOf(put("k"), { hasLightClients: true }));
    expect(lightClients).to.equal(1);
  });

  it("refuses a command that only a leader may propose, and one of a newer log format", () => {
    member.received(frameOf({ kind: "hashCheck" }));
    const calls = decodeForwardCalls(frameOf(put("k")));
    calls.writes[FORMAT_AT] = 99;
    member.received(encodeForwardCalls(calls));
    const [own, newer] = refusals();
    expect(own).to.include({ requestId: 9, code: "INVALID_ARGUMENT" });
    expect(newer).to.include({ requestId: 9, code: "UNAVAILABLE" });
    expect(proposals).to.deep.equal([]);
  });

  it("throws an error with a code for a truncated write, and proposes nothing", () => {
    const calls = decodeForwardCalls(frameOf(put("k")));
    for (let bytes = 1; bytes < calls.writes.length; bytes += 1) {
      const frame = encodeForwardCalls({ ...calls, writes: calls.writes.subarray(0, bytes) });
      expect(() => member.received(frame), `${bytes} bytes`)
        .to.throw()
        .with.property("code");
    }
    expect(proposals).to.deep.equal([]);
  });

  it("proposes a write without a number outside the member's session, whether or not there is one", () => {
    for (const session of [0, 7]) {
      member.received(frameOf(put("k"), { number: 0, session }));
      expect(proposals.pop()?.envelope).to.include({ session: 0, number: 0, answeredBelow: 0 });
    }
  });

  it("throws for a write that has a number but no session", () => {
    expect(() => member.received(frameOf(put("k"), { session: 0 }))).to.throw("no session");
  });

  it("throws for a damaged command, instead of taking it for one of a newer format", () => {
    const calls = decodeForwardCalls(frameOf(put("k")));
    calls.writes.fill(0xff, FORMAT_AT + 1);
    expect(() => member.received(encodeForwardCalls(calls))).to.throw();
    expect(refusals()).to.deep.equal([]);
  });
});
