// A directory whose disk is not mounted looks unused. To tell the two apart, a node puts a marker file next to each
// mount point above its data, and refuses an empty directory below a marker whose disk is missing.
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { closeWithTest } from "@raftkv/kit";
import { demandMounted, markMounts, markerOf } from "../../../dist/data-dir/disks/mount-marker.js";
import { failCalls } from "../../support/failing-calls.js";
import { scratchDirectory } from "../../support/scratch-directory.js";

describe("demandMounted (R25)", () => {
  const directory = scratchDirectory();

  it("refuses a mount point of /etc/fstab only if a mount table shows that it is not mounted", () => {
    const fstab = `/dev/sdb1 ${directory.path} ext4 defaults 0 2`;
    const onlyRoot = "1 0 8:1 / / rw - ext4 /dev/sda1 rw";
    expect(() => demandMounted(directory.path, { fstab, mountinfo: onlyRoot }))
      .to.throw()
      .with.property("code", "NOT_MOUNTED");
    expect(() => demandMounted(directory.path, { fstab, mountinfo: "" })).not.to.throw();
  });

  it("refuses a directory that holds data, if fstab lists a disk for it that is not mounted", () => {
    writeFileSync(join(directory.path, "node.json"), "");
    const fstab = `/dev/sdb1 ${directory.path} ext4 defaults 0 2`;
    const mountinfo = "1 0 8:1 / / rw - ext4 /dev/sda1 rw";
    expect(() => demandMounted(directory.path, { fstab, mountinfo })).to.throw(/old copy.*remove that line/);
  });
});

describe("markMounts (R25)", () => {
  const directory = scratchDirectory();

  /** Creates a data directory at the path `below` a mount point. `mark` runs with that one mount in the table. */
  function setUp({ below = "data", type = "ext4" } = {}) {
    const point = join(directory.path, "disk");
    const dataDir = join(point, below);
    mkdirSync(dataDir, { recursive: true });
    const mountinfo = `2 1 8:17 / ${point} rw - ${type} /dev/sdb1 rw`;
    const mark = (fstab = "") => markMounts(dataDir, { mountinfo, fstab });
    return { dataDir, point, mark, isMarked: () => existsSync(markerOf(point)) };
  }

  it("marks the mount point above the data, and no other directory", () => {
    const { dataDir, isMarked, mark } = setUp();
    expect(mark()).to.deep.equal([]);
    expect(isMarked()).to.equal(true);
    expect(existsSync(markerOf(dataDir))).to.equal(false);
  });

  it("marks a tmpfs only if it is the data directory itself", () => {
    const shared = setUp({ type: "tmpfs" });
    shared.mark();
    expect(shared.isMarked()).to.equal(false);
    const own = setUp({ type: "tmpfs", below: "." });
    own.mark();
    expect(own.isMarked()).to.equal(true);
  });

  it("does not mark the disk of the system's temporary directory", () => {
    const { isMarked, mark, point } = setUp();
    const { env } = process;
    const before = env["TMPDIR"];
    closeWithTest({ close: () => (before === undefined ? delete env["TMPDIR"] : (env["TMPDIR"] = before)) });
    env["TMPDIR"] = point;
    mark();
    expect(isMarked()).to.equal(false);
  });

  // `npm start` keeps its nodes in a directory named .raftkv, beside a file named cluster.json.
  for (const { parent, file, isLocal } of [
    { parent: ".raftkv", file: "cluster.json", isLocal: true },
    { parent: ".raftkv", file: "other.json", isLocal: false },
    { parent: "cluster", file: "cluster.json", isLocal: false },
  ])
    it(`${isLocal ? "does not mark" : "marks"} the disk of a node that lies beside ${parent}/${file}`, () => {
      const { isMarked, mark, point } = setUp({ below: join(parent, "n1") });
      writeFileSync(join(point, parent, file), "");
      mark();
      expect(isMarked()).to.equal(!isLocal);
    });

  it("warns if it cannot write the marker, unless /etc/fstab lists the mount point", () => {
    const { mark, point } = setUp();
    failCalls("writeFileSync", "EACCES");
    expect(mark().join()).to.include("cannot be created (EACCES)");
    expect(mark(`/dev/sdb1 ${point} ext4 defaults 0 2`)).to.deep.equal([]);
  });

  it("does not warn if another node writes the marker first", () => {
    const { mark } = setUp();
    failCalls("writeFileSync", "EEXIST");
    expect(mark()).to.deep.equal([]);
  });
});
