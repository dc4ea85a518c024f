import { cpSync, existsSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { metricOf, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { untilEqual } from "../../support/equal-replicas.js";
import { putRequest } from "@raftkv/protocol";
import type { NodeOptions } from "@raftkv/node";
import { Store, installSnapshot, receiveSnapshot } from "@raftkv/store";
import type { SnapshotWriter } from "@raftkv/store";
import { LogWriter, groupId } from "raft-ts";
import type { LogBase } from "raft-ts";
import { GatedDisk } from "../../support/gated-disk.js";
import { RawClient } from "../../support/raw-client.js";
import { SmallDisk } from "../../support/small-disk.js";

const GROUP = groupId(1);
const VALUE = Buffer.alloc(1_200, "v");
const MIB = 1024 * 1024;

/** The states in which a crash can leave an installation, in chronological order. */
const STATES = [
  "in the middle of receiving",
  "whole, and the log knows nothing of it",
  "whole, and the log begins behind it",
  "installed, the old data not removed",
] as const;

describe("a node that was killed while a snapshot was being installed (S10)", () => {
  let nodes: LocalNodes;
  let leader: string;
  let away: string;
  let puts: number;
  let putsBefore: number;
  /** A writer that a test left as a crash would. It holds a lock of LevelDB. */
  let unfinished: SnapshotWriter | null = null;

  /** Prepares three stopped nodes, one of which needs a snapshot. Each test starts from a copy of them. */
  before(async () => {
    nodes = await planCluster({
      settings: {
        walSegmentBytes: "64KiB",
        checkpointEntries: "100",
        logKeepEntries: "25",
        // Nobody looks at a disk but for a reason.
        spaceCheckMs: "60000",
      },
    });
    leader = (await nodes.start()).name;
    away = nodes.options.find(({ name }) => name !== leader)?.name ?? "";
    puts = 0;
    await put(50);
    await nodes.stop(away);
    const rest = nodes.names.filter((name) => name !== away);
    // It may have everything so far, so the first entry that it lacks must be gone. As long as the leader counts it as
    // there, the log stays for it.
    const { lastIndex } = await nodes.leader();
    while (puts < 400 || !(await firstIndexes(rest)).every((first) => first > lastIndex + 1)) await put(50);
    for (const name of nodes.names) await nodes.stop(name);
    for (const name of nodes.names) cpSync(nodes.option(name).dataDir, copyOf(name), { recursive: true });
    putsBefore = puts;
  });
  afterEach(async () => {
    await Promise.all(nodes.names.map((name) => nodes.kill(name)));
    await unfinished?.abort();
    unfinished = null;
    nodes.parts.clear();
    rmSync(join(nodes.dir, "source"), { recursive: true, force: true });
    for (const { name, dataDir } of nodes.options) {
      rmSync(dataDir, { recursive: true });
      cpSync(copyOf(name), dataDir, { recursive: true });
    }
    puts = putsBefore;
  });
  after(() => nodes.close());

  const copyOf = (name: string): string => join(nodes.dir, `copy-of-${name}`);

  async function startOthers(changes: Partial<NodeOptions> = {}): Promise<void> {
    for (const name of nodes.names)
      if (name !== away) await nodes.launch(name, { ...nodes.option(name), ...changes });
  }

  function firstIndexes(names: readonly string[]): Promise<number[]> {
    return Promise.all(names.map((name) => metricOf(nodes.endpoint(name), "raftkv_raft_first_index")));
  }

  /** Puts so many new keys. */
  async function put(count: number): Promise<void> {
    const to = puts + count;
    const client = await RawClient.greeted(nodes.endpoint((await nodes.leader()).name));
    for (; puts < to; puts += 50) {
      const keys = Array.from({ length: 50 }, (_, i) => puts + i);
      await client.ask(keys.map((key) => putRequest(key + 1, 0, Buffer.from(`k${key}`), VALUE)));
    }
    client.close();
  }

  const wal = (name: string): string => join(nodes.option(name).dataDir, "wal");
  const group = (name: string): string => join(nodes.option(name).dataDir, "groups", "1");

  /** The catalog is the first revision, and each put is one more. */
  const equal = (): Promise<void> => untilEqual(nodes, puts + 1);

  /** The leader's snapshot, written beside the store of the one that was away: all of it, or only its first chunks. */
  async function receive(
    chunksMax: number,
  ): Promise<{ readonly writer: SnapshotWriter; readonly base: LogBase }> {
    const log = await LogWriter.open({ dir: wal(leader), segmentBytes: 64 * 1024 });
    const configuration = log.recovered(GROUP)?.base.configuration;
    await log.close();
    const source = join(nodes.dir, "source");
    cpSync(group(leader), source, { recursive: true });
    const store = await Store.open(source);
    const reader = await store.openSnapshot();
    const writer = await receiveSnapshot(group(away));
    for (let number = 0; number < chunksMax && !writer.complete; number += 1) {
      await writer.add((await reader.chunk(number)) ?? Buffer.alloc(0));
    }
    const { index, term } = reader.position;
    await reader.close();
    await store.close();
    if (configuration === undefined) throw new Error("the leader's log has no base");
    return { writer, base: { index, term, configuration } as LogBase };
  }

  async function nameInLog(base: LogBase): Promise<void> {
    const log = await LogWriter.open({ dir: wal(away), segmentBytes: 64 * 1024 });
    const { currentTerm = base.term } = log.recovered(GROUP)?.hardState ?? {};
    log.append({
      group: GROUP,
      hardState: currentTerm >= base.term ? null : { currentTerm: base.term, votedFor: null },
      base,
      entries: [],
    });
    await log.close();
  }

  for (const [at, state] of STATES.entries()) {
    it(`finds it ${state}: it starts, and ends equal`, async () => {
      const { writer, base } = await receive(at === 0 ? 2 : Infinity);
      if (at === 0) {
        unfinished = writer;
        expect(writer.complete).to.equal(false);
      } else await writer.finish();
      if (at >= 2) await nameInLog(base);
      if (at >= 3) await installSnapshot(group(away));
      const node = await nodes.launch(away);
      const opened = await until(`${away} is open`, async () => {
        const status = await node.status({ hash: false });
        return status.lastIndex > 0 ? status : null;
      });
      if (at >= 2) expect(opened.appliedIndex).to.equal(base.index);
      else expect(opened.appliedIndex).to.be.below(base.index - 100);
      await startOthers();
      await equal();
      await put(50);
      await equal();
      const received = await metricOf(nodes.endpoint(away), "raftkv_snapshots_received_total");
      expect(received, "snapshots that were needed after the start").to.equal(at >= 2 ? 0 : 1);
      await until(
        "the data of before is removed",
        () => readdirSync(group(away)).filter((name) => name.startsWith("store-")).length === 1,
      );
      expect(existsSync(join(group(away), "checkpoint.incoming"))).to.equal(false);
    });
  }

  it("does not install before its log has the intent on disk", async () => {
    const disk = new GatedDisk();
    nodes.parts.set(away, { fileSystem: disk.fileSystem });
    // Slowly, so that the disk is held before the snapshot is whole.
    await startOthers({ snapshotBytesPerSecond: 256 * 1024 });
    await put(50);
    await nodes.launch(away);
    const received = (): Promise<number> =>
      metricOf(nodes.endpoint(away), "raftkv_snapshot_received_bytes_total");
    await until("the snapshot comes in", async () => (await received()) > 0);
    disk.holding = true;
    const incoming = join(group(away), "checkpoint.incoming");
    await until("it is whole", () => existsSync(incoming));
    await until("its base is on the way to the disk", () => disk.held > 0);
    const live = readFileSync(join(group(away), "checkpoint"));
    await put(50);
    expect(existsSync(incoming), "the intent is not on disk").to.equal(true);
    expect(readFileSync(join(group(away), "checkpoint")).equals(live)).to.equal(true);
    disk.release();
    await equal();
    expect(existsSync(incoming)).to.equal(false);
  });

  it("looks at its disk when what it takes in may have used up the rest (W12)", async () => {
    const disk = new SmallDisk(1_024 * MIB);
    // Writes are taken as long as 64 MiB and a segment are free.
    disk.freeBytes = 64.25 * MIB;
    nodes.parts.set(away, { statfs: disk.statfs });
    await startOthers();
    await nodes.launch(away);
    expect(disk.looks).to.equal(1);
    await equal();
    expect(disk.looks).to.be.above(1);
  });

  it("is refused as damaged when its log begins behind a snapshot that is not there", async () => {
    const { writer, base } = await receive(Infinity);
    await writer.abort();
    await nameInLog(base);
    const node = await nodes.launch(away);
    const error = await node.ended.then(
      () => null,
      (reason: unknown) => reason,
    );
    expect(error).to.include({ code: "DAMAGED" });
  });
});
