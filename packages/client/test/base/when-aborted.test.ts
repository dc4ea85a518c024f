import { getEventListeners } from "node:events";
import { expect } from "chai";
import { whenAborted } from "../../dist/base/when-aborted.js";

// `whenAborted(signal, listener)` subscribes to an abort, and returns a function that unsubscribes.
describe("whenAborted", () => {
  it("shares one event listener, and removes it with the last subscriber", () => {
    const { signal } = new AbortController();
    const counts = [1, 2, 3]
      .map(() => whenAborted(signal, () => {}))
      .map((unsubscribe) => {
        unsubscribe();
        return getEventListeners(signal, "abort").length;
      });
    expect(counts).to.deep.equal([1, 1, 0]);
  });

  it("calls only the current subscribers", () => {
    const controller = new AbortController();
    const called: string[] = [];
    whenAborted(controller.signal, () => called.push("former"))();
    whenAborted(controller.signal, () => called.push("current"));
    controller.abort();
    expect(called).to.deep.equal(["current"]);
  });
});
