import { expect } from "chai";
import { judge } from "../../dist/peer/judge.js";
import type { Hello, Presence, Verdict } from "../../dist/peer/judge.js";

const RUNS = ["a", "b"].map((runId) => ({ serverId: "S", advertisePeer: "n1:1", runId }));
const MEMBERS: Presence[] = [
  { state: "outOfReach" },
  ...RUNS.flatMap((incarnation) =>
    (["atRecordedAddress", "elsewhere"] as const).map((state) => ({ state, incarnation })),
  ),
];
const HELLOS: Hello[] = RUNS.flatMap((incarnation) =>
  Array.from({ length: 32 }, (_, bits) => ({
    incarnation,
    isFromRecordedAddress: (bits & 1) !== 0,
    isCliProbe: (bits & 2) !== 0,
    isProvenClone: (bits & 4) !== 0,
    isBelowItsWatermark: (bits & 8) !== 0,
    wouldStopThisNode: (bits & 16) !== 0,
  })),
);

/** Returns every verdict that a member gives in the situations that match. */
function verdicts(matches: (hello: Hello, member: Presence) => boolean): Verdict[] {
  const all = MEMBERS.flatMap((member) =>
    HELLOS.filter((hello) => matches(hello, member)).map((hello) => judge("member", member, hello)),
  );
  return [...new Set(all)].sort();
}

const isSecondRun = (hello: Hello, member: Presence): boolean =>
  !hello.isFromRecordedAddress && "incarnation" in member && member.incarnation !== hello.incarnation;

describe("the judge of hellos, in every situation (R41)", () => {
  it("believes the run at the recorded address", () => {
    expect(verdicts((hello) => hello.isFromRecordedAddress)).to.deep.equal(["believe"]);
  });

  it("believes no second run", () => {
    expect(verdicts(isSecondRun)).to.deep.equal(["answerOnly", "refuse", "refuseAsClone"]);
  });

  it("believes no proven copy while its member is down", () => {
    const found = verdicts(
      (hello, { state }) => hello.isProvenClone && !hello.isFromRecordedAddress && state === "outOfReach",
    );
    expect(found).to.deep.equal(["answerOnly", "refuse"]);
  });

  it("calls a run a copy only with a proof, and while its member answers at the recorded address", () => {
    expect(
      verdicts((hello, { state }) => !hello.isProvenClone || state !== "atRecordedAddress"),
    ).not.to.include("refuseAsClone");
  });

  it("does not stop for a caller before it has dialled the member", () => {
    expect(
      verdicts(
        (hello, { state }) =>
          hello.wouldStopThisNode && !hello.isFromRecordedAddress && state === "outOfReach",
      ),
    ).not.to.include("believe");
  });

  it("shows an outdated run its watermark if it cannot be told that it is a copy (R27)", () => {
    const found = verdicts(
      (hello, member) =>
        isSecondRun(hello, member) && member.state === "elsewhere" && hello.isBelowItsWatermark,
    );
    expect(found).to.deep.equal(["answerOnly"]);
  });
});
