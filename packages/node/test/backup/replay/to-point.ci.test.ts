// `replayTo` rebuilds the state at a revision, at a time, or at the end of a backup (null). Unless a test says
// otherwise, entry `n` is written at `n * 100` ms, entries 5 and 8 change no key, and there is a snapshot of entry 2.
// `log(2, 4)` is an object with the entries 2 to 4, which is uploaded 50 ms after the last of them, or at `atMs`. A
// large upload has several objects, and only the last of them has a revision in its name (`hasRevision`).
import { codeOf, failure, standIn } from "@raftkv/kit";
import { expect } from "chai";
import type { Point } from "../../../dist/backup/replay/catalog.js";
import { replayTo } from "../../../dist/backup/replay/to-point.js";
import { LOG_BYTES, OPENING, ORIGIN_MS, PUT, recordedBackup } from "./recorded-backup.js";
import type { Entry, LogObject, Plan } from "./recorded-backup.js";

const timeAt = (ms: number): Date => new Date(ORIGIN_MS + ms);
const log = (first: number, last: number, more: Partial<LogObject> = {}) => ({ first, last, ...more });

async function setUp(plan: Plan) {
  const recorded = await recordedBackup(plan);
  const warnings: string[] = [];
  const progress = { total: 0 };
  /** Returns the last entry that was applied, and the time that was reached. */
  async function restore(point: Point) {
    const { replay, timeMs } = await replayTo(recorded.folder, recorded.backup, point, {
      directory: recorded.directory,
      onProgress: (_, total) => (progress.total = total),
      onWarning: (text) => warnings.push(text),
    });
    const { index } = replay;
    await replay.close();
    return { index, atMs: timeMs - ORIGIN_MS };
  }
  return { ...recorded, progress, restore, warnings };
}

describe("replayTo", () => {
  it("starts from the latest snapshot at or before the wanted revision or time", async () => {
    const snapshots = [
      { name: "older", revision: 10, timeMs: 1_000 },
      { name: "newer", revision: 20, timeMs: 2_000 },
    ];
    // The replay ends as soon as it opens a snapshot, with an error that names it.
    const folder = {
      snapshotFile({ name }: { name: string }) {
        throw new Error(name);
      },
    };
    for (const [point, name] of [
      [19, "older"],
      [20, "newer"],
      [new Date(1_999), "older"],
      [new Date(2_000), "newer"],
    ] as const) {
      const replay = replayTo(standIn(folder), standIn({ snapshots, logs: [] }), point, {
        directory: "unused",
        onProgress() {},
        onWarning() {},
      });
      expect(await replay.catch((error: unknown) => error)).to.have.property("message", name);
    }
  });

  it("takes the entries that change no key across an object without a revision", async () => {
    const { restore, revisionAt } = await setUp({
      entries: [PUT, PUT, PUT, PUT, { kind: "clock" }, { kind: "clock" }, PUT],
      logs: [log(2, 4), log(4, 5, { hasRevision: false }), log(5, 6), log(6, 7)],
    });
    expect(await restore(revisionAt(4))).to.include({ index: 6 });
  });

  it("restores every moment before a switch to a newer log format, and none after it", async () => {
    const { restore, revisionAt, failures } = await setUp({
      logs: [log(2, 5), log(5, 8)],
      snapshots: [2, 5],
      switchAt: 5,
    });
    failures.set("snapshot 5", "NEWER_FORMAT");
    expect(await restore(revisionAt(4))).to.deep.equal({ index: 4, atMs: 400 });
    expect(await restore(timeAt(499))).to.include({ index: 4 });
    for (const point of [revisionAt(6), timeAt(500), null])
      expect(await codeOf(restore(point))).to.equal("NEWER_FORMAT");
  });

  it("restores the downtime of a lone node whose new version switches the format before it dates its term", async () => {
    const calendar: Entry = { kind: "calendar", originMs: ORIGIN_MS + 60_000 };
    const entries: Entry[] = [...OPENING, PUT, "new term", { kind: "clock" }, calendar, PUT];
    const { restore } = await setUp({ entries, logs: [log(2, 3), log(3, 7, { atMs: 60_750 })], switchAt: 5 });
    expect(await restore(timeAt(30_000))).to.include({ index: 3 });
  });

  // The point is the revision of entry `revisionOf`. Entries 5 and 8 share the revisions of entries 4 and 7.
  for (const { title, revisionOf, last } of [
    { title: "stops at a revision within the first object", revisionOf: 3, last: 3 },
    { title: "stops at a revision within a later object", revisionOf: 6, last: 6 },
    { title: "applies in full every object that ends at the revision", revisionOf: 4, last: 5 },
    { title: "reaches the backup's last revision", revisionOf: 7, last: 8 },
  ])
    it(title, async () => {
      const { restore, revisionAt } = await setUp({ logs: [log(2, 4), log(4, 5), log(5, 8)] });
      expect(await restore(revisionAt(revisionOf))).to.include({ index: last });
    });

  it("refuses a revision beyond the backup's end", async () => {
    const { restore, revisionAt } = await setUp({ logs: [log(2, 8)] });
    expect(await codeOf(restore(revisionAt(8) + 1))).to.equal("BACKUP_GAP");
  });

  for (const { atMs, index } of [
    { atMs: 500, index: 5 },
    { atMs: 599, index: 5 },
    { atMs: 600, index: 6 },
    { atMs: 820, index: 8 },
  ])
    it(`applies exactly the entries that were written by ${atMs} ms (B8)`, async () => {
      // Entry 5 was written before the first object was uploaded, but applied only after that.
      const { restore } = await setUp({ logs: [log(2, 4, { atMs: 520 }), log(4, 8)] });
      expect(await restore(timeAt(atMs))).to.deep.equal({ index, atMs });
    });

  it("reports the time of the last entry, and not that of its upload (B8)", async () => {
    // The first object is uploaded at 800 + 50 ms. The second only repeats entries.
    const { restore } = await setUp({ logs: [log(2, 8), log(7, 8, { atMs: 999 })] });
    expect(await restore(null)).to.deep.equal({ index: 8, atMs: 800 });
    expect(await restore(timeAt(5_000))).to.deep.equal({ index: 8, atMs: 800 });
  });

  it("restores up to a gap in the log, but not beyond it", async () => {
    // Entry 5 is missing, and the object before it is uploaded at 400 + 50 ms.
    const { restore } = await setUp({ logs: [log(2, 4), log(6, 8)] });
    expect(await restore(timeAt(450))).to.deep.equal({ index: 4, atMs: 450 });
    expect(await codeOf(restore(timeAt(451)))).to.equal("BACKUP_GAP");
    expect(await codeOf(restore(null))).to.equal("BACKUP_GAP");
  });

  it("expects to read the snapshot, and the log from there to one object beyond the point", async () => {
    const logs = [log(2, 3), log(3, 4), log(4, 5), log(5, 6, { hasRevision: false }), log(6, 7), log(7, 8)];
    const { contents, progress, restore, revisionAt } = await setUp({ snapshots: [4], logs });
    await restore(revisionAt(5));
    // The log objects are 3-4, which ends at the snapshot, 4-5, which ends at the point, and 5-6 beyond it.
    const logBytes = 3 * LOG_BYTES;
    expect(progress.total - logBytes).to.equal(contents.get("snapshot 4")?.length);
  });

  describe("after ten seconds without a leader (F16)", () => {
    // Entries 1 and 2 are the `OPENING`, and entry 3 is written at 300 ms. After the pause, entry 4 begins a term.
    // Only entry 6, the calendar entry, tells that entry 5 was written at 10,500 ms, and not at 500 ms.
    const calendar: Entry = { kind: "calendar", originMs: ORIGIN_MS + 10_000 };
    const entries: Entry[] = [...OPENING, PUT, "new term", PUT, calendar, PUT];
    const firstOfUpload = log(2, 5, { atMs: 10_750, hasRevision: false });

    it("dates the term's first entries by the calendar entry in a later object", async () => {
      const { restore } = await setUp({ entries, logs: [firstOfUpload, log(5, 7, { atMs: 10_750 })] });
      expect(await restore(timeAt(5_000))).to.deep.equal({ index: 3, atMs: 5_000 });
      expect(await restore(timeAt(10_500))).to.deep.equal({ index: 5, atMs: 10_500 });
    });

    it("dates them by their upload if that has no calendar entry", async () => {
      const { restore } = await setUp({ entries, logs: [log(2, 5, { atMs: 10_550 })] });
      expect(await restore(timeAt(10_549))).to.deep.equal({ index: 3, atMs: 10_549 });
      expect(await restore(timeAt(10_550))).to.deep.equal({ index: 5, atMs: 10_550 });
    });

    it("does not guess their time if the rest of their upload is missing", async () => {
      const { restore } = await setUp({ entries, logs: [firstOfUpload, log(7, 7, { atMs: 10_750 })] });
      expect(await codeOf(restore(timeAt(10_500)))).to.equal("BACKUP_GAP");
    });
  });

  describe("with objects that cannot be read", () => {
    it("falls back to an older snapshot with a warning, but only for damage", async () => {
      const { failures, restore, warnings } = await setUp({ snapshots: [2, 7], logs: [log(2, 8)] });
      failures.set("snapshot 7", "BACKUP_UNAVAILABLE");
      expect(await codeOf(restore(null))).to.equal("BACKUP_UNAVAILABLE");
      failures.set("snapshot 7", "BACKUP_DAMAGED");
      expect(await restore(null)).to.include({ index: 8 });
      expect(warnings).to.deep.equal(["snapshot 7 cannot be read; other objects have made up for it"]);
    });

    it("needs no object after the point, and warns if a restore to a time cannot read one", async () => {
      const { failures, restore, revisionAt, warnings } = await setUp({
        logs: [log(2, 4), log(4, 6), log(6, 8)],
      });
      failures.set("log 6-8", "BACKUP_KEY");
      expect(await restore(revisionAt(4))).to.include({ index: 4 });
      expect(await restore(timeAt(450))).to.include({ index: 4 });
      expect(warnings).to.have.length(1);
      expect(await codeOf(restore(timeAt(750)))).to.equal("BACKUP_KEY");
    });

    it("refuses a time if the names show clocks that were set back beyond an unreadable object (F20)", async () => {
      const calendar = (aheadMs: number): Entry => ({ kind: "calendar", originMs: ORIGIN_MS + aheadMs });
      const entries: Entry[] = [...OPENING, PUT, "new term", calendar(99_000), PUT, calendar(0), PUT];
      const logs = [log(2, 6, { atMs: 99_650 }), log(6, 7), log(7, 8)];
      const { failures, restore } = await setUp({ entries, logs });
      expect(await restore(timeAt(650))).to.include({ index: 6 });
      for (const code of ["BACKUP_DAMAGED", "BACKUP_KEY"] as const) {
        failures.set("log 6-7", code).set("log 7-8", code);
        expect(await codeOf(restore(timeAt(650)))).to.equal("BACKUP_AMBIGUOUS");
      }
    });

    it("blames the damaged log object at which the replay ends", async () => {
      const { failures, restore } = await setUp({ snapshots: [2, 7], logs: [log(2, 4), log(4, 8)] });
      failures.set("snapshot 7", "BACKUP_DAMAGED").set("log 4-8", "BACKUP_DAMAGED");
      const { code, message } = await failure(restore(null));
      expect(code).to.equal("BACKUP_DAMAGED");
      expect(message).to.include("log 4-8");
    });

    it("blames the damaged snapshot that would have bridged a gap", async () => {
      // Object 2-4 makes up for the damaged 2-3. Only snapshot 7 could make up for the missing entries 5 and 6.
      const logs = [log(2, 3), log(2, 4), log(7, 8)];
      const { failures, restore } = await setUp({ snapshots: [2, 7], logs });
      failures.set("snapshot 7", "BACKUP_DAMAGED").set("log 2-3", "BACKUP_DAMAGED");
      expect((await failure(restore(null))).message).to.include("snapshot 7");
    });
  });
});
