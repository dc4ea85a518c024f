import { ERRORS } from "@raftkv/protocol";
import type { ErrorCode, ErrorReply } from "@raftkv/protocol";
import { expect } from "chai";
import { wantedWaitMs } from "../../dist/base/backoff.js";
import { afterRefusal } from "../../dist/requests/retry.js";
import type { RetryState } from "../../dist/requests/retry.js";

const READ: RetryState = {
  isWrite: false,
  inSession: false,
  inChain: false,
  hasLostReply: false,
  refusals: 0,
};
const WRITE: RetryState = { ...READ, isWrite: true };
const IN_SESSION: RetryState = { ...WRITE, inSession: true };
/** An appender's batch, which is chained to the batch before it. */
const BATCH: RetryState = { ...IN_SESSION, inChain: true };

function reply(code: ErrorCode, retryAfterMs: number | null = null): ErrorReply {
  const { retryable } = ERRORS[code];
  const none = { leader: null, limit: null, floor: null, revision: null, lease: null, version: null };
  return { requestId: 1, op: 0, code, retryable, message: "m", retryAfterMs, ...none };
}

describe("afterRefusal and wantedWaitMs (C1)", () => {
  for (const code of Object.keys(ERRORS) as ErrorCode[]) {
    it(`decide whether a write without a session and a read are retried after ${code}`, () => {
      const write = afterRefusal(reply(code), WRITE).kind;
      const read = afterRefusal(reply(code), READ).kind;
      if (code === "NOT_LEADER" || code === "UNAVAILABLE")
        expect([write, read]).to.deep.equal(["reroute", "reroute"]);
      else if (code === "OUTCOME_UNKNOWN") expect([write, read]).to.deep.equal(["give up", "later"]);
      else if (code === "SESSION_EXPIRED" || code === "OUT_OF_ORDER")
        expect([write, read]).to.deep.equal(["give up", "give up"]);
      else if (ERRORS[code].retryable) expect([write, read]).to.deep.equal(["later", "later"]);
      else expect([write, read]).to.deep.equal(["give up", "give up"]);
    });
  }

  it("make only a serializable read back off after repeated UNAVAILABLE", () => {
    const after = (refusals: number, mayBeStale: boolean): string =>
      afterRefusal(reply("UNAVAILABLE"), { ...READ, refusals, mayBeStale }).kind;
    expect([after(7, true), after(8, true), after(100, false)]).to.deep.equal([
      "reroute",
      "later",
      "reroute",
    ]);
  });

  it("retry a write after OUTCOME_UNKNOWN only in a session (F3)", () => {
    const verdict = (state: RetryState): string => afterRefusal(reply("OUTCOME_UNKNOWN"), state).kind;
    expect([verdict(WRITE), verdict(IN_SESSION), verdict(BATCH)]).to.deep.equal([
      "give up",
      "later",
      "later",
    ]);
    // A revision in the refusal means that the write was applied, but that the session has not kept its result.
    const notKept = { ...reply("OUTCOME_UNKNOWN"), revision: 7 };
    expect(afterRefusal(notKept, IN_SESSION).kind).to.equal("give up");
  });

  it("open a new session after SESSION_EXPIRED, except after a lost reply and for an appender (F3)", () => {
    const verdict = (state: RetryState): string => afterRefusal(reply("SESSION_EXPIRED"), state).kind;
    expect(verdict(IN_SESSION)).to.equal("new session");
    expect(verdict({ ...IN_SESSION, hasLostReply: true })).to.equal("unknown");
    expect(verdict(BATCH)).to.equal("give up");
    expect(verdict({ ...BATCH, hasLostReply: true })).to.equal("unknown");
  });

  it("keep the outcome unknown after a lost reply if a refusal speaks only for the refusing node", () => {
    for (const code of [
      "INVALID_ARGUMENT",
      "TOO_LARGE",
      "NOT_UPGRADED",
      "PEERS_NOT_SECURED",
      "UNKNOWN_GROUP",
    ] as const) {
      expect(afterRefusal(reply(code), { ...IN_SESSION, hasLostReply: true }).kind).to.equal("unknown");
    }
    expect(afterRefusal(reply("LEASE_NOT_FOUND"), { ...IN_SESSION, hasLostReply: true }).kind).to.equal(
      "give up",
    );
  });

  it("wait at least as long as the node asks, and at most twice that", () => {
    for (let i = 0; i < 100; i += 1) expect(wantedWaitMs(reply("OVERLOADED", 1000))).to.be.within(1000, 2000);
    expect(wantedWaitMs(reply("OVERLOADED"))).to.equal(null);
  });

  it("cap an absurdly long retryAfterMs (J)", () => {
    expect(wantedWaitMs(reply("OVERLOADED", Number.MAX_SAFE_INTEGER))).to.be.at.most(20_000);
  });

  it("back off longer with each refusal, up to a maximum", () => {
    const delay = (refusals: number): number => {
      const verdict = afterRefusal(reply("OVERLOADED"), { ...WRITE, refusals });
      return verdict.kind === "later" ? verdict.delayMs : expect.fail(verdict.kind);
    };
    expect(delay(0)).to.be.within(5, 16);
    expect(delay(3)).to.be.within(40, 80);
    expect(delay(1_000_000)).to.be.within(250, 504);
  });
});
