import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { Readers } from "../../../dist/group/reads/readers.js";

// `Readers` tracks whether clients use this replica, in which case committed entries are applied without delay. A store
// has an `onChanges` listener while a client watches.
describe("Readers", () => {
  const clock = stoppedClock();

  it("are present while a client watches", () => {
    const stores = [null, { onChanges: null }, { onChanges() {} }];
    expect(stores.map((store) => new Readers().arePresent({ store }))).to.deep.equal([false, false, true]);
  });

  it("need a reminder only while they are present, and half a second after the last request", () => {
    const readers = new Readers();
    const watched = { store: { onChanges() {} } };
    readers.noteRequest();
    clock.nowMs += 499;
    expect(readers.isReminderDue(watched)).to.equal(false);
    clock.nowMs += 1;
    expect(readers.isReminderDue(watched)).to.equal(true);
    expect(readers.isReminderDue({ store: null })).to.equal(false);
  });

  it("are present for a second after a read", () => {
    const readers = new Readers();
    readers.noteRead();
    clock.nowMs = 999;
    expect(readers.arePresent({ store: null })).to.equal(true);
    clock.nowMs = 1_000;
    expect(readers.arePresent({ store: null })).to.equal(false);
  });
});
