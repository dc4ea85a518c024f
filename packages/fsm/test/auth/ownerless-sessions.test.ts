import { expect } from "chai";
import { TestLog } from "../support/log.js";
import { put, putWith, removeDirectories } from "../support/machine.js";
import { addUser, change, outcome, range } from "./support.js";

describe("a session that was opened before authentication was enabled (A5)", () => {
  let log: TestLog;
  let place: { session: number; number: number; answeredBelow: number; user: number };

  // The session keeps an unacknowledged result with the value "secret", which bob may not read. `place` is the envelope
  // with which bob would retry that request.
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

  it("is refused to a user who does not acknowledge its stored result", async () => {
    expect(outcome(await log.apply(put("b", "1"), { ...place, number: 2 }))).to.equal("SESSION_EXPIRED");
    expect(outcome(await log.apply(put("b", "1"), place))).to.equal("SESSION_EXPIRED");
  });

  it("can be claimed by a request that acknowledges all results, which discards them", async () => {
    expect(outcome(await log.apply(put("b", "1"), { ...place, number: 2, answeredBelow: 2 }))).to.equal(
      "put",
    );
    expect(outcome(await log.apply(put("b", "1"), place))).to.equal("OUTCOME_UNKNOWN");
  });

  it("accepts a write that a member forwards, even with unacknowledged results", async () => {
    const forwarded = { ...place, number: 2, isForwarded: true };
    expect(outcome(await log.apply(put("b", "1"), forwarded))).to.equal("put");
  });
});
