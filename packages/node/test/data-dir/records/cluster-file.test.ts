import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import {
  ClusterFile,
  entryOf,
  hasHadCluster,
  readClusterFile,
} from "../../../dist/data-dir/records/cluster-file.js";
import { testDirectory } from "../../support/test-directory.js";
import { record } from "../../support/founders.js";
import { member } from "../../peer/formation/records.js";

// `ClusterFile` records a node's cluster outside the data directory, so that the record survives a lost disk.

const RECORD = record({ clusterId: "id", members: [member("a")] });

describe("ClusterFile", () => {
  it("is written once a leader has been seen (R31)", () => {
    const options = { clusterFile: join(testDirectory(), "new", "cluster.json") };
    const file = new ClusterFile(options, (warning) => expect.fail(warning));
    file.keep(RECORD, false);
    expect([hasHadCluster(options), readClusterFile(options)]).to.deep.equal([false, null]);
    file.keep(RECORD, true);
    expect(readClusterFile(options)).to.nested.include({ clusterId: "id", "members.0.name": "a" });
  });

  it("proves an earlier cluster even if it is unusable (R33)", () => {
    const options = { clusterFile: join(testDirectory(), "cluster.json") };
    for (const text of ["", '{"members":["=="]}']) {
      writeFileSync(options.clusterFile, text);
      expect([hasHadCluster(options), readClusterFile(options)]).to.deep.equal([true, null]);
    }
  });

  it("is not written again while nothing changes", () => {
    const options = { clusterFile: join(testDirectory(), "cluster.json") };
    const file = new ClusterFile(options, (warning) => expect.fail(warning));
    file.keep(RECORD, true);
    rmSync(options.clusterFile);
    file.keep(RECORD, true);
    expect(existsSync(options.clusterFile)).to.equal(false);
  });

  it("knows no cluster and gives no warning without the option", () => {
    const options = {};
    new ClusterFile(options, (warning) => expect.fail(warning)).keep(RECORD, true);
    expect([hasHadCluster(options), readClusterFile(options)]).to.deep.equal([false, null]);
  });

  it("marks a witness as --initial-cluster does", () => {
    expect(entryOf({ name: "w", peer: "localhost:1", witness: true })).to.equal("w=localhost:1/witness");
  });
});
