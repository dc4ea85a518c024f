// `forceNewCluster` turns the data directory of a lost cluster's last member into a new cluster of one.
import { chmodSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LOG_FORMAT, NO_SESSION, encodeInto, encodedSize } from "@raftkv/fsm";
import { codeOf, failure, temporaryDirectory } from "@raftkv/kit";
import { exitCodeOf, parseNodeOptions } from "@raftkv/node";
import type { Store } from "@raftkv/store";
import { expect } from "chai";
import { LogWriter, encodeFrame, logIndex, serverId, term } from "raft-ts";
import { openRecord, openRecordOf, saveRecord } from "../../dist/data-dir/identity.js";
import type { NodeRecord } from "../../dist/data-dir/node-record.js";
import { FIRST_GROUP } from "../../dist/group/open-group.js";
import { Replica } from "../../dist/group/replica/replica.js";
import { configurationOf } from "../../dist/group/writes/entry-bodies.js";
import { forceNewCluster } from "../../dist/offline/force-new-cluster.js";
import { asNobody } from "../support/as-nobody.js";
import { record as founder, three } from "../support/founders.js";
import { scratchDirectory } from "../support/scratch-directory.js";

describe("forceNewCluster", () => {
  const directory = scratchDirectory();

  it("reports an unreadable directory as a permission problem, not as missing data", async function () {
    const dataDir = temporaryDirectory();
    try {
      mkdirSync(join(dataDir, "wal"));
      chmodSync(dataDir, 0);
      const forced = asNobody(this, () => forceNewCluster(dataDir, () => false));
      const error = await forced.catch((thrown: unknown) => thrown);
      expect(error).to.have.property("code", "FOREIGN_DATA");
      expect((error as Error).message)
        .to.contain("permission denied")
        .and.to.contain("do this as the user");
      expect(exitCodeOf(error)).to.equal(2);
    } finally {
      chmodSync(dataDir, 0o700);
      rmSync(dataDir, { recursive: true });
    }
  });

  it("writes its entries in a new term, so that none can be taken for an entry of the old leader", async () => {
    const dataDir = directory.path;
    const addresses = {
      listenClient: "127.0.0.1:7401",
      listenPeer: "127.0.0.1:7501",
      initialCluster: "n1=127.0.0.1:7501",
    };
    const record = openRecord(parseNodeOptions({ name: "n1", dataDir, init: true, ...addresses }, {}), false);
    saveRecord(dataDir, { ...record, clusterId: "c".repeat(32) });
    const log = await LogWriter.open({ dir: join(dataDir, "wal"), enableMemtable: false });
    log.append({
      group: FIRST_GROUP,
      hardState: { currentTerm: term(7), votedFor: null },
      base: null,
      entries: [],
    });
    await log.close();
    await forceNewCluster(dataDir, () => true);
    // A second run reports the log as the first has left it.
    expect(await forceNewCluster(dataDir, () => true)).to.include({ lastTerm: 8 });
  });
});

const OLD_VOTERS = [serverId("1111111111111111"), serverId("2222222222222222")];

const openLog = (dataDir: string) => LogWriter.open({ dir: join(dataDir, "wal"), enableMemtable: false });

/** Gives `dataDir` a log that has no entries after `baseIndex`. */
async function writeLog(dataDir: string, { baseIndex }: { baseIndex: number }): Promise<void> {
  const configuration = { voters: OLD_VOTERS, outgoing: [], learners: [], witnesses: [], autoLeave: false };
  const log = await openLog(dataDir);
  log.append({
    group: FIRST_GROUP,
    hardState: { currentTerm: term(1), votedFor: null },
    base: { index: logIndex(baseIndex), term: term(1), configuration },
    entries: [],
  });
  await log.close();
}

/** Gives `dataDir` a store whose checkpoint is at `appliedIndex`. */
async function writeStore(dataDir: string, { appliedIndex }: { appliedIndex: number }): Promise<void> {
  const storeDir = join(dataDir, "groups", String(FIRST_GROUP));
  const replica = await Replica.open(storeDir, {}, null, LOG_FORMAT);
  try {
    const store = replica.store as Store;
    const batch = store.beginBatch();
    for (let index = 1; index <= appliedIndex; index += 1) batch.beginEntry(index, 1);
    await store.applyMutationsRaft(batch);
  } finally {
    await replica.close({ checkpoint: () => Promise.resolve() });
  }
}

describe("forceNewCluster, on a survivor whose store is at index 3", () => {
  const directory = scratchDirectory();
  const APPLIED_INDEX = 3;

  async function setUp({
    baseIndex = APPLIED_INDEX,
    fields = {},
  }: { baseIndex?: number; fields?: Partial<NodeRecord> } = {}) {
    const dataDir = directory.path;
    saveRecord(dataDir, founder({ clusterId: "old", ...fields }));
    await writeLog(dataDir, { baseIndex });
    await writeStore(dataDir, { appliedIndex: APPLIED_INDEX });
    return { dataDir, force: () => forceNewCluster(dataDir, () => true) };
  }

  it("appends two entries, of which the first locks the old voters out (R21, R25)", async () => {
    const { dataDir, force } = await setUp();
    const forced = await force();
    const record = openRecordOf(dataDir);
    expect(record).to.include({ clusterId: forced?.newClusterId, membersIndex: APPLIED_INDEX + 1 });

    const log = await openLog(dataDir);
    const [shapes, recovered] = [log.shapes(FIRST_GROUP), log.recovered(FIRST_GROUP)];
    await log.close();
    const [configuration] = shapes?.configurations.map(configurationOf) ?? [];
    expect(recovered?.lastIndex).to.equal(APPLIED_INDEX + 2);
    expect(configuration?.voters).to.deep.equal([record.serverId]);
    expect(configuration?.directory?.removed).to.deep.equal(OLD_VOTERS);
  });

  it("reports the revision at the log's end, to which not every entry adds", async () => {
    const { dataDir } = await setUp();
    const [key, value] = [Buffer.from("key"), Buffer.from("value")];
    const put = { kind: "put", key, value, lease: 0, wantPrevious: false } as const;
    const entries = [put, { kind: "clock" } as const, put].map((command, at) => {
      const body = Buffer.alloc(encodedSize(command, NO_SESSION));
      encodeInto(command, NO_SESSION, 0, body, 0);
      const index = logIndex(APPLIED_INDEX + 1 + at);
      return encodeFrame({ group: FIRST_GROUP, term: term(1), index, kind: "command" }, body);
    });
    const log = await openLog(dataDir);
    log.append({ group: FIRST_GROUP, hardState: null, base: null, entries });
    await log.close();
    await forceNewCluster(dataDir, () => false);
    const { lastRevision, revision = 0 } = (await forceNewCluster(dataDir, () => true)) ?? {};
    expect(lastRevision).to.equal(revision + 2);
  });

  it("changes nothing if the operator cancels", async () => {
    const { dataDir } = await setUp();
    expect(await forceNewCluster(dataDir, () => false)).to.equal(null);
    expect(openRecordOf(dataDir).clusterId).to.equal("old");
  });

  for (const [what, fields] of [
    ["a node without a cluster", { clusterId: null }],
    ["a witness", { members: three("n1", { witness: true }) }],
  ] as const)
    it(`refuses ${what} with NO_DATA`, async () => {
      const { force } = await setUp({ fields });
      expect(await codeOf(force())).to.equal("NO_DATA");
    });

  it("refuses a node whose log is empty with NO_DATA", async () => {
    const { dataDir, force } = await setUp();
    rmSync(join(dataDir, "wal"), { recursive: true });
    mkdirSync(join(dataDir, "wal"));
    expect(await codeOf(force())).to.equal("NO_DATA");
  });

  it("refuses a replica that has diverged", async () => {
    const { dataDir, force } = await setUp();
    writeFileSync(join(dataDir, "quarantine.json"), "{}");
    expect(await codeOf(force())).to.equal("DAMAGED");
  });

  for (const [what, baseIndex] of [
    ["ends before", APPLIED_INDEX - 1],
    ["leaves a gap after", APPLIED_INDEX + 1],
  ] as const)
    it(`refuses a log that ${what} the store's checkpoint (S3, S4)`, async () => {
      const { force } = await setUp({ baseIndex });
      const error = await failure(force());
      expect(error.code).to.equal("DAMAGED");
      expect(error.message).to.contain(`the log holds indexes ${baseIndex + 1} to ${baseIndex}`);
    });
});

describe("forceNewCluster, on a directory without a log", () => {
  const directory = scratchDirectory();

  it("points to the subdirectory `data` if that holds a node", async () => {
    const force = () => failure(forceNewCluster(directory.path, () => true));
    const hint = `${join(directory.path, "data")} does`;
    expect((await force()).code).to.equal("NO_DATA");
    expect((await force()).message).to.not.contain(hint);
    mkdirSync(join(directory.path, "data", "wal"), { recursive: true });
    expect((await force()).message).to.contain(hint);
  });

  it("does not take a path that is a file for a permission problem", async () => {
    const file = join(directory.path, "file");
    writeFileSync(file, "");
    expect(await codeOf(forceNewCluster(file, () => true))).to.be.oneOf(["ENOTDIR", "NO_DATA"]);
  });
});
