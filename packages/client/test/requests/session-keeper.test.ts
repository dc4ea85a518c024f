// `SessionKeeper` opens the session in which the cluster deduplicates a client's writes, and keeps it alive.
import { closeWithTest, stoppedClock } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { SessionKeeper } from "../../dist/requests/session-keeper.js";
import { requestWith } from "../support/plain-parts.js";

const TTL_MS = 8_000;
const OPENED = { session: 1, ttlMs: TTL_MS };

/** Returns a keeper that has asked for a session. The test settles its `requests`. */
function setUp() {
  const requests: { resolve: (result: unknown) => void; reject: (error: unknown) => void }[] = [];
  const transport = {
    wantsSession: true,
    start: (
      _call: unknown,
      _session: unknown,
      resolve: (result: unknown) => void,
      reject: (error: unknown) => void,
    ) => {
      requests.push({ resolve, reject });
      return requestWith();
    },
    flush() {},
    sessionOpened() {},
    sessionRefused() {},
  };
  const keeper = closeWithTest(new SessionKeeper(TTL_MS, transport, () => false));
  keeper.open();
  return { keeper, requests, transport };
}

describe("SessionKeeper", () => {
  const clock = stoppedClock();

  it("offers no session that may have expired (C1)", () => {
    const { keeper, requests } = setUp();
    requests[0]?.resolve(OPENED);
    expect(keeper.currentAt(TTL_MS)?.id).to.equal(OPENED.session);
    expect(keeper.currentAt(TTL_MS + 1)).to.equal(null);
  });

  it("asks again after an outage only while a write waits for the session", () => {
    const { requests, transport } = setUp();
    const outage = new RaftKvError("UNAVAILABLE", "down");
    requests[0]?.reject(outage);
    transport.wantsSession = false;
    requests[1]?.reject(outage);
    expect(requests).to.have.length(2);
  });

  it("sends a keep-alive only after an eighth of the TTL without activity", () => {
    const { requests } = setUp();
    requests.pop()?.resolve(OPENED);
    clock.nowMs = TTL_MS / 8 - 1;
    clock.fire();
    expect(requests).to.have.length(0);
    clock.nowMs = TTL_MS / 8;
    clock.fire();
    expect(requests).to.have.length(1);
  });
});
