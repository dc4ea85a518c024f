import { expect } from "chai";
import { ClientShare } from "../../../dist/service/scheduling/client-share.js";
import { RequestScheduler } from "../../../dist/service/scheduling/request-scheduler.js";

describe("ClientShare (C5, C7)", () => {
  it("starts queued requests in order and without recursion, even if each ends synchronously", () => {
    const events: string[] = [];
    const scheduler = new RequestScheduler({ requests: 100, bytes: 1e6 });
    const share = new ClientShare(scheduler, (isFull) => events.push(isFull ? "full" : "not full"));
    for (const name of ["a", "b", "c"]) {
      share.wait(1, () => {
        share.ended();
        events.push(name);
      });
    }
    share.resume();
    share.close();
    expect(events).to.deep.equal(["full", "a", "b", "c", "not full"]);
  });
});
