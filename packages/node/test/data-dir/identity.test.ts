import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import {
  checkDataDirectory,
  clusterIdOf,
  newRecord,
  opensAsWitness,
  readRecord,
  recordPath,
  standbysOf,
} from "../../dist/data-dir/identity.js";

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
    for (const change of [...ofNode, ...ofMember, { members: [null] }]) {
      store(change);
      expect(() => readRecord(dataDir), JSON.stringify(change))
        .to.throw()
        .with.property("code", "DAMAGED");
    }
  });

  it("refuses a newer format, a removed server and an interrupted repair (R25)", () => {
    for (const [change, code] of [
      [{ format: 2 }, "FOREIGN_DATA"],
      [{ removed: true }, "REMOVED"],
      [{ unfinished: true }, "UNFINISHED"],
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
});
