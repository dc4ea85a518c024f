import { codeOf, standIn } from "@raftkv/kit";
import { expect } from "chai";
import { Calendar } from "../../../dist/queue/schedules/calendar.js";
import { Layout, encodeJob } from "../../../dist/queue/layout.js";
import {
  declareSchedule,
  decodeSchedule,
  doubtAbout,
  encodeSchedule,
  listSchedules,
} from "../../../dist/queue/schedules/schedules.js";
import type { StoredSchedule } from "../../../dist/queue/schedules/schedules.js";
import { fakeCluster } from "../../support/fake-cluster.js";
import { withFakeNodes } from "../../support/help.js";

// A schedule is a key that holds a cron expression, the next time at which it is due, and the job to add then.
// It is stored as the JSON header [cron, timeZone, nextAtMs, ...earlier, lastId], a newline, and the job. `earlier` is
// set if the expression changed while a time was due, as [times missed, time of the change]. `lastId` is its last job.

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const NOW_MS = Date.UTC(2030, 0, 1, 12);
const LAYOUT = new Layout("q");
const HOURLY = { cron: "0 * * * *", timeZone: "UTC", job: Buffer.from("job") };
const EVERY_MINUTE = { ...HOURLY, cron: "* * * * *" };

/** Fakes a queue with at most one schedule, at `NOW_MS`. The first `conflicts` writes find the key changed. */
function setUp(existing: StoredSchedule | null, { conflicts = 0 } = {}) {
  let value = existing === null ? null : encodeSchedule(existing);
  let writes = 0;
  const then = ({ op }: { op: { value: Uint8Array } }) => ({
    async commit() {
      writes += 1;
      if (writes > conflicts) value = op.value;
      return { succeeded: writes > conflicts };
    },
  });
  const client = {
    get: async () => (value === null ? null : { value, modRevision: 1 }),
    txn: () => ({ if: () => ({ then }) }),
  };
  const clock = { isFresh: true, latestMs: NOW_MS };
  const context = { calendar: new Calendar(), client, clock, layout: LAYOUT };
  return {
    declare: (declaration: typeof HOURLY) => declareSchedule(standIn(context), "name", declaration, {}),
    stored: () => decodeSchedule(value ?? expect.fail("no schedule is stored")),
  };
}

describe("a stored schedule", () => {
  it("keeps all its fields", () => {
    for (const fields of [
      { nextAtMs: null, earlier: undefined, lastId: undefined },
      { nextAtMs: 5, earlier: [2, 9] as const, lastId: undefined },
      { nextAtMs: 5, earlier: undefined, lastId: "last" },
    ]) {
      const schedule = { ...HOURLY, ...fields };
      expect(decodeSchedule(encodeSchedule(schedule))).to.deep.equal(schedule);
    }
  });

  it("has no optional fields in its header unless they are set", () => {
    const value = encodeSchedule({ ...HOURLY, nextAtMs: 5 });
    expect(Buffer.from(value).toString()).to.equal('["0 * * * *","UTC",5]\njob');
  });

  it("is due and has no expression if its header is damaged", () => {
    for (const header of ["junk", "{}", '[1,"UTC",5]', '["* * * * *",1,5]', '["* * * * *","UTC","5"]'])
      expect(decodeSchedule(Buffer.from(`${header}\njob`)), header).to.include({ cron: "", nextAtMs: 0 });
  });

  it("loses only the optional fields that have a wrong type", () => {
    const schedule = decodeSchedule(Buffer.from('["* * * * *","UTC",5,2,"x",7]\njob'));
    expect(schedule).to.include({ nextAtMs: 5, earlier: undefined, lastId: undefined });
  });
});

describe("doubtAbout", () => {
  it("warns of an expression that would mean other times in AWS or Quartz", () => {
    expect(doubtAbout("0 12 ? * 2")).to.match(/AWS, but the weekday 1 is Monday/);
    expect(doubtAbout("0 12 ? * MON *")).to.match(/AWS, but six fields/);
    expect(doubtAbout("0 12 1 * ? *")).to.match(/AWS, but six fields/);
    expect(doubtAbout("0 0 12 ? * 2")).to.match(/Quartz, but the weekday 1 is Monday/);
  });

  it("accepts a weekday that is named, or that comes without a question mark", () => {
    for (const cron of ["0 12 ? * MON", "0 12 * * 2", "0 0 12 ? * MON", "0 0 12 * * 2"])
      expect(doubtAbout(cron), cron).to.equal(null);
  });
});

describe("declareSchedule (C19)", () => {
  it("creates a schedule at its next time, and tries again after a conflict", async () => {
    const { declare, stored } = setUp(null, { conflicts: 1 });
    expect(await declare(HOURLY)).to.equal(true);
    expect(stored().nextAtMs).to.equal(NOW_MS + HOUR_MS);
    expect(await declare(HOURLY)).to.equal(false);
  });

  it("refuses an expression that has no time in the future", async () => {
    const february30 = { ...HOURLY, cron: "0 0 30 2 *" };
    expect(await codeOf(setUp(null).declare(february30))).to.equal("INVALID_ARGUMENT");
  });

  it("keeps the times if only the job changes", async () => {
    const times = { nextAtMs: NOW_MS + 5 * HOUR_MS, earlier: [2, 9] as const };
    const { declare, stored } = setUp({ ...HOURLY, ...times });
    const job = Buffer.from("another job");
    expect(await declare({ ...HOURLY, job })).to.equal(true);
    expect(stored()).to.deep.include({ ...times, job });
  });

  it("computes the next time again if the expression or the time zone changes", async () => {
    for (const { declaration, nextAtMs } of [
      { declaration: EVERY_MINUTE, nextAtMs: NOW_MS + MINUTE_MS },
      // India is five and a half hours ahead of UTC.
      { declaration: { ...HOURLY, timeZone: "Asia/Kolkata" }, nextAtMs: NOW_MS + 30 * MINUTE_MS },
    ]) {
      const { declare, stored } = setUp({ ...HOURLY, nextAtMs: NOW_MS + HOUR_MS });
      expect(await declare(declaration)).to.equal(true);
      expect(stored().nextAtMs).to.equal(nextAtMs);
    }
  });

  it("keeps a time that is due, and counts the times that the old expression has missed", async () => {
    for (const missed of [0, 2]) {
      const nextAtMs = NOW_MS - missed * HOUR_MS;
      const { declare, stored } = setUp({ ...HOURLY, nextAtMs });
      await declare(EVERY_MINUTE);
      expect(stored()).to.deep.include({ nextAtMs, earlier: [missed, NOW_MS] });
    }
  });

  it("does not keep the time 0 of a damaged schedule", async () => {
    const { declare, stored } = setUp({ ...HOURLY, cron: "", nextAtMs: 0 });
    await declare(HOURLY);
    expect(stored().nextAtMs).to.equal(NOW_MS + HOUR_MS);
  });
});

describe("listSchedules", () => {
  withFakeNodes();

  it("shows overlap only for a schedule that has turned it off", async () => {
    const header = { id: null, failed: 0, attempts: 1, backoffMs: 0, error: null, diedAtMs: null };
    const job = { ...header, data: Buffer.from("1") };
    const entryOf = (name: string, extras: object) => ({
      key: LAYOUT.cron + name,
      value: encodeSchedule({ ...HOURLY, nextAtMs: 5, job: encodeJob({ ...job, extras }) }),
    });
    const entries = [entryOf("plain", {}), entryOf("serial", { overlap: false })];
    const client = await (await fakeCluster()).connect();
    for (const { key, value } of entries) await client.put(key, value);
    const listed = [];
    for await (const schedule of listSchedules({ client, layout: LAYOUT, stm: { prefix: "" } }, {}))
      listed.push(schedule);
    const common = { cron: HOURLY.cron, timeZone: "UTC", nextAtMs: 5, data: 1 };
    expect(listed).to.deep.equal([
      { name: "plain", ...common },
      { name: "serial", ...common, overlap: false },
    ]);
  });
});
