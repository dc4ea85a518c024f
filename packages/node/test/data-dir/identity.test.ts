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

// A node's identity is the record in its node.json: its name, its ids and its cluster's members. `store` writes the
// record of node "a" with some fields changed, and `options` builds the options with which the node starts.

const listed = (name: string, witness = false) => ({ name, witness, host: "127.0.0.1", port: 1 });
const RECORD = newRecord("a", [listed("a"), listed("b"), listed("w", true)], {});
const RESTORED = { index: 1, term: 1, source: "snapshot" };

describe("A node's identity", () => {
  let dataDir: string;
  beforeEach(() => {
    dataDir = mkdtempSync(join(tmpdir(), "raftkv-identity-"));
  });
  afterEach(() => rmSync(dataDir, { recursive: true }));

  const store = (change: object) =>
    writeFileSync(recordPath(dataDir), JSON.stringify({ ...RECORD, ...change }));
  const options = (change: object = {}) =>
    ({
      dataDir,
      name: "a",
      start: "resume",
      initialCluster: [],
      advertiseClient: listed("a"),
      advertisePeer: listed("a"),
      ...change,
    }) as never;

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
      [{ format: 2 }, "FOREIGN_DATA"],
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
    mkdirSync(join(dataDir, "groups"));
    expect(init).to.throw("node.json is missing");
  });

  it("refuses only the options that contradict it", () => {
    const check = (change: object) => () => checkDataDirectory(options(change));
    store({ name: "w" });
    expect(check({ name: "w", witness: true, clusterId: "other" })).not.to.throw();
    store({ clusterId: "own" });
    expect(check({ clusterId: "own" })).not.to.throw();
    expect(check({ clusterId: "other" })).to.throw("--cluster-id");
    expect(check({ name: "b" })).to.throw("--name");
    expect(check({ witness: true })).to.throw("--witness");
  });

  it("adopts a corrected list only before forming, unless it was restored or starts in another mode", () => {
    // Each row has changes to the record and to the options. The corrected member list makes "a" a witness, so
    // `opensAsWitness` shows whether it was adopted.
    for (const [stored, given, isAdopted] of [
      [{}, {}, true],
      [{}, { start: "init" }, true],
      [{}, { start: "join" }, false],
      [{}, { start: "join", auto: true }, true],
      [{}, { initialCluster: [], witness: true }, false],
      [{ clusterId: "own" }, {}, false],
      [{ restored: RESTORED }, {}, false],
    ] as const) {
      store(stored);
      expect(
        opensAsWitness(options({ initialCluster: [listed("a", true)], ...given })),
        JSON.stringify([stored, given]),
      ).to.equal(isAdopted);
    }
  });

  it("has standbys only if a voter with data is left (B15)", () => {
    // A standby is a founder of a restored cluster that begins as a learner. The witness "w" has no data.
    const among = (...standbys: string[]) =>
      standbysOf({ ...RECORD, restored: { ...RESTORED, standbys } }).map(({ name }) => name);
    expect([among("b"), among("a", "b")]).to.deep.equal([["b"], []]);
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
    expect(() => openRecord(options({ start: "init" }), true)).to.throw("node.json is missing");
  });

  it("takes its own client address from the options", () => {
    store({ clusterId: "own" });
    const { members } = openRecord(options(), true);
    expect(members.map(({ client }) => client)).to.deep.equal(["127.0.0.1:1", null, null]);
  });

  it("keeps how it was started under --auto once it has a cluster or a snapshot, or if it resumes", () => {
    const startOf = (stored: object, start: string): string => {
      store(stored);
      return openRecord(options({ auto: true, start }), false).start;
    };
    expect(startOf({}, "join")).to.equal("join");
    expect(startOf({}, "resume")).to.equal("init");
    expect(startOf({ clusterId: "own" }, "join")).to.equal("init");
    expect(startOf({ restored: RESTORED }, "join")).to.equal("init");
  });

  it("reserves the name of a member that a corrected list omits, if it has met that member (R25)", () => {
    const [a, b, neverMet] = RECORD.members;
    store({ members: [a, { ...b, serverId: "id-b" }, neverMet] });
    const { former } = openRecord(options({ initialCluster: [listed("a"), listed("c")] }), false);
    expect(former.map(({ name }) => name)).to.deep.equal(["b"]);
  });

  it("keeps its members once the cluster has formed, whatever the list says", () => {
    store({ clusterId: "own" });
    const { members } = openRecord(options({ initialCluster: [listed("a")] }), true);
    expect(members.map(({ name }) => name)).to.deep.equal(["a", "b", "w"]);
  });

  it("gains a checksum if an older version wrote it, and is then no longer rewritten", () => {
    store({ clusterId: "own" });
    openRecord(options(), true);
    expect(readFileSync(recordPath(dataDir), "utf8")).to.include("checksum");
    failCalls("writeFileSync", "EIO");
    expect(() => openRecord(options(), true)).not.to.throw();
  });

  it("opens without a checksum if the disk is full, but not if the disk fails", () => {
    store({ clusterId: "own" });
    for (const code of ["ENOSPC", "EDQUOT"]) {
      failCalls("writeFileSync", code);
      expect(() => openRecord(options(), true), code).not.to.throw();
    }
    failCalls("writeFileSync", "EIO");
    expect(() => openRecord(options(), true)).to.throw("EIO");
  });

  it("is synced before use, since the process that wrote it may have been killed (W11)", () => {
    store({ clusterId: "own" });
    // The first start adds the checksum, so that the second has nothing to write.
    openRecord(options(), true);
    failCalls("fsyncSync", "EIO");
    expect(() => openRecord(options(), true)).to.throw("EIO");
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
