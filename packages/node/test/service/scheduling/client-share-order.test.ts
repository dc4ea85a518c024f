import { expect } from "chai";
import { ClientShare } from "../../../dist/service/scheduling/client-share.js";
import { standIn } from "../../support/stand-in.js";

// `ClientShare` starts one client's requests in order, while the fake scheduler's `window` has room. `tryStart(bytes,
// arrivedMs)` starts one at once if it can, `wait(bytes, start)` queues one, and `ended` finishes one. The share
// reports "full" while requests wait, and is "light" while it has only few and small ones.

function clientWithRoomFor(requests: number) {
  const events: string[] = [];
  const window = {
    room: requests,
    get hasRoom() {
      return this.room > 0;
    },
    began() {
      this.room -= 1;
    },
    ended() {
      this.room += 1;
    },
    frameReceived() {},
    beginThrottling() {},
    waitForThrottle() {},
    noMore() {},
    close() {},
  };
  const share = new ClientShare(standIn({ window: () => window }), (isFull) =>
    events.push(isFull ? "full" : "free"),
  );
  return { events, share, window };
}

describe("ClientShare's order (C5, C7)", () => {
  it("starts waiting requests in order, and lets none overtake them", () => {
    const { events, share, window } = clientWithRoomFor(0);
    share.resume();
    for (const name of ["a", "b", "c"]) share.wait(1, () => events.push(name));
    window.room = 1;
    expect(share.tryStart(1, 0)).to.equal(false);
    share.resume();
    expect(events).to.deep.equal(["full", "a"]);
    share.ended();
    share.ended();
    expect(events).to.deep.equal(["full", "a", "b", "c", "free"]);
  });

  it("is light with up to 64 requests", () => {
    const { share } = clientWithRoomFor(100);
    for (let count = 1; count <= 65; count += 1) {
      share.tryStart(128 * 1024 - 1, 0);
      expect(share.isLight).to.equal(count <= 64);
    }
  });

  it("is not light from a request of 128 KiB until it is idle", () => {
    const { share } = clientWithRoomFor(100);
    share.tryStart(128 * 1024, 0);
    share.tryStart(1, 0);
    share.ended();
    expect(share.isLight).to.equal(false);
    share.ended();
    expect(share.isLight).to.equal(true);
  });

  it("does nothing more once a request has closed it", () => {
    const { events, share, window } = clientWithRoomFor(2);
    share.wait(1, () => share.close());
    share.wait(1, () => events.push("late"));
    share.resume();
    share.ended();
    expect([events, window.room]).to.deep.equal([["full"], 1]);
  });
});
