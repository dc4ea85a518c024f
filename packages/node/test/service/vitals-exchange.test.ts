import { LOG_FORMAT } from "@raftkv/fsm";
import { ProtocolError, decodeDataMessage } from "@raftkv/protocol";
import type { VitalsMessage } from "@raftkv/protocol";
import { expect } from "chai";
import { serverId } from "raft-ts";
import { VitalsExchange } from "../../dist/service/vitals/vitals-exchange.js";

/** The smallest valid vitals, which are a member's report on itself. */
const REPORT = {
  status: { name: "n2" },
  boundsMs: [],
  marks: [],
  members: [],
  samples: [],
  nowMs: 0,
  wallMs: 0,
};

describe("VitalsExchange (C6)", () => {
  it("throws ProtocolError for a member's report that lacks any top-level field", () => {
    const asked: VitalsMessage[] = [];
    const exchange = new VitalsExchange({
      formation: { record: { name: "n1" }, members: [{ name: "n2", serverId: "b" }] },
      peers: {
        logFormatOf: () => LOG_FORMAT,
        send: (_to: string, _lane: string, bytes: Buffer) =>
          asked.push(decodeDataMessage(bytes) as VitalsMessage),
      },
      authority: { forAnybody: (text: string) => text },
      group: () => null,
      // This node's own report never comes, so the test needs none of its parts.
      status: () => new Promise(() => {}),
    } as never);
    void exchange.gather(0);
    const answer = (report: object) => () =>
      exchange.received(serverId("b"), {
        ...asked[0],
        kind: "vitalsResponse",
        json: JSON.stringify(report),
      } as VitalsMessage);
    for (const field of Object.keys(REPORT))
      expect(answer({ ...REPORT, [field]: undefined }), field).to.throw(ProtocolError);
    expect(answer(REPORT)).not.to.throw();
  });
});
