import { RaftKvError } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/protocol/timers";
import { expect } from "chai";
import { Declarations } from "../../dist/queue/declarations.js";

// `Declarations` limits how many `queue.schedule()` calls of a client run at once. Here 70 calls are made, and the
// last is aborted while it waits. `started` has a function for each started call, which makes it fail.
describe("Declarations (C19)", () => {
  it("runs 64 at once, gives an aborted one no place, and admits all in an outage", async () => {
    const [declarations, aborting] = [new Declarations(), new AbortController()];
    const started: ((error: Error) => void)[] = [];
    for (let at = 0; at < 70; at += 1)
      declarations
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
    // An outage starts all the rest, except the aborted call.
    started[1]?.(new RaftKvError("UNAVAILABLE", ""));
    await nextTurn();
    expect(started).to.have.length(69);
  });
});
