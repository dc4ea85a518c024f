import { expect } from "chai";
import { judge } from "../../dist/peer/judge.js";
import type { Hello, Presence, Verdict } from "../../dist/peer/judge.js";

const OLD_VERSION = { serverId: "S", advertisePeer: "old:1" };
const RUNS = [OLD_VERSION, ...["a", "b"].map((runId) => ({ ...OLD_VERSION, advertisePeer: "new:1", runId }))];
const MEMBERS: Presence[] = [
  { state: "outOfReach" },
  ...RUNS.flatMap((run) => (["atRecordedAddress", "elsewhere"] as const).map((state) => ({ state, run }))),
];
const HELLOS: Hello[] = RUNS.flatMap((run) =>
  Array.from({ length: 32 }, (_, bits) => ({
    run,
    isFromRecordedAddress: (bits & 1) !== 0,
    isCliProbe: (bits & 2) !== 0,
    isProvenCopy: (bits & 4) !== 0,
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
  !hello.isFromRecordedAddress && "run" in member && member.run !== hello.run;

describe("the judge of hellos, in every situation (R41)", () => {
  it("believes the run at the recorded address", () => {
    expect(verdicts((hello) => hello.isFromRecordedAddress)).to.deep.equal(["admit", "stop"]);
  });

  it("believes no second run", () => {
    expect(verdicts(isSecondRun)).to.deep.equal([
      "answerOnly",
      "refuseAndDial",
      "refuseAndProve",
      "refuseAsCopy",
    ]);
  });

  it("believes no proven copy while its member is down", () => {
    const found = verdicts(
      (hello, { state }) => hello.isProvenCopy && !hello.isFromRecordedAddress && state === "outOfReach",
    );
    expect(found).to.deep.equal(["answerOnly", "refuseAndDial"]);
  });

  it("calls a run a copy only with a proof, and while its member answers at the recorded address", () => {
    expect(
      verdicts((hello, { state }) => !hello.isProvenCopy || state !== "atRecordedAddress"),
    ).not.to.include("refuseAsCopy");
  });

  it("does not stop for a caller before it has dialled the member", () => {
    expect(
      verdicts((hello, { state }) => !hello.isFromRecordedAddress && state === "outOfReach"),
    ).not.to.include("stop");
  });

  it("never admits a hello that shows this node to be an older copy (R27)", () => {
    expect(verdicts((hello) => hello.wouldStopThisNode)).not.to.include("admit");
  });

  it("shows an outdated run of a version without run ids its watermark (R27)", () => {
    const found = verdicts(
      (hello, member) => isSecondRun(hello, member) && hello.run === OLD_VERSION && hello.isBelowItsWatermark,
    );
    expect(found).to.deep.equal(["answerOnly"]);
  });
});
