// Recovery must distinguish a torn tail (a last batch that a crash left incomplete), which it truncates, from
// corruption, which it reports. A seal is an empty batch that proves that the batch before it was complete.
//
// An entry's body repeats the text "group/term/index ", by which the tests find it in a file.
import { expect } from "chai";
import { WalCorruptError } from "raft-ts";
import type { WalEvent } from "raft-ts";
import { failure, until } from "@raftkv/kit";
import { LOSE_ALL, SECTOR_BYTES, SimulatedDisk, systemError } from "./simulated-disk.js";
import { batch, commit, DIR, durable, entries, entry, names, openLog, readAll } from "./support.js";

const SEGMENT_BYTES = 4096;

/** Makes a log of several segments whose last batch, of about 1,500 bytes, is written and not synced. */
async function withBatchInFlight(): Promise<{ disk: SimulatedDisk; acknowledged: number; all: number }> {
  const disk = new SimulatedDisk();
  const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
  const acknowledged = 60;
  for (let index = 1; index <= acknowledged; index += 1) await commit(log, batch([entry(index, 1, 60)]));
  expect(log.stats().segments).to.be.at.least(3);
  disk.holdSyncs = true;
  const count = 15;
  log.append(batch(entries(acknowledged + 1, acknowledged + 1 + count, 2, 68)));
  await until("the last batch is being synced", () => disk.heldSyncs === 1);
  return { disk, acknowledged, all: acknowledged + count };
}

/** Zeroes the first byte of the body of an entry of term 1. */
function damageEntry(disk: SimulatedDisk, path: string, index: number): void {
  const bytes = disk.contents(path);
  bytes[bytes.indexOf(`1/1/${index} `)] = 0;
  disk.put(path, bytes);
}

/** Starts a recovery, and resolves when `crashIfDue`, which runs before each disk operation, has ended it. */
async function recoverUntilCrash(
  disk: SimulatedDisk,
  crashIfDue: (operation: string, path: string) => void,
): Promise<void> {
  const mount = disk.mount();
  disk.fault = (operation, path) => {
    crashIfDue(operation, path);
    return null;
  };
  void openLog({ fileSystem: mount });
  await mount.dead;
}

/** crash-matrix.test.ts tries every point at which a crash can tear the last batch. */
describe("a power loss during the last batch (W3)", () => {
  it("recovery reports the torn tail, and truncates and syncs it before it starts a new segment", async () => {
    const { disk, acknowledged } = await withBatchInFlight();
    const last = disk.pending().at(-1)?.sector;
    disk.powerLoss({ ...LOSE_ALL, sector: (_path, sector) => sector !== last });
    const torn = disk.files().at(-1) ?? "";
    const events: WalEvent[] = [];
    const operationsBefore = disk.operations.length;
    const log = await openLog({
      fileSystem: disk.mount(),
      segmentBytes: SEGMENT_BYTES,
      onEvent: (event) => events.push(event),
    });

    const cut = events.find((event) => event.kind === "tail-cut");
    expect(cut).to.include({ file: torn });
    expect(cut?.offset).to.be.at.least(SECTOR_BYTES);
    expect(cut?.bytes).to.equal(SEGMENT_BYTES - (cut?.offset ?? 0));

    const operations = disk.operations.slice(operationsBefore);
    const truncated = operations.indexOf(`truncate ${torn}`);
    expect(truncated).to.be.above(0);
    expect(operations[truncated + 1]).to.equal(`sync ${torn}`);
    const created = operations.findIndex(
      (operation) => operation.startsWith("writev") && operation.endsWith(".tmp"),
    );
    expect(created, "the next segment begins after the cut").to.be.above(truncated + 1);

    // An entry that replaces the torn ones survives the next power loss.
    await commit(log, batch([entry(acknowledged + 1, 3)]));
    disk.powerLoss(LOSE_ALL);
    const again = await openLog({ fileSystem: disk.mount() });
    expect(names(await readAll(again)).at(-1)).to.equal(`3/${acknowledged + 1}`);
    await again.close();
  });
});

describe("a recovery that is killed while it truncates a torn tail (W3, W11)", () => {
  /**
   * Tears the first batch of the second segment by a power loss, so that nothing in that segment is whole. Returns the
   * segment's path and the number of entries before it.
   */
  async function tear(disk: SimulatedDisk): Promise<{ readonly torn: string; readonly intact: number }> {
    const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
    let index = 0;
    while (log.stats().segments === 1) {
      index += 1;
      // Only the sync of the entry that does not fit into the first segment is held.
      disk.holdSyncs = log.stats().bytes > SEGMENT_BYTES - 600;
      const seq = log.append(batch([entry(index, 1, 600)]));
      await until("it is on its way", () => disk.heldSyncs === 1 || log.durability.durableSeq === seq);
    }
    const torn = disk.pending()[0]?.path ?? "";
    const [first] = disk.pending().map(({ sector }) => sector);
    disk.powerLoss({ ...LOSE_ALL, sector: (_path, sector) => sector === first });
    return { torn, intact: index - 1 };
  }

  it("the next recovery syncs the unsynced truncation, so the log survives a later power loss", async () => {
    const disk = new SimulatedDisk();
    const { intact, torn } = await tear(disk);
    // The first recovery is killed between the truncation and its sync.
    await recoverUntilCrash(disk, (operation, path) => {
      const isCut = disk.operations.includes(`truncate ${torn}`);
      if (operation === "sync" && path === torn && isCut) disk.killProcess();
    });
    expect(disk.operations.slice(-2)).to.deep.equal([`truncate ${torn}`, `sync ${torn}`]);

    // The second loses power just before it deletes the emptied segment.
    await recoverUntilCrash(disk, (operation, path) => {
      if (operation === "unlink" && path === torn) disk.powerLoss(LOSE_ALL);
    });
    const again = await openLog({ fileSystem: disk.mount() });
    expect(await readAll(again)).to.have.length(intact);
    await again.close();
  });

  it("the log still opens if a power loss leaves the file only partly truncated (W4)", async () => {
    const disk = new SimulatedDisk();
    const { intact, torn } = await tear(disk);
    await recoverUntilCrash(disk, (operation, path) => {
      if (operation === "truncate" && path === torn) disk.killProcess();
    });
    disk.fault = () => null;
    disk.powerLoss(LOSE_ALL);
    disk.put(torn, Buffer.from(disk.contents(torn).subarray(0, SECTOR_BYTES + 300)));
    const again = await openLog({ fileSystem: disk.mount() });
    expect(await readAll(again)).to.have.length(intact);
    await again.close();
  });
});

describe("corruption of acknowledged batches (W2, W3)", () => {
  it("is reported in the last batch, once the idle log has sealed it", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount(), sealAfterMs: 1 });
    await commit(log, batch(entries(1, 4)));
    const batches = log.stats().batches;
    await until("the seal is written, without another append", () => log.stats().batches === batches + 1);
    const path = disk.files()[0] ?? "";
    disk.killProcess();
    damageEntry(disk, path, 2);
    const error = await failure(openLog({ fileSystem: disk.mount() }));
    expect(error).to.be.instanceOf(WalCorruptError);
    expect(error).to.include({ file: path });
    expect((error as WalCorruptError).found).to.match(/a whole batch follows at byte \d+/);
  });

  it("is reported in the last batch after close(), which also seals it", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    await commit(log, batch(entries(1, 4)));
    await log.close();
    damageEntry(disk, disk.files()[0] ?? "", 2);
    expect(await failure(openLog({ fileSystem: disk.mount() }))).to.be.instanceOf(WalCorruptError);
  });

  it("is reported in several consecutive batches, because an intact batch follows them", async () => {
    const written = new SimulatedDisk();
    const log = await openLog({ fileSystem: written.mount() });
    for (let index = 1; index <= 6; index += 1) await commit(log, batch([entry(index)]));
    await log.close();
    const path = written.files()[0] ?? "";
    for (const damaged of [
      [2, 3],
      [2, 3, 4],
      [5, 6],
    ]) {
      const disk = written.clone();
      for (const index of damaged) damageEntry(disk, path, index);
      const error = await failure(openLog({ fileSystem: disk.mount() }));
      expect(error, `entries ${damaged.join(", ")}`).to.be.instanceOf(WalCorruptError);
      expect((error as WalCorruptError).found).to.match(/a whole batch follows at byte \d+/);
    }
  });

  it("is reported if a whole batch was zeroed, because an intact batch follows it", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    for (let index = 1; index <= 5; index += 1) await commit(log, batch([entry(index, 1, 600)]));
    await log.close();
    const path = disk.files()[0] ?? "";
    const bytes = disk.contents(path);
    bytes.fill(0, 1200, 2500);
    disk.put(path, bytes);
    expect(await failure(openLog({ fileSystem: disk.mount() }))).to.be.instanceOf(WalCorruptError);
  });
});

describe("a last batch that is complete only in the page cache (W11)", () => {
  it("is made durable by recovery, so it survives a later power loss", async () => {
    const { disk, all } = await withBatchInFlight();
    disk.killProcess();
    const log = await openLog({ fileSystem: disk.mount() });
    expect(await readAll(log)).to.have.length(all);
    await commit(log, batch([entry(all + 1, 3)]));
    disk.powerLoss(LOSE_ALL);
    const again = await openLog({ fileSystem: disk.mount() });
    expect(await readAll(again)).to.have.length(all + 1);
  });

  it("is rewritten by recovery, because the kernel marks pages as clean after a failed sync", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount() });
    await commit(log, batch([entry(1)]));
    disk.fault = (operation) => (operation === "datasync" ? systemError("EIO", "the disk") : null);
    await failure(commit(log, batch([entry(2)])));
    disk.killProcess();
    expect(disk.pending()).to.deep.equal([]);
    const second = await openLog({ fileSystem: disk.mount() });
    expect(names(await readAll(second))).to.deep.equal(["1/1", "1/2"]);
    disk.powerLoss(LOSE_ALL);
    const third = await openLog({ fileSystem: disk.mount() });
    expect(names(await readAll(third))).to.deep.equal(["1/1", "1/2"]);
    await third.close();
  });
});

describe("preparing a segment (W4)", () => {
  it("a segment gets its final name only after it is synced, and recovery deletes a partial one", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
    for (let index = 1; index <= 40; index += 1) await commit(log, batch([entry(index, 1, 60)]));

    // The second segment is synced under its temporary name and then linked. Its name is synced before it is used.
    const second = `${DIR}/0000000000000002.wal`;
    const linkAt = disk.operations.findIndex((operation) => operation.startsWith(`link ${second}`));
    const beforeLink = disk.operations.slice(0, linkAt);
    const afterLink = disk.operations.slice(linkAt);
    const onTemporary = beforeLink.filter((operation) => operation.includes(`${second}.tmp`));
    expect(onTemporary.at(-1)).to.equal(`sync ${second}.tmp`);
    const firstWriteAt = afterLink.indexOf(`writev ${second}`);
    expect(afterLink.indexOf(`syncDirectory ${DIR}`)).to.be.within(1, firstWriteAt - 1);

    disk.powerLoss(LOSE_ALL);
    disk.put(`${DIR}/0000000000000009.wal.tmp`, Buffer.alloc(700, 1));
    const again = await openLog({ fileSystem: disk.mount() });
    expect(await readAll(again)).to.have.length(40);
    expect(disk.files().filter((path) => path.endsWith(".tmp"))).to.deep.equal([]);
    await again.close();
  });

  it("fails with EEXIST instead of overwriting a file with the segment's name", async () => {
    const disk = new SimulatedDisk();
    const log = await openLog({ fileSystem: disk.mount(), segmentBytes: SEGMENT_BYTES });
    disk.put(`${DIR}/0000000000000002.wal`, Buffer.from("somebody else's"));
    let failed: Error | null = null;
    for (let index = 1; index <= 60 && failed === null; index += 1) {
      failed = await durable(log, log.append(batch([entry(index, 1, 60)]))).then(
        () => null,
        (error: Error) => error,
      );
    }
    expect(failed?.cause).to.have.property("code", "EEXIST");
    expect(disk.contents(`${DIR}/0000000000000002.wal`).toString()).to.equal("somebody else's");
    await log.close();
  });
});
