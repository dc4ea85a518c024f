import { expect } from "chai";
import { HistoryRecorder, checkStreams, formatHistory, parseHistory } from "@raftkv/checker";
import type { Answer, Invocation, NumberedRecord, StreamOperation } from "@raftkv/checker";

type Step = readonly [Invocation, Answer | "fail" | "unknown"];

/** Appends one record per character of `bodies`. `answer` is the first sequence number, or null for a refusal. */
const publish = (bodies: string, answer: number | null | "fail" | "unknown", more = {}): Step => [
  { op: "publish", key: "s", bodies: bodies.split(""), writer: null, matchSeq: null, fence: null, ...more },
  typeof answer === "string" ? answer : { first: answer },
];
/** Reads the stream. "0a 1b" means that record 0 had the body "a", and record 1 the body "b". */
const consume = (records: string, more = {}): Step => [
  { op: "consume", key: "s", from: 0, toTail: true, ...more },
  {
    records: (records.match(/\d+\w/g) ?? []).map((one): NumberedRecord => [
      Number(one.slice(0, -1)),
      one.slice(-1),
    ]),
  },
];
const trim = (seq: number, answer: Step[1] = {}): Step => [{ op: "trim", key: "s", seq }, answer];
const fence = (token: string, answer: Step[1] = {}): Step => [
  { op: "fence", key: "s", fence: token },
  answer,
];

/** Builds a sequential history, in which each step ends before the next is called. */
function historyOf(steps: readonly Step[]): StreamOperation[] {
  const recorder = new HistoryRecorder();
  for (const [process, [invocation, answer]] of steps.entries()) {
    const id = recorder.call(process, invocation);
    if (typeof answer === "string") recorder[answer](id);
    else recorder.ok(id, answer);
  }
  return recorder.history() as StreamOperation[];
}

const RIGHT: Record<string, Step[]> = {
  "batches that are read whole": [publish("ab", 0), publish("c", 2, { matchSeq: 2 }), consume("0a 1b 2c")],
  "an append of unknown outcome that is there": [
    publish("ab", "unknown"),
    publish("c", 2),
    consume("0a 1b 2c"),
  ],
  "an append of unknown outcome that is absent": [publish("ab", "unknown"), publish("c", 0), consume("0c")],
  "an append of unknown outcome that was trimmed unseen": [
    publish("ab", "unknown"),
    publish("c", 2),
    trim(2),
    consume("2c"),
  ],
  "a trim of unknown outcome": [publish("ab", 0), trim(1, "unknown"), consume("0a 1b"), consume("1b")],
  "a reader that has not reached the tail": [publish("ab", 0), consume("0a", { toTail: false })],
  "an old fence that may have come late": [
    fence("x", "unknown"),
    fence("y"),
    publish("a", 0, { fence: "x" }),
    consume("0a"),
  ],
};

const WRONG: [kind: string, what: string, steps: Step[]][] = [
  ["lost", "an acknowledged record", [publish("a", 0), publish("b", 1), consume("0a")]],
  ["lost", "a record that was read before", [publish("ab", "unknown"), consume("0a 1b"), consume("")]],
  ["differs", "a number that is given twice", [publish("a", 0), publish("b", 0), consume("0b")]],
  ["differs", "half of a batch", [publish("ab", "unknown"), publish("c", 1), consume("0a 1c")]],
  ["repeated", "a retry that appended again", [publish("a", 1), consume("0a 1a")]],
  ["repeated", "a record that a reader gets twice", [publish("ab", 0), consume("0a 0a 1b")]],
  [
    "skipped",
    "a record that a reader misses",
    [publish("abc", 0), trim(1), consume("2c", { toTail: false })],
  ],
  ["unexpected", "a record that failed", [publish("a", "fail"), consume("0a")]],
  ["unexpected", "a record that was refused", [publish("a", null), consume("0a")]],
  ["unexpected", "a record of the future", [consume("0a"), publish("a", "unknown")]],
  ["gap", "a number that is left out", [publish("a", 0), publish("b", 2), consume("2b", { from: 2 })]],
  ["trimmed", "a record after its trim", [publish("ab", 0), trim(1), consume("0a 1b")]],
  ["out of order", "an append before an earlier one", [publish("a", 1), publish("b", 0), consume("0b 1a")]],
  [
    "out of order",
    "a writer's appends",
    [publish("a", "unknown", { writer: "w" }), publish("b", 0, { writer: "w" }), consume("0b 1a")],
  ],
  ["condition", "a wrong number", [publish("a", 0, { matchSeq: 1 }), consume("0a")]],
  ["condition", "an old fence", [fence("x"), fence("y"), publish("a", 0, { fence: "x" }), consume("0a")]],
];

describe("checkStreams", () => {
  for (const [what, steps] of Object.entries(RIGHT)) {
    it(`accepts ${what}`, () => {
      expect(checkStreams(historyOf(steps))).to.deep.include({ ok: true, findings: [] });
    });
  }

  for (const [kind, what, steps] of WRONG) {
    it(`finds "${kind}" in ${what}`, () => {
      const { findings, ok } = checkStreams(historyOf(steps));
      expect(ok).to.equal(false);
      expect(findings.map((finding) => finding.kind)).to.include(kind);
    });
  }

  it("is not ok if no record was read, since such a history proves nothing", () => {
    expect(checkStreams(historyOf([publish("a", 0)]))).to.deep.include({ ok: false, findings: [] });
  });

  it("has histories that survive formatHistory and parseHistory", () => {
    const history = historyOf([fence("x"), publish("ab", 0), trim(1), consume("1b")]);
    expect(parseHistory(formatHistory(history))).to.deep.equal(history);
  });
});
