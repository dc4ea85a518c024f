import { RaftKvError } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { Slots } from "../../dist/requests/slots.js";

// `Slots` limits how many calls, such as those of `queue.schedule()`, run at once. Here 70 calls are made, and the
// last is aborted while it waits. `started` has a function for each started call, which makes it fail.
describe("Slots (C19)", () => {
  it("runs 64 at once, gives an aborted one no place, and admits all in an outage", async () => {
    const [slots, aborting] = [new Slots(64), new AbortController()];
    const started: ((error: Error) => void)[] = [];
    for (let at = 0; at < 70; at += 1)
      slots
        .run(
          () => new Promise((_, reject) => void started.push(reject)),
          at === 69 ? { signal: aborting.signal } : {},
        )
        .catch(() => {});
    aborting.abort();
    await nextTurn();
    expect(started).to.have.length(64);
    // An ordinary failure frees one place.
    started[0]?.(new RaftKvError("INVALID_ARGUMENT", ""));
    await nextTurn();
    expect(started).to.have.length(65);
    // So does a refusal at a rate.
    started[2]?.(new RaftKvError("QUOTA_EXCEEDED", "", { retryAfterMs: 1_000 }));
    await nextTurn();
    expect(started).to.have.length(66);
    // An outage starts all the rest, except the aborted call.
    started[1]?.(new RaftKvError("UNAVAILABLE", ""));
    await nextTurn();
    expect(started).to.have.length(69);
  });
});
