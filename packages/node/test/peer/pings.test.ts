import { expect } from "chai";
import { decodePing, encodeSpacePing, encodeFitnessPing } from "../../dist/peer/pings.js";

const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(" ", ""), "hex");
const state = { priority: 7, isFit: true, isStopping: false, hasHungLately: true };
const fitness = { ...state, reachedVoters: 3, syncMs: 258, shipsFromIndex: 2 };
const report = { level: 2, headroomBytes: -2, storeBytes: 1 } as const;
const runId = "b".repeat(24);
/** Released versions send these bytes. */
const PINGS = [
  [hex("07 05 03 0102 4000000000000000"), { kind: "fitness", fitness }],
  [hex("02 c000000000000000 3ff0000000000000"), { kind: "space", report }],
  [
    hex("0000000000000002 0000000000000009"),
    { kind: "watermark", watermark: { serverId: "S", term: 2, index: 9 } },
  ],
  [Buffer.from(runId), { kind: "echoRequest", runId }],
  [Buffer.from("a".repeat(24) + runId), { kind: "echo", runId }],
] as const;

describe("the pings between members", () => {
  it("are decoded by kind", () => {
    for (const [bytes, ping] of PINGS) expect(decodePing("S", bytes)).to.deep.equal(ping);
  });

  it("keep their bytes", () => {
    const encoded = [encodeFitnessPing(fitness), encodeSpacePing(report)];
    expect(encoded).to.deep.equal(PINGS.slice(0, 2).map(([bytes]) => bytes));
  });

  it("are ignored at any other length, or with a watermark that no log reaches", () => {
    for (let length = 0; length <= 125; length += 1)
      if (PINGS.every(([bytes]) => bytes.length !== length))
        expect(decodePing("S", Buffer.alloc(length))).to.equal(null);
    expect(decodePing("S", Buffer.alloc(16, 0xff))).to.equal(null);
  });
});
