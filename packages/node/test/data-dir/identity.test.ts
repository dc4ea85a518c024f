import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import {
  checkDataDirectory,
  clusterIdOf,
  createDirectory,
  newRecord,
  openRecord,
  opensAsWitness,
  readRecord,
  recordPath,
  standbysOf,
} from "../../dist/data-dir/identity.js";
import { failCalls } from "../support/failing-calls.js";
import { scratchDirectory } from "../support/scratch-directory.js";
import { optionsWith } from "../support/plain-parts.js";

// A node's identity is the record in its node.json: its name, its ids and its cluster's members. `store` writes the
// record of node "a" with some fields changed, and `options` builds the options with which the node starts. A
// record has a `clusterId` once its cluster has formed.

const listed = (name: string, witness = false) => ({ name, witness, host: "127.0.0.1", port: 1 });
const RECORD = newRecord("a", [listed("a"), listed("b"), listed("w", true)], {});
const RESTORED = { index: 1, term: 1, source: "snapshot" };
/** `openRecord` is told whether the node's log holds data. */
const [LOG_WITH_DATA, EMPTY_LOG] = [true, false];

describe("A node's identity", () => {
  let dataDir: string;
  beforeEach(() => {
    dataDir = mkdtempSync(join(tmpdir(), "raftkv-identity-"));
  });
  afterEach(() => rmSync(dataDir, { recursive: true }));

  const store = (change: object) =>
    writeFileSync(recordPath(dataDir), JSON.stringify({ ...RECORD, ...change }));
  const options = (change: object = {}) =>
    optionsWith({
      dataDir,
      name: "a",
      start: "resume",
      initialCluster: [],
      advertiseClient: listed("a"),
      advertisePeer: listed("a"),
      ...change,
    });

  it("is damaged if any required field has the wrong type", () => {
    const ofNode = ["name", "serverId", "clusterId", "members"].map((field) => ({ [field]: 1 }));
    const ofMember = ["name", "serverId", "peer", "client"].map((field) => ({
      members: [{ ...RECORD.members[0], [field]: 1 }],
    }));
    for (const change of [...ofNode, ...ofMember, { members: [RECORD.members[0], null] }]) {
      store(change);
      expect(() => readRecord(dataDir), JSON.stringify(change))
        .to.throw()
        .with.property("code", "DAMAGED");
    }
  });

  it("refuses a newer format, a removed server, an interrupted repair and an older copy (R25, R27)", () => {
    for (const [change, code] of [
      [{ format: 3 }, "FOREIGN_DATA"],
      [{ removed: true }, "REMOVED"],
      [{ unfinished: true }, "UNFINISHED"],
      [{ olderCopy: "b knows a later term" }, "OLDER_COPY"],
    ] as const) {
      store(change);
      expect(() => checkDataDirectory(options()))
        .to.throw()
        .with.property("code", code);
    }
  });

  it("may be missing only from an empty directory that founds or joins a cluster", () => {
    expect(() => checkDataDirectory(options())).to.throw("holds no node");
    const init = () => checkDataDirectory(options({ start: "init" }));
    expect(init).not.to.throw();
    mkdirSync(join(dataDir, "groups", "lost+found"), { recursive: true });
    expect(init, "an empty disk for the store").not.to.throw();
    mkdirSync(join(dataDir, "groups", "1"));
    expect(init).to.throw("node.json is missing");
  });

  it("refuses only the options that contradict it", () => {
    const check = (change: object) => () => checkDataDirectory(options(change));
    // The member "w" is a witness, and has no cluster id yet that an option could contradict.
    store({ name: "w" });
    expect(check({ name: "w", witness: true, clusterId: "other" })).not.to.throw();

    // The member "a" holds data, and its cluster has formed.
    store({ clusterId: "own" });
    expect(check({ clusterId: "own" })).not.to.throw();
    expect(check({ clusterId: "other" })).to.throw("--cluster-id");
    expect(check({ name: "b" })).to.throw("--name");
    expect(check({ witness: true })).to.throw("--witness");
  });

  it("adopts a corrected list only before forming, unless it was restored or starts in another mode", () => {
    // The corrected member list makes "a" a witness, so `opensAsWitness` shows whether it was adopted.
    const adoptsList = ({ stored = {}, given = {} }: { stored?: object; given?: object }): boolean => {
      store(stored);
      return opensAsWitness(options({ initialCluster: [listed("a", true)], ...given }));
    };
    // The stored record was started with "init", and the options say "resume" by default.
    expect(adoptsList({}), "on resuming").to.equal(true);
    expect(adoptsList({ given: { start: "init" } }), "in the same mode").to.equal(true);
    expect(adoptsList({ given: { start: "join" } }), "in another mode").to.equal(false);
    expect(adoptsList({ given: { start: "join", auto: true } }), "under --auto").to.equal(true);
    expect(adoptsList({ given: { initialCluster: [], witness: true } }), "without a list").to.equal(false);
    expect(adoptsList({ stored: { clusterId: "own" } }), "after forming").to.equal(false);
    expect(adoptsList({ stored: { restored: RESTORED } }), "after a restore").to.equal(false);
  });

  it("has standbys only if a voter with data is left (B15)", () => {
    // A standby is a founder of a restored cluster that begins as a learner. The witness "w" has no data.
    const among = (...standbys: string[]) =>
      standbysOf({ ...RECORD, restored: { ...RESTORED, standbys } }).map(({ name }) => name);
    expect(among("b")).to.deep.equal(["b"]);
    expect(among("a", "b")).to.deep.equal([]);
  });

  it("derives the cluster's id from the members in any order, the snapshot and the round", () => {
    const id = clusterIdOf(RECORD);
    expect(clusterIdOf({ ...RECORD, members: RECORD.members.toReversed() })).to.equal(id);
    for (const change of [
      { round: 1 },
      { restored: RESTORED },
      { members: RECORD.members.map((member) => ({ ...member, witness: false })) },
    ])
      expect(clusterIdOf({ ...RECORD, ...change })).not.to.equal(id);
  });

  it("leaves the first round out of the cluster's id, as versions without rounds do", () => {
    const members = RECORD.members.slice(0, 1);
    const digest = createHash("sha256").update(`a=${RECORD.serverId}`).digest("hex");
    expect(clusterIdOf({ members, restored: null })).to.equal(digest.slice(0, 32));
  });

  it("knows only its own server id at first", () => {
    const { members, serverId } = newRecord("a", [listed("a"), listed("b")], {});
    expect(members.map((member) => member.serverId)).to.deep.equal([serverId, null]);
  });

  it("is not created anew beside a log that holds data (R25)", () => {
    expect(() => openRecord(options({ start: "init" }), LOG_WITH_DATA)).to.throw("node.json is missing");
  });

  it("takes its own client address from the options", () => {
    store({ clusterId: "own" });
    const { members } = openRecord(options(), LOG_WITH_DATA);
    expect(members.map(({ client }) => client)).to.deep.equal(["127.0.0.1:1", null, null]);
  });

  it("keeps how it was started under --auto once it has a cluster or a snapshot, or if it resumes", () => {
    // The stored record says "init". This returns what it says after a start in the given mode.
    const startOf = (stored: object, start: string): string => {
      store(stored);
      return openRecord(options({ auto: true, start }), EMPTY_LOG).start;
    };
    expect(startOf({}, "join")).to.equal("join");
    expect(startOf({}, "resume")).to.equal("init");
    expect(startOf({ clusterId: "own" }, "join")).to.equal("init");
    expect(startOf({ restored: RESTORED }, "join")).to.equal("init");
  });

  it("reserves the name of a member that a corrected list omits, if it has met that member (R25)", () => {
    const [a, b, neverMet] = RECORD.members;
    store({ members: [a, { ...b, serverId: "id-b" }, neverMet] });
    const { former } = openRecord(options({ initialCluster: [listed("a"), listed("c")] }), EMPTY_LOG);
    expect(former.map(({ name }) => name)).to.deep.equal(["b"]);
  });

  it("keeps its members once the cluster has formed, whatever the list says", () => {
    store({ clusterId: "own" });
    const { members } = openRecord(options({ initialCluster: [listed("a")] }), LOG_WITH_DATA);
    expect(members.map(({ name }) => name)).to.deep.equal(["a", "b", "w"]);
  });

  it("gains a checksum if an older version wrote it, and is then no longer rewritten", () => {
    store({ clusterId: "own" });
    openRecord(options(), LOG_WITH_DATA);
    expect(readFileSync(recordPath(dataDir), "utf8")).to.include("checksum");
    failCalls("writeFileSync", "EIO");
    expect(() => openRecord(options(), LOG_WITH_DATA)).not.to.throw();
  });

  it("opens without a checksum if the disk is full, but not if the disk fails", () => {
    store({ clusterId: "own" });
    for (const code of ["ENOSPC", "EDQUOT"]) {
      failCalls("writeFileSync", code);
      expect(() => openRecord(options(), LOG_WITH_DATA), code).not.to.throw();
    }
    failCalls("writeFileSync", "EIO");
    expect(() => openRecord(options(), LOG_WITH_DATA)).to.throw("EIO");
  });

  it("is synced before use, since the process that wrote it may have been killed (W11)", () => {
    store({ clusterId: "own" });
    // The first start adds the checksum, so that the second has nothing to write.
    openRecord(options(), LOG_WITH_DATA);
    failCalls("fsyncSync", "EIO");
    expect(() => openRecord(options(), LOG_WITH_DATA)).to.throw("EIO");
  });
});

describe("createDirectory (W11)", () => {
  const directory = scratchDirectory();

  for (const code of ["EACCES", "EPERM", "EINVAL", "EROFS"])
    it(`accepts an ancestor that cannot be synced because of ${code}`, () => {
      failCalls("fsyncSync", code);
      const path = join(directory.path, "data");
      expect(createDirectory(path)).to.equal(path);
    });

  it("throws if the disk fails", () => {
    failCalls("fsyncSync", "EIO");
    expect(() => createDirectory(join(directory.path, "data"))).to.throw("EIO");
  });
});
