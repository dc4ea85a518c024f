import { expect } from "chai";
import { OwnSession } from "../../../dist/service/forward/own-session.js";
import type { WriteCall } from "../../../dist/service/forward/call.js";
import { standIn } from "../../support/stand-in.js";

// `OwnSession` is the session, here with id 7, in which a node forwards writes so that each takes effect once. All
// writes with a number below `answeredBelow` have ended.
describe("OwnSession (F3)", () => {
  it("numbers its writes, and confirms only those below the oldest open one", () => {
    const session = new OwnSession(7);
    for (const number of [1, 2, 3]) {
      const call = standIn<WriteCall>({});
      session.add(call);
      expect(call).to.deep.equal({ session: 7, number });
    }
    // The writes end in the order 2, 1, 3.
    for (const [number, answeredBelow] of [
      [2, 1],
      [1, 3],
      [3, 4],
    ]) {
      session.remove(standIn({ session: 7, number }));
      expect(session.answeredBelow).to.equal(answeredBelow);
    }
  });

  it("ignores the end of a write of an earlier session", () => {
    const session = new OwnSession(7);
    session.add(standIn({}));
    session.remove(standIn({ session: 6, number: 1 }));
    expect(session.answeredBelow).to.equal(1);
  });
});
