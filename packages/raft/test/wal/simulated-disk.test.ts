import { expect } from "chai";
import type { LogFile } from "raft-ts";
import { failure } from "@raftkv/kit";
import { KEEP_ALL, LOSE_ALL, SimulatedDisk, systemError } from "./simulated-disk.js";
import { DIR } from "./support.js";

function write(file: LogFile, bytes: Buffer, position: number): Promise<void> {
  return new Promise((resolve, reject) => {
    file.writev([bytes], position, (error) => (error === null ? resolve() : reject(error)));
  });
}

function datasync(file: LogFile): Promise<void> {
  return new Promise((resolve, reject) => {
    file.datasync((error) => (error === null ? resolve() : reject(error)));
  });
}

/** Every simulation of the log depends on this disk behaving correctly. */
describe("SimulatedDisk", () => {
  /** The operations that have started but not yet taken effect, oldest first. */
  const deferred: (() => void)[] = [];
  const deferOperations = (disk: SimulatedDisk): void => {
    disk.pace = (_operation, _path, effect, done) =>
      void deferred.push(() => {
        effect();
        done();
      });
  };
  /** Completes the operation at position `at` of `deferred`, and removes it. */
  const finish = (at: number): void => deferred.splice(at, 1)[0]?.();
  afterEach(() => void (deferred.length = 0));

  /** Creates the durable file "f", with two sectors full of "a". */
  async function withFile(disk: SimulatedDisk): Promise<LogFile> {
    const mount = disk.mount();
    const file = await mount.open(`${DIR}/f`, "create");
    await write(file, Buffer.alloc(1024, "a"), 0);
    await file.sync();
    await mount.syncDirectory(DIR);
    return file;
  }

  it("a sync does not cover data that was written after it began", async () => {
    const disk = new SimulatedDisk();
    const file = await withFile(disk);
    await write(file, Buffer.alloc(512, "b"), 0);
    deferOperations(disk);
    const synced = datasync(file);
    void write(file, Buffer.alloc(512, "c"), 512);
    finish(1);
    finish(0);
    await synced;
    disk.powerLoss(LOSE_ALL);
    expect(disk.contents(`${DIR}/f`).toString()).to.equal("b".repeat(512) + "a".repeat(512));
  });

  it("a slow directory sync does not undo an unlink that a later sync has made durable", async () => {
    const disk = new SimulatedDisk();
    await withFile(disk);
    const mount = disk.mount();
    deferOperations(disk);
    const early = mount.syncDirectory(DIR);
    const unlinked = mount.unlink(`${DIR}/f`);
    finish(1);
    await unlinked;
    const late = mount.syncDirectory(DIR);
    finish(1);
    finish(0);
    await Promise.all([early, late]);
    disk.powerLoss(LOSE_ALL);
    expect(disk.files()).to.deep.equal([]);
  });

  it("data whose sync failed stays readable, but is lost at a power loss despite a second sync (W1, W11)", async () => {
    const disk = new SimulatedDisk();
    const file = await withFile(disk);
    await write(file, Buffer.alloc(512, "b"), 0);
    disk.fault = (operation) => (operation === "datasync" ? systemError("EIO", "the disk") : null);
    expect(await failure(datasync(file))).to.include({ code: "EIO" });
    disk.fault = null;
    await datasync(file);
    expect(disk.contents(`${DIR}/f`).toString("latin1", 0, 1)).to.equal("b");
    disk.powerLoss(KEEP_ALL);
    expect(disk.contents(`${DIR}/f`).toString("latin1", 0, 1)).to.equal("a");
  });

  it("a killed process can neither change files nor release its successor's lock", async () => {
    const disk = new SimulatedDisk();
    const first = disk.mount();
    const lock = await first.lock(DIR);
    disk.killProcess();
    const second = disk.mount();
    await second.lock(DIR);
    await lock.release();
    expect(await failure(second.lock(DIR))).to.include({ code: "WAL_LOCKED" });
    void first.unlink(`${DIR}/f`);
    expect(disk.operations).to.deep.equal([]);
  });
});
