import { expect } from "chai";
import { WriteBudget } from "../../../dist/service/writes/write-budget.js";
import type { BudgetedWrite } from "../../../dist/service/writes/write-budget.js";

// `WriteBudget` limits the bytes of the writes in flight, here to 10. `reserve` asks for a permit, and `give` returns
// it.

/** Builds a budget that the write "first" has used up, and for which "second" waits until 100 ms. */
function exhausted() {
  const budget = new WriteBudget(10);
  const events: string[] = [];

  function reserve(name: string, bytes = 10): BudgetedWrite {
    const write: BudgetedWrite = {
      bytes,
      command: { kind: "clock" },
      expiresAtMs: 100,
      permitted: false,
      proceed: () => events.push(name),
      refused: ({ code }) => events.push(`${name} ${code}`),
    };
    budget.reserve(write);
    return write;
  }
  const first = reserve("first");
  reserve("second");
  return { budget, events, first, reserve };
}

describe("WriteBudget (C2)", () => {
  it("lets a write proceed once a permit is returned", () => {
    const { budget, events, first } = exhausted();
    expect(events).to.deep.equal(["first"]);
    budget.give(first);
    expect(events).to.deep.equal(["first", "second"]);
  });

  it("refuses a write that overfills the queue or waits until its deadline", () => {
    const { budget, events, reserve } = exhausted();
    budget.tick(99);
    reserve("huge", 17 * 1024 * 1024);
    budget.tick(100);
    expect(events).to.deep.equal(["first", "huge OVERLOADED", "second OVERLOADED"]);
  });

  it("refuses waiting and new writes once it is closed", () => {
    const { budget, events, reserve } = exhausted();
    budget.close();
    reserve("late");
    expect(events).to.deep.equal(["first", "second UNAVAILABLE", "late UNAVAILABLE"]);
  });
});
