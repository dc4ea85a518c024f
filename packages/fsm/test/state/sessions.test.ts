// `Sessions` keeps each result until its client acknowledges it, so that a retry gets the same answer (F3).
import { DEFAULT_SETTINGS, NO_SESSION } from "@raftkv/fsm";
import type { CommandResult, Settings } from "@raftkv/fsm";
import { expect } from "chai";
import { refused } from "../../dist/command/result.js";
import { Sessions } from "../../dist/state/sessions.js";
import type { Session } from "../../dist/state/sessions.js";

const TTL_MS = 1_000;
const REVISION = 5;

/** The result of an undo counts as one byte per verdict. */
const resultOfBytes = (bytes: number): CommandResult => ({
  kind: "undo",
  revision: REVISION,
  verdicts: Array.from({ length: bytes }, () => "done" as const),
});

/** Opens two sessions. The test may change the returned `settings`. */
function setUp(limits: Partial<Settings> = {}) {
  const settings = { ...DEFAULT_SETTINGS, ...limits };
  const sessions = new Sessions();
  const open = (id: number) => {
    sessions.open(id, TTL_MS, 0);
    return sessions.find(id) as Session;
  };
  const record = (session: Session, number: number, result = resultOfBytes(0)) =>
    sessions.record(session, number, result, REVISION, settings);
  const answerTo = (session: Session, number: number) =>
    sessions.answerTo(session, { ...NO_SESSION, number }, settings);
  /** Records a result as the session's next one, and returns whether a retry gets all of it. */
  const keeps = (session: Session, bytes: number) => {
    const number = session.results.end;
    record(session, number, resultOfBytes(bytes));
    return answerTo(session, number)?.kind !== "notKept";
  };
  return { sessions, settings, one: open(1), other: open(2), record, answerTo, keeps };
}

describe("Sessions", () => {
  it("keeps a result up to the size limit for one result", () => {
    const { one, keeps } = setUp({ resultBytesMax: 10 });
    expect(keeps(one, 10)).to.equal(true);
    expect(keeps(one, 11)).to.equal(false);
  });

  it("keeps results up to the size limit for all sessions, and empty ones even beyond it", () => {
    const { settings, one, other, keeps } = setUp({ allResultBytesMax: 10 });
    expect(keeps(one, 6)).to.equal(true);
    expect(keeps(other, 5)).to.equal(false);
    expect(keeps(other, 4)).to.equal(true);
    settings.allResultBytesMax = 1;
    expect(keeps(other, 0)).to.equal(true);
  });

  it("spends no room on a command without a number, or on one that has closed its session", () => {
    const { sessions, one, other, record, keeps } = setUp({ allResultBytesMax: 10 });
    record(one, 0, resultOfBytes(1));
    sessions.close(other.id);
    record(other, 1, resultOfBytes(1));
    expect(keeps(one, 10)).to.equal(true);
  });

  it("lets one session's unacknowledged numbers reach the limit for all sessions", () => {
    const { one, answerTo } = setUp({ allResultsMax: 4 });
    expect(answerTo(one, 4)).to.equal(null);
    expect(answerTo(one, 5)).to.include({ code: "OVERLOADED" });
  });

  it("admits beyond that limit a session's fair share, and a number that fills a gap", () => {
    const { one, other, record, answerTo } = setUp({ allResultsMax: 4, sessionsMax: 4 });
    record(one, 4);
    expect(answerTo(other, 1)).to.equal(null);
    record(other, 1);
    expect(answerTo(other, 2)).to.include({ code: "OVERLOADED" });
    expect(answerTo(one, 3)).to.equal(null);
  });

  it("refuses the successor of a refused command, unless it acknowledges that refusal", () => {
    const { sessions, one, record } = setUp();
    record(one, 1, refused("KEY_NOT_FOUND"));
    const successor = { session: one.id, number: 2, predecessor: 1, answeredBelow: 1 };
    expect(sessions.predecessorRefusal(one, successor)).to.include({ code: "PREDECESSOR_FAILED" });
    expect(sessions.predecessorRefusal(one, { ...successor, answeredBelow: 2 })).to.equal(null);
  });

  it("closes a session once, and leaves the others open", () => {
    const { sessions, one, other } = setUp();
    sessions.close(other.id);
    sessions.close(other.id);
    expect(sessions.find(other.id)).to.equal(null);
    expect(sessions.find(one.id)).to.equal(one);
  });

  it("encodes no owners while no session has one, as older versions do", () => {
    const { sessions, one } = setUp();
    expect(sessions.ownersPiece()).to.equal(null);
    one.owner = 7;
    expect(sessions.ownersPiece()).not.to.equal(null);
  });
});
