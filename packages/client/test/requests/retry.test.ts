import { ERRORS } from "@raftkv/protocol";
import type { ErrorCode, ErrorReply } from "@raftkv/protocol";
import { expect } from "chai";
import { wantedWaitMs } from "../../dist/base/backoff.js";
import { afterLoginMs, afterRefusal } from "../../dist/requests/retry.js";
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

function verdictOn(code: ErrorCode, state: RetryState): string {
  return afterRefusal(reply(code), state).kind;
}

/** The verdicts for the codes whose `retryable` flag does not decide alone. */
const SPECIAL_VERDICTS: Partial<Record<ErrorCode, { write: string; read: string }>> = {
  NOT_LEADER: { write: "reroute", read: "reroute" },
  UNAVAILABLE: { write: "reroute", read: "reroute" },
  OUTCOME_UNKNOWN: { write: "give up", read: "later" },
  SESSION_EXPIRED: { write: "give up", read: "give up" },
  OUT_OF_ORDER: { write: "give up", read: "give up" },
};

describe("afterRefusal and wantedWaitMs (C1)", () => {
  for (const code of Object.keys(ERRORS) as ErrorCode[]) {
    it(`decide whether a write without a session and a read are retried after ${code}`, () => {
      const byFlag = ERRORS[code].retryable ? "later" : "give up";
      const expected = SPECIAL_VERDICTS[code] ?? { write: byFlag, read: byFlag };
      expect({ write: verdictOn(code, WRITE), read: verdictOn(code, READ) }).to.deep.equal(expected);
    });
  }

  it("make only a serializable read back off after repeated UNAVAILABLE", () => {
    const serializable = { ...READ, mayBeStale: true };
    const linearizable = { ...READ, mayBeStale: false };
    expect(verdictOn("UNAVAILABLE", { ...serializable, refusals: 7 })).to.equal("reroute");
    expect(verdictOn("UNAVAILABLE", { ...serializable, refusals: 8 })).to.equal("later");
    expect(verdictOn("UNAVAILABLE", { ...linearizable, refusals: 100 })).to.equal("reroute");
  });

  it("retry a write after OUTCOME_UNKNOWN only in a session (F3)", () => {
    expect(verdictOn("OUTCOME_UNKNOWN", WRITE)).to.equal("give up");
    expect(verdictOn("OUTCOME_UNKNOWN", IN_SESSION)).to.equal("later");
    expect(verdictOn("OUTCOME_UNKNOWN", BATCH)).to.equal("later");
    // A revision in the refusal means that the write was applied, but that the session has not kept its result.
    const notKept = { ...reply("OUTCOME_UNKNOWN"), revision: 7 };
    expect(afterRefusal(notKept, IN_SESSION).kind).to.equal("give up");
  });

  it("open a new session after SESSION_EXPIRED, except after a lost reply and for an appender (F3)", () => {
    expect(verdictOn("SESSION_EXPIRED", IN_SESSION)).to.equal("new session");
    expect(verdictOn("SESSION_EXPIRED", { ...IN_SESSION, hasLostReply: true })).to.equal("unknown");
    expect(verdictOn("SESSION_EXPIRED", { ...READ, inSession: true })).to.equal("give up");
    expect(verdictOn("SESSION_EXPIRED", BATCH)).to.equal("give up");
    expect(verdictOn("SESSION_EXPIRED", { ...BATCH, hasLostReply: true })).to.equal("unknown");
  });

  it("keep the outcome unknown after a lost reply if a refusal speaks only for the refusing node", () => {
    const afterLostReply = { ...IN_SESSION, hasLostReply: true };
    const ofOneNode: ErrorCode[] = [
      "INVALID_ARGUMENT",
      "TOO_LARGE",
      "NOT_UPGRADED",
      "PEERS_NOT_SECURED",
      "UNKNOWN_GROUP",
    ];
    for (const code of ofOneNode) expect(verdictOn(code, afterLostReply), code).to.equal("unknown");
    expect(verdictOn("LEASE_NOT_FOUND", afterLostReply)).to.equal("give up");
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

describe("afterLoginMs", () => {
  it("resends at once after the first login, and backs off after later ones", () => {
    expect(afterLoginMs(1)).to.equal(0);
    expect(afterLoginMs(2)).to.be.within(5, 16);
  });
});
