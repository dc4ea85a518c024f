import { expect } from "chai";
import { TestLog } from "../support/log.js";
import { put, putWith, removeDirectories } from "../support/machine.js";
import { addUser, change, outcome, range } from "./support.js";

describe("a session from before authentication was on (A5)", () => {
  let log: TestLog;
  let place: { session: number; number: number; answeredBelow: number; user: number };

  beforeEach(async () => {
    log = await TestLog.open();
    const first = { session: await log.openSession(), number: 1, answeredBelow: 1 };
    await log.apply(put("a", "secret"));
    await log.apply(putWith("a", "2", { wantPrevious: true }), first);
    await addUser(log, "root");
    place = { ...first, user: await addUser(log, "bob") };
    const permission = { access: "readwrite", range: range("b", "c") } as const;
    await change(log, { kind: "roleAllow", name: "bob", permission });
    await change(log, { kind: "enable" });
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  it("gives its kept answer to nobody who guesses it", async () => {
    expect(outcome(await log.apply(put("b", "1"), { ...place, number: 2 }))).to.equal("SESSION_EXPIRED");
    expect(outcome(await log.apply(put("b", "1"), place))).to.equal("SESSION_EXPIRED");
  });

  it("goes on for a client that has all its answers, which are forgotten", async () => {
    expect(outcome(await log.apply(put("b", "1"), { ...place, number: 2, answeredBelow: 2 }))).to.equal(
      "put",
    );
    expect(outcome(await log.apply(put("b", "1"), place))).to.equal("OUTCOME_UNKNOWN");
  });

  it("goes on for a member, whatever is under way", async () => {
    const forwarded = { ...place, number: 2, isForwarded: true };
    expect(outcome(await log.apply(put("b", "1"), forwarded))).to.equal("put");
  });
});
