// `recover` builds the Raft core's restart state from the log, and refuses a log that does not fit the store's
// checkpoint or node.json. It creates the log of a new group.
import { rmSync } from "node:fs";
import { expect } from "chai";
import { LogWriter, encodeConfiguration, encodeFrame, groupId, logIndex, serverId, term } from "raft-ts";
import type { Configuration, LogBase, RaftRestart } from "raft-ts";
import { closeWithTest, codeOf, temporaryDirectory } from "@raftkv/kit";
import { recover } from "../../../dist/group/replica/recovery.js";
import { newRecord } from "../../../dist/data-dir/identity.js";
import { frameOf } from "../../support/core-values.js";
import { record as founder } from "../../support/founders.js";
import { testDirectory } from "../../support/test-directory.js";

const GROUP = groupId(1);
const [N1, ANOTHER] = [serverId("1111111111111111"), serverId("2222222222222222")];
const NOBODY: Configuration = { voters: [], outgoing: [], learners: [], witnesses: [], autoLeave: false };
const WITHOUT_NAMES: Configuration = { ...NOBODY, voters: [N1, ANOTHER] };
const n2 = { name: "n2", peer: "127.0.0.1:7502", client: null, witness: false, willVote: false };
/** In this configuration, the name n2 belongs to another server than the one that restarts. */
const WITH_NAMES: Configuration = {
  ...WITHOUT_NAMES,
  directory: { members: [{ ...n2, id: ANOTHER }], removed: [] },
};

const baseAt = (index: number, configuration: Configuration): LogBase => ({
  index: logIndex(index),
  term: term(1),
  configuration,
});

describe("recover, on a joining member that has only part of the log (R25)", () => {
  let dir: string;

  beforeEach(() => (dir = temporaryDirectory()));
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  /**
   * Writes a log, and recovers n2 from it. n2 joined with the configuration at `membersIndex`.
   * @param entry a configuration to append after the log's base, or null.
   */
  async function restart(
    membersIndex: number,
    base: LogBase,
    entry: Configuration | null,
  ): Promise<RaftRestart> {
    const log = await LogWriter.open({ dir, segmentBytes: 64 * 1024 });
    const header = {
      group: GROUP,
      term: term(1),
      index: logIndex(base.index + 1),
      kind: "configuration",
    } as const;
    const entries = entry === null ? [] : [encodeFrame(header, Buffer.from(encodeConfiguration(entry)))];
    log.append({ group: GROUP, hardState: { currentTerm: term(1), votedFor: null }, base, entries });
    await log.close();
    const again = await LogWriter.open({ dir, segmentBytes: 64 * 1024 });
    try {
      const record = newRecord("n2", [], { start: "join" });
      return await recover(GROUP, again, { ...record, membersIndex }, base.index);
    } finally {
      await again.close();
    }
  }

  it("accepts configurations from before it joined, even if another server had its name", async () => {
    const empty = baseAt(0, NOBODY);
    expect((await restart(9, empty, WITH_NAMES)).entries.to).to.equal(2);
    rmSync(dir, { recursive: true });
    expect((await restart(9, empty, WITHOUT_NAMES)).entries.to).to.equal(2);
    rmSync(dir, { recursive: true });
    expect((await restart(9, baseAt(7, WITHOUT_NAMES), null)).entries.to).to.equal(8);
  });

  it("throws DAMAGED if a configuration since it joined gives its name to another server", async () => {
    const error = await restart(1, baseAt(0, NOBODY), WITH_NAMES).catch((reason: unknown) => reason as Error);
    expect(error).to.include({ code: "DAMAGED" });
  });
});

describe("recover, at the first start of a restored founder (F12)", () => {
  it("appends the entry that moves its lease ids", async () => {
    const dir = temporaryDirectory();
    const log = await LogWriter.open({ dir, segmentBytes: 64 * 1024 });
    try {
      const members = founder().members.map((member, at) => ({ ...member, serverId: `${at}`.repeat(16) }));
      const record = founder({
        members,
        clusterId: "c".repeat(32),
        restored: { index: 9, term: 2, source: "backup" },
      });
      // The log begins after index 9, so its exclusive end is 10 while it is empty.
      const restart = await recover(GROUP, log, record, logIndex(9));
      expect(restart.entries.to).to.equal(11);
    } finally {
      await log.close();
      rmSync(dir, { recursive: true });
    }
  });
});

describe("recover, with an existing log", () => {
  const [BASE, LAST] = [5, 9];

  /** Recovers the server `N1`, named n2, from a log of the entries after `BASE`. Returns an error code or "none". */
  async function errorOf({
    checkpoint = BASE,
    configuration = WITHOUT_NAMES,
    membersIndex = 0,
  }): Promise<string> {
    const dir = testDirectory();
    const written = await LogWriter.open({ dir, segmentBytes: 64 * 1024 });
    const entries = Array.from({ length: LAST - BASE }, (_, at) => frameOf(BASE + 1 + at, 1));
    written.append({
      group: GROUP,
      hardState: { currentTerm: term(1), votedFor: null },
      base: baseAt(BASE, configuration),
      entries,
    });
    await written.close();
    const log = closeWithTest(await LogWriter.open({ dir, segmentBytes: 64 * 1024 }));
    const record = founder({ name: "n2", serverId: N1, membersIndex });
    return codeOf(recover(GROUP, log, record, logIndex(checkpoint)));
  }

  it("accepts only a checkpoint between the log's base and its last entry (S3, S4)", async () => {
    expect(await errorOf({ checkpoint: BASE - 1 })).to.equal("DAMAGED");
    expect(await errorOf({ checkpoint: BASE })).to.equal("none");
    expect(await errorOf({ checkpoint: LAST })).to.equal("none");
    expect(await errorOf({ checkpoint: LAST + 1 })).to.equal("DAMAGED");
  });

  it("refuses a log whose founders do not include this server (R25)", async () => {
    expect(await errorOf({ configuration: { ...NOBODY, voters: [ANOTHER] } })).to.equal("DAMAGED");
  });

  it("checks the server's id only in a configuration that is as new as node.json's members", async () => {
    const configuration = WITH_NAMES;
    expect(await errorOf({ configuration, membersIndex: BASE })).to.equal("DAMAGED");
    expect(await errorOf({ configuration, membersIndex: BASE + 1 })).to.equal("none");
  });

  it("accepts a log that has no voters yet, or that lists this server by its name", async () => {
    const directory = { members: [{ ...n2, id: N1 }], removed: [] };
    expect(await errorOf({ configuration: NOBODY })).to.equal("none");
    expect(await errorOf({ configuration: { ...WITHOUT_NAMES, directory } })).to.equal("none");
  });
});

describe("recover, without a log", () => {
  const restored = { index: 9, term: 2, source: "backup" };

  async function firstStart(record: Parameters<typeof founder>[0], checkpoint: number): Promise<RaftRestart> {
    const emptyLog = closeWithTest(await LogWriter.open({ dir: testDirectory(), segmentBytes: 64 * 1024 }));
    return recover(GROUP, emptyLog, founder(record), logIndex(checkpoint));
  }

  it("refuses a store that is older than the snapshot from which it was restored", async () => {
    expect(await codeOf(firstStart({ restored }, restored.index - 1))).to.equal("DAMAGED");
  });

  it("gives a joining member no voters and no entries, which it gets from the leader (R21)", async () => {
    const { base, entries } = await firstStart({ start: "join", restored }, restored.index);
    expect(base.configuration).to.deep.equal(NOBODY);
    expect(entries.to).to.equal(entries.from);
  });
});
