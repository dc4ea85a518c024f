import { expect } from "chai";
import { logIndex, serverId, term } from "raft-ts";
import { LogRetention } from "../../../dist/group/snapshot/log-retention.js";
import { baseAt, configurationWith } from "../../support/core-values.js";

// A member that receives a snapshot sends "keepLog" to the others, so that they keep the entries after it. `lowest` is
// the lowest index so requested. `tick` takes the snapshot that this member is receiving, or null. The last argument of
// `tick` and `received` is the time.
describe("LogRetention (R35)", () => {
  it("holds the log for each member until it falls silent", () => {
    const retention = new LogRetention({ self: serverId("A"), idleMs: 100, send() {} });
    retention.received(serverId("B"), { kind: "keepLog", term: term(1), afterIndex: logIndex(5) }, 10);
    retention.received(serverId("C"), { kind: "keepLog", term: term(1), afterIndex: logIndex(8) }, 20);
    retention.received(serverId("D"), { kind: "size", term: term(1), bytes: 1 }, 20);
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
    const retention = new LogRetention({
      self: serverId("A"),
      idleMs: 100,
      send: (to, message) =>
        asked.push(message.kind === "keepLog" ? `${to}${message.afterIndex}` : message.kind),
    });
    const configuration = configurationWith("ABW", { witnesses: "W" });
    // "S7 B7" means that the sender S and the member B were asked to keep the entries after index 7.
    for (const [nowMs, expected] of [
      [100, "S7 B7"],
      [599, ""],
      [600, "S7 B7"],
    ] as const) {
      retention.tick({ from: serverId("S"), term: term(1), base: baseAt(7, configuration) }, nowMs);
      expect(asked.splice(0).join(" ")).to.equal(expected);
    }
  });
});
