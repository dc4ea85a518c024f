import { expect } from "chai";
import { inspectLog, WalCorruptError } from "raft-ts";
import type { FileSystem, InspectedRecord, LogFile, LogWriter } from "raft-ts";
import { failure } from "@raftkv/kit";
import { SimulatedDisk } from "./simulated-disk.js";
import { base, batch, commit, DIR, entries, entry, GROUP, hardState, openLog, settle } from "./support.js";

const SEGMENT_BYTES = 4096;

/** Wraps a file system with hooks that run before each open and each read, to imitate a concurrent writer. */
function withHooks(
  inner: FileSystem,
  { onOpen, onRead }: { readonly onOpen?: () => Promise<void>; readonly onRead?: () => Promise<void> },
): FileSystem {
  return {
    open: async (path, access) => {
      await onOpen?.();
      const file = await inner.open(path, access);
      const read = async (target: Buffer, position: number): Promise<number> => {
        await onRead?.();
        return file.read(target, position);
      };
      return { read, size: () => file.size(), close: () => file.close() } as LogFile;
    },
    list: (dir: string) => inner.list(dir),
  } as FileSystem;
}

/** Returns a hook that acts only on its `nth` call. */
function onCall(nth: number, act: () => unknown): () => Promise<void> {
  let calls = 0;
  return async () => {
    calls += 1;
    if (calls === nth) await act();
  };
}

/** Writes entries 1 to `count`, one per batch, each with a body of 300 bytes. */
async function filled(count: number): Promise<{ disk: SimulatedDisk; log: LogWriter; mount: FileSystem }> {
  const disk = new SimulatedDisk();
  const mount = disk.mount();
  const log = await openLog({ fileSystem: mount, segmentBytes: SEGMENT_BYTES });
  await commit(log, batch([], { base: base(0, 0), hardState: hardState(1, "b") }));
  for (let index = 1; index <= count; index += 1) await commit(log, batch([entry(index, 1, 300)]));
  return { disk, log, mount };
}

describe("inspectLog", () => {
  it("reports each record's location and checksum, and the totals of the log", async () => {
    const { disk, log, mount } = await filled(20);
    await log.close();
    const records: InspectedRecord[] = [];
    let bytesRead = 0;
    const inspection = await inspectLog({
      dir: DIR,
      fileSystem: mount,
      onRecords: (some) => void records.push(...some),
      onProgress: (bytes, total) => {
        expect(bytes).to.be.within(bytesRead, total);
        bytesRead = bytes;
      },
    });
    const commands = records.filter((record) => record.type === "command");
    expect(commands.map((record) => record.index)).to.deep.equal(
      Array.from({ length: 20 }, (_, at) => at + 1),
    );
    for (const { checksum, file, index, length, offset } of commands) {
      const written = entry(index ?? 0, 1, 300).bytes;
      const onDisk = disk.contents(file).subarray(offset, offset + length);
      expect(onDisk.equals(written)).to.equal(true);
      expect(checksum).to.equal(written.readUInt32LE(4));
    }
    const positions = records.map((record) => record.position);
    expect(positions).to.deep.equal(positions.toSorted((left, right) => left - right));
    expect(inspection).to.deep.include({ entries: 20, lastPosition: 21, epoch: 1, tornTail: null });
    expect(inspection.groups).to.deep.equal([{ group: GROUP, baseIndex: 0, lastIndex: 20, term: 1 }]);
    expect(bytesRead).to.equal(inspection.bytes);
  });

  it("sees a consistent state of a log that is appended to during the inspection", async () => {
    // The counts vary how full the last segment is, and whether the next one is already prepared.
    for (let count = 10; count < 24; count += 1) {
      const { log, mount } = await filled(count);
      await settle();
      let index = count;
      const onRead = async (): Promise<void> => {
        for (let more = 0; more < 3; more += 1) await commit(log, batch([entry((index += 1), 1, 300)]));
      };
      const inspection = await inspectLog({ dir: DIR, fileSystem: withHooks(mount, { onRead }) });
      expect(inspection.tornTail).to.equal(null);
      expect(inspection.groups[0]?.lastIndex).to.be.within(count, index);
      expect(index).to.be.above(count + 6);
      await log.close();
    }
  });

  it("succeeds if segments are deleted between listing and opening, or while they are read", async () => {
    const { log, mount } = await filled(40);
    // This deletes the first segment, which is already open, and the second, which is about to be opened.
    const onOpen = onCall(2, () => log.compact(GROUP, base(20, 1)));
    const onRead = onCall(3, () => log.compact(GROUP, base(35, 1)));
    const inspection = await inspectLog({ dir: DIR, fileSystem: withHooks(mount, { onOpen, onRead }) });
    expect(log.stats().groups[0]).to.include({ baseIndex: 35 });
    expect(inspection.groups[0]).to.deep.include({ baseIndex: 20, lastIndex: 40 });
    await log.close();
  });

  it("reports an incomplete batch as torn only if the writer does not complete it", async () => {
    const { disk, log } = await filled(2);
    await commit(log, batch(entries(3, 6, 1, 300)));
    await commit(log, batch(entries(6, 9, 1, 300)));
    const path = disk.files()[0] ?? "";
    const whole = disk.contents(path);
    disk.killProcess();
    // The file as it looks halfway through each of the two batches. Bodies contain "group/term/index".
    const halfOfFirst = Buffer.from(whole).fill(0, whole.lastIndexOf("1/1/4"));
    const halfOfSecond = Buffer.from(whole).fill(0, whole.lastIndexOf("1/1/7"));
    disk.put(path, halfOfFirst);
    const torn = await inspectLog({ dir: DIR, fileSystem: disk.mount() });
    expect(torn).to.deep.include({ entries: 2 });
    expect(torn.tornTail).to.include({ file: path, offset: halfOfFirst.lastIndexOf("RWAB") });
    // This time the writer completes the first batch during the inspection.
    const onRead = onCall(2, () => (disk.inode(path).volatile = halfOfSecond));
    const written = await inspectLog({ dir: DIR, fileSystem: withHooks(disk.mount(), { onRead }) });
    expect(written, "the first was being written, and so is the second").to.deep.include({
      entries: 5,
      tornTail: null,
    });
  });

  it("writes nothing, takes no lock, and throws WalCorruptError for a damaged log (W3)", async () => {
    const { disk, log } = await filled(20);
    await settle();
    const before = disk.operations.length;
    await inspectLog({ dir: DIR, fileSystem: disk.mount() });
    const done = new Set(disk.operations.slice(before).map((operation) => operation.split(" ")[0]));
    expect([...done]).to.have.members(["list", "open"]);
    expect(disk.locks.size, "the writer's own").to.equal(1);
    const path = disk.files()[1] ?? "";
    const bytes = disk.inode(path).volatile;
    bytes[700] = (bytes[700] ?? 0) ^ 4;
    const error = await failure(inspectLog({ dir: DIR, fileSystem: disk.mount() }));
    expect(error).to.be.instanceOf(WalCorruptError);
    expect(error).to.include({ file: path });
    expect(log.stats().segments).to.be.above(2);
  });
});
