import { expect } from "chai";
import type { ServerId } from "raft-ts";
import { LogRetention } from "../../../dist/group/snapshot/log-retention.js";
import { standIn } from "../../support/stand-in.js";

// A member that receives a snapshot sends "keepLog" to the others, so that they keep the entries after it. `lowest` is
// the lowest index so requested. `tick` takes the snapshot that this member is receiving, or null. The last argument of
// `tick` and `received` is the time.
describe("LogRetention (R35)", () => {
  it("holds the log for each member until it falls silent", () => {
    const retention = new LogRetention(standIn({ idleMs: 100 }));
    retention.received("B" as ServerId, standIn({ kind: "keepLog", afterIndex: 5 }), 10);
    retention.received("C" as ServerId, standIn({ kind: "keepLog", afterIndex: 8 }), 20);
    retention.received("D" as ServerId, standIn({ kind: "chunk" }), 20);
    for (const [nowMs, lowest] of [
      [109, 5],
      [110, 8],
      [120, Infinity],
    ] as const) {
      retention.tick(null, nowMs);
      expect(retention.lowest).to.equal(lowest);
    }
  });

  it("asks the sender and the other data members twice a second while a snapshot arrives", () => {
    const asked: string[] = [];
    const retention = new LogRetention(
      standIn({
        self: "A",
        send: (to: string, { afterIndex }: { afterIndex: number }) => asked.push(`${to}${afterIndex}`),
      }),
    );
    const configuration = { voters: ["A", "B", "W"], witnesses: ["W"], learners: [], outgoing: [] };
    // "S7 B7" means that the sender S and the member B were asked to keep the entries after index 7.
    for (const [nowMs, expected] of [
      [100, "S7 B7"],
      [599, ""],
      [600, "S7 B7"],
    ] as const) {
      retention.tick(standIn({ from: "S", base: { index: 7, configuration } }), nowMs);
      expect(asked.splice(0).join(" ")).to.equal(expected);
    }
  });
});
