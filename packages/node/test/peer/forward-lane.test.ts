import { Socket } from "node:net";
import { standIn } from "@raftkv/kit";
import { expect } from "chai";
import { ForwardLane } from "../../dist/peer/forward-lane.js";
import type { ForwardEnds } from "../../dist/peer/forward-lane.js";
import type { Dialling } from "../../dist/peer/member-lane.js";
import { originOfSocket } from "../../dist/auth/login.js";

describe("ForwardLane", () => {
  it("does not dial a member that is disconnected", () => {
    const untouched = new Proxy(
      {},
      { get: (_target, name) => expect.fail(`it dials, and asks for ${String(name)}`) },
    );
    const lane = new ForwardLane(untouched as Dialling, () => untouched as ForwardEnds);
    expect(lane.open()).to.equal(false);
    lane.found("127.0.0.1:0");
    expect(() => lane.open()).to.throw("it dials");
    lane.close();
    expect(lane.open()).to.equal(false);
  });

  it("relays no client while the member is disconnected", () => {
    const lane = new ForwardLane({} as Dialling, () => ({}) as ForwardEnds);
    expect(lane.relay({ client: originOfSocket(new Socket(), []), key: "" })).to.equal(null);
  });

  it("dials only once, however often it is opened", () => {
    const warnings: string[] = [];
    const logger = { warn: (_facts: object, message: string) => warnings.push(message) };
    const lane = new ForwardLane(standIn({ certificates: null, logger }), () => ({}) as ForwardEnds);
    // Each attempt to dial an invalid address fails at once, with a warning.
    lane.found("no address");
    expect([lane.open(), lane.open()]).to.deep.equal([false, false]);
    expect(warnings).to.have.length(1);
  });
});
