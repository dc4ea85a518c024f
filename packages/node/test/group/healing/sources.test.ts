// `Sources` chooses the member to ask for a snapshot. `next(nowMs)` returns that member, or null while the previous one
// has not timed out. `heard` reports data from a member.
import { expect } from "chai";
import { serverId } from "raft-ts";
import { Sources } from "../../../dist/group/healing/sources.js";

const [FIRST, SECOND] = [serverId("a".repeat(16)), serverId("b".repeat(16))];
const IDLE_MS = 1_000;

const newSources = (): Sources =>
  new Sources({ members: () => [FIRST, SECOND], leader: () => FIRST, idleMs: IDLE_MS });

describe("Sources (R26)", () => {
  it("doubles the timeout after a stream has stalled, so that a slow sender gets through", () => {
    const sources = newSources();
    expect(sources.next(0)).to.equal(FIRST);
    sources.heard(FIRST, 0);
    expect([sources.next(999), sources.next(1_000)]).to.deep.equal([null, SECOND]);
    sources.heard(SECOND, 1_000);
    expect([sources.next(2_999), sources.next(3_000)]).to.deep.equal([null, FIRST]);
    sources.reset();
    expect(sources.next(4_000)).to.equal(FIRST);
    sources.heard(FIRST, 4_000);
    expect(sources.next(5_000), "the next healing starts with the setting").to.equal(SECOND);
  });

  it("waits for a reconnect as long as the stream has run, up to the idle timeout", () => {
    const sources = new Sources({ members: () => [FIRST, SECOND], leader: () => FIRST, idleMs: 10_000 });
    sources.next(0);
    sources.heard(FIRST, 3_000);
    sources.disconnected(FIRST, 3_000);
    expect(sources.next(5_999)).to.equal(null);
    sources.heard(FIRST, 60_000);
    sources.disconnected(FIRST, 60_000);
    expect([sources.next(69_999), sources.next(70_000)]).to.deep.equal([null, SECOND]);
    sources.disconnected(SECOND, 70_500);
    expect(sources.next(70_500), "no stream had started").to.equal(FIRST);
  });

  it("does not extend the timeout when a member is down or declines", () => {
    const sources = newSources();
    expect([sources.next(0), sources.next(2_000)]).to.deep.equal([FIRST, SECOND]);
    sources.heard(SECOND, 2_000);
    sources.lost(SECOND);
    expect(sources.next(2_500)).to.equal(FIRST);
    sources.heard(FIRST, 2_500);
    expect(sources.next(3_500)).to.equal(SECOND);
  });

  it("pauses for 200 ms between requests, even if each is declined at once", () => {
    const sources = newSources();
    sources.next(0);
    sources.lost(FIRST);
    expect([sources.next(199), sources.next(200)]).to.deep.equal([null, SECOND]);
  });

  it("is not kept waiting by data from a member that it did not ask", () => {
    const sources = newSources();
    sources.next(0);
    sources.heard(SECOND, 1_999);
    expect(sources.next(2_000)).to.equal(SECOND);
  });

  it("stays with a stream when another member declines or disconnects", () => {
    const sources = new Sources({ members: () => [FIRST, SECOND], leader: () => FIRST, idleMs: 10_000 });
    sources.next(0);
    sources.heard(FIRST, 0);
    sources.lost(SECOND);
    sources.disconnected(SECOND, 0);
    expect(sources.next(9_999)).to.equal(null);
  });
});
