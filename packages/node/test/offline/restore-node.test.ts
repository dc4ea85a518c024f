// `restoreNode` restores a snapshot into a stopped node's own data directory, and sets the earlier data aside.
// `membersToRestore` picks the members of the new cluster. The node here is n1.
import { chownSync, existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { codeOf, failure, skipWithoutChown } from "@raftkv/kit";
import { Store, encodeAbout } from "@raftkv/store";
import { expect } from "chai";
import { newRecord, openRecordOf, saveRecord } from "../../dist/data-dir/identity.js";
import type { NodeRecord } from "../../dist/data-dir/records/node-record.js";
import { restoringOf } from "../../dist/data-dir/restored.js";
import { membersToRestore, requireStopped, restoreNode } from "../../dist/offline/restore-node.js";
import type { InitialMember, NodeOptions } from "../../dist/settings/node-options.js";
import { scratchDirectory } from "../support/scratch-directory.js";
import { optionsWith } from "../support/plain-parts.js";

const memberAt = (name: string, port: number): InitialMember => ({
  name,
  host: "127.0.0.1",
  port,
  witness: false,
});
const [N1, N2, N3] = [memberAt("n1", 7501), memberAt("n2", 7502), memberAt("n3", 7503)];
const SERVED = { clusterId: "former" };

function optionsOf(dataDir: string, more: Partial<NodeOptions> = {}): NodeOptions {
  return optionsWith({ dataDir, name: "n1", advertisePeer: N1, initialCluster: [], ...more });
}

/** Stores a node.json that lists n1, n2 and n3. */
function writeRecord(dataDir: string, fields: Partial<NodeRecord>): void {
  saveRecord(dataDir, { ...newRecord("n1", [N1, N2, N3], {}), ...fields });
}

describe("membersToRestore", () => {
  const directory = scratchDirectory();
  const membersWith = (settings: Partial<NodeOptions>) =>
    membersToRestore(optionsOf(directory.path, settings));

  it("prefers the members that a served or restored node last knew to those of its settings", () => {
    for (const fields of [SERVED, { restored: { index: 1, term: 1, source: "backup" } }]) {
      writeRecord(directory.path, fields);
      expect(membersWith({ initialCluster: [N1, N2] })).to.deep.equal([N1, N2, N3]);
    }
  });

  it("takes the settings of an empty node, which must name the members", () => {
    expect(() => membersWith({})).to.throw("--initial-cluster");
    expect(membersWith({ initialCluster: [N1] })).to.deep.equal([N1]);
    writeRecord(directory.path, {});
    expect(membersWith({ initialCluster: [N1] })).to.deep.equal([N1]);
  });

  it("takes the settings of a node that has moved, even to another member's former address", () => {
    writeRecord(directory.path, SERVED);
    const moved = memberAt("n1", N2.port);
    expect(membersWith({ advertisePeer: moved, initialCluster: [moved] })).to.deep.equal([moved]);
  });

  it("makes the operator choose if the two lists differ in an address", () => {
    writeRecord(directory.path, SERVED);
    expect(() => membersWith({ initialCluster: [N1, memberAt("n2", 7999)] })).to.throw("n1 last knew");
  });
});

describe("requireStopped", () => {
  const directory = scratchDirectory();

  it("creates no lock file, which the node's user might be unable to open", async () => {
    const walDir = join(directory.path, "wal");
    mkdirSync(walDir);
    await requireStopped({ dataDir: directory.path });
    expect(readdirSync(walDir)).to.deep.equal([]);
  });
});

/** Returns the piece of state in which the cluster "saved" notes that it was restored from the cluster "oldest". */
function backupNote(): Uint8Array {
  const text = Buffer.from(JSON.stringify({ clusterId: "saved", ancestors: ["oldest"], standbys: [] }));
  const [pieceFormat, noteVersion] = [2, 1];
  return Uint8Array.of(pieceFormat, noteVersion, text.length, ...text);
}

/** Saves a snapshot of the cluster "saved", which has no keys, and returns the file's path. */
async function saveSnapshotIn(directory: string): Promise<string> {
  const storeDir = join(directory, "saved-store");
  mkdirSync(storeDir);
  const pieces = [encodeAbout({ clusterId: "saved", node: "n1", version: "0.1.0", savedAt: "2026-01-02" })];
  const store = await Store.open(storeDir);
  try {
    store.attachGroup({ metadata: () => [["backup", backupNote()]] });
    const reader = await store.openSnapshot();
    for (let number = 0; ; number += 1) {
      const chunk = await reader.chunk(number);
      if (chunk === null) break;
      pieces.push(chunk);
    }
    await reader.close();
  } finally {
    await store.close();
  }
  const file = join(directory, "snapshot");
  writeFileSync(file, Buffer.concat(pieces));
  return file;
}

describe("restoreNode", () => {
  const directory = scratchDirectory();

  /** The data directory does not exist yet, but `home` above it does. */
  async function setUp() {
    const file = await saveSnapshotIn(directory.path);
    const home = join(directory.path, "home");
    mkdirSync(home);
    const dataDir = join(home, "data");
    const approvals: { source: string; lineage: readonly string[] }[] = [];
    const restore = ({ members = [N1], bumpRevision = 0 } = {}) =>
      restoreNode(
        optionsOf(dataDir),
        { file, members, bumpRevision, markCompacted: false, control: false, onProgress() {} },
        (source, lineage) => approvals.push({ source, lineage }),
      );
    return { approvals, dataDir, file, home, restore };
  }

  it("restores into a new directory, with nothing set aside or left over", async () => {
    const { approvals, dataDir, restore } = await setUp();
    const restored = await restore();
    expect(restored).to.include({ aside: null, formerCluster: null });
    expect(approvals).to.deep.equal([{ source: "saved", lineage: [] }]);
    expect(openRecordOf(dataDir).restored?.source).to.equal(restored.source);
    expect(readdirSync(dataDir)).to.have.members(["groups", "node.json", "wal"]);
  });

  it("sets a member's data aside, and reports its cluster", async () => {
    const { approvals, dataDir, restore } = await setUp();
    await restore();
    writeRecord(dataDir, SERVED);
    const { aside, formerCluster } = await restore();
    expect(formerCluster).to.equal("former");
    expect(approvals.at(-1)?.lineage).to.deep.equal(["former", "saved", "oldest"]);
    expect(openRecordOf(aside ?? "").clusterId).to.equal("former");
  });

  it("keeps the data of a node whose node.json is damaged", async () => {
    const { dataDir, restore } = await setUp();
    await restore();
    writeFileSync(join(dataDir, "node.json"), "damaged");
    const { aside } = await restore();
    expect(readdirSync(join(aside ?? "", "groups"))).to.deep.equal(["1"]);
  });

  it("restores a witness, which gets no store", async () => {
    const { dataDir, restore } = await setUp();
    await restore({ members: [{ ...N1, witness: true }, N2] });
    expect(readdirSync(dataDir)).to.have.members(["groups", "node.json", "wal"]);
    expect(readdirSync(join(dataDir, "groups"))).to.deep.equal([]);
  });

  it("refuses the directory of another member", async () => {
    const { dataDir, restore } = await setUp();
    mkdirSync(dataDir);
    writeRecord(dataDir, { name: "n2" });
    expect((await failure(restore())).message).to.contain('"n2", whose data');
  });

  it("asks no approval for a truncated file, and marks an empty node's restore as unfinished", async () => {
    const { approvals, dataDir, file, restore } = await setUp();
    writeFileSync(file, "");
    expect(await codeOf(restore())).to.equal("SNAPSHOT_DAMAGED");
    expect(approvals).to.deep.equal([]);
    expect(existsSync(restoringOf(dataDir))).to.equal(true);
  });

  describe("run by root for a service's user", () => {
    const SERVICE_UID = 65_534;

    before(function () {
      skipWithoutChown(this, SERVICE_UID);
    });

    /** Lists what the service's user does not own, in `path` and at any depth below it. */
    const foreignIn = (path: string) =>
      [".", ...readdirSync(path, { recursive: true, encoding: "utf8" })].filter(
        (name) => statSync(join(path, name)).uid !== SERVICE_UID,
      );

    for (const exists of [false, true])
      it(`gives ${exists ? "an existing" : "a new"} data directory to the owner of its parent`, async () => {
        const { dataDir, home, restore } = await setUp();
        chownSync(home, SERVICE_UID, SERVICE_UID);
        if (exists) mkdirSync(dataDir);
        await restore();
        expect(foreignIn(dataDir)).to.deep.equal([]);
      });

    it("hands over what a failed restore leaves, and still reports why it failed", async () => {
      const { dataDir, file, restore } = await setUp();
      mkdirSync(dataDir);
      chownSync(dataDir, SERVICE_UID, SERVICE_UID);
      writeFileSync(file, "");
      expect(await codeOf(restore())).to.equal("SNAPSHOT_DAMAGED");
      expect(foreignIn(dataDir)).to.deep.equal([]);
    });
  });
});
