import { expect } from "chai";
import { ClientShare } from "../../../dist/service/scheduling/client-share.js";
import { RequestScheduler } from "../../../dist/service/scheduling/request-scheduler.js";

describe("a client's queued requests (C5, C7)", () => {
  it("start one after another, not one inside another, even if each ends at once", () => {
    const told: string[] = [];
    const scheduler = new RequestScheduler({ requests: 100, bytes: 1e6 });
    const share = new ClientShare(scheduler, (isFull) => told.push(isFull ? "full" : "not full"));
    for (const name of ["a", "b", "c"]) {
      share.wait(1, () => {
        share.ended();
        told.push(name);
      });
    }
    share.resume();
    share.close();
    expect(told).to.deep.equal(["full", "a", "b", "c", "not full"]);
  });
});
