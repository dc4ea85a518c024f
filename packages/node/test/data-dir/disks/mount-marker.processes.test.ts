// If a node's disk is not mounted, its data directory looks empty, and the node could start anew. `markMounts`
// therefore leaves a marker file beside each mount point, and a later start refuses a marked path that is not mounted
// (R25).
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PATIENCE_MS } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { exitCodeOf, startNode } from "@raftkv/node";
import { expect } from "chai";
import { demandMounted, markMounts, markerOf } from "../../../dist/data-dir/disks/mount-marker.js";
import type { MountTables } from "../../../dist/data-dir/disks/mounts.js";
import { asNobody } from "../../support/as-nobody.js";

interface Mount {
  readonly point: string;
  readonly device?: string;
  readonly root?: string;
  readonly type?: string;
  readonly parent?: number;
}

function escaped(path: string): string {
  return path.replaceAll(" ", "\\040");
}

/** Fakes /proc/self/mountinfo and /etc/fstab. The root file system has mount id 1, and `mounts` get 2, 3 and so on. */
function tables(mounts: readonly Mount[], fstab = ""): MountTables {
  const lines = [{ point: "/", device: "8:1", parent: 0 }, ...mounts].map(
    ({ device = "8:17", parent = 1, point, root = "/", type = "ext4" }: Mount, at) =>
      `${at + 1} ${parent} ${device} ${escaped(root)} ${escaped(point)} rw shared:1 - ${type} /dev/sd rw\n`,
  );
  return { mountinfo: lines.join(""), fstab };
}

const NO_MOUNTS = tables([]);

describe("a data directory whose disk is not mounted (R25)", () => {
  let folder = "";
  let disk = "";
  beforeEach(() => {
    folder = realpathSync(mkdtempSync(join(tmpdir(), "raftkv-mounts-")));
    disk = join(folder, "a disk");
    mkdirSync(disk);
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  function expectRefused(dataDir: string, now: MountTables, why = `remove ${markerOf(disk)}`): void {
    expect(() => demandMounted(dataDir, now))
      .to.throw(why)
      .with.property("code", "NOT_MOUNTED");
  }

  for (const below of ["", "n1", "raftkv/a/n1"]) {
    it(`is refused at DISK/${below} once marked, until the disk is mounted or the marker is removed`, () => {
      const mounted = tables([{ point: disk }]);
      demandMounted(join(disk, below), NO_MOUNTS);
      expect(markMounts(join(disk, below), mounted)).to.deep.equal([]);
      demandMounted(join(disk, below), mounted);
      expectRefused(join(disk, below), NO_MOUNTS);
      rmSync(markerOf(disk));
      demandMounted(join(disk, below), NO_MOUNTS);
    });
  }

  it("is refused behind a dangling symbolic link", () => {
    symlinkSync(join("a disk", "n1"), join(folder, "link"));
    markMounts(join(folder, "link"), tables([{ point: disk }]));
    expectRefused(join(folder, "link"), NO_MOUNTS);
  });

  it("is refused if the inner one of two nested mounts is missing, or both are", () => {
    const inner = join(disk, "inner");
    markMounts(inner, tables([{ point: disk }, { point: inner, device: "8:33", parent: 2 }]));
    expectRefused(inner, tables([{ point: disk }]), `remove ${markerOf(inner)}`);
    rmSync(markerOf(inner));
    expectRefused(inner, NO_MOUNTS);
  });

  it("is refused where only the disk of its log is missing", () => {
    const log = join(disk, "wal");
    writeFileSync(join(disk, "node.json"), "{}");
    markMounts(disk, tables([{ point: log }]));
    expectRefused(disk, NO_MOUNTS, `remove ${markerOf(log)}`);
  });

  it("is refused even if a sandbox bind-mounts the empty mount point onto itself", () => {
    const onItself = { point: disk, device: "8:1", root: disk };
    markMounts(disk, tables([onItself]));
    expect(existsSync(markerOf(disk))).to.equal(false);
    const covered = tables([{ point: disk }, { point: disk, parent: 2 }]);
    markMounts(disk, covered);
    demandMounted(disk, covered);
    expectRefused(disk, tables([onItself]));
  });

  it("is refused without a marker where fstab names the disk", () => {
    const line = `UUID=1\t${escaped(disk)}/  ext4 nofail 0 2\n`;
    const fstab = `/dev/sda1 / ext4 defaults\n/swap none swap sw\n${line}`;
    expectRefused(join(disk, "n1"), tables([], fstab), "is a mount point in /etc/fstab");
    demandMounted(join(disk, "n1"), tables([{ point: disk }], fstab));
    demandMounted(join(disk, "n1"), tables([], `#${line}# ${line}`));
    demandMounted(`${disk}2`, tables([], fstab));
  });

  it("is refused if it contains a node's data, which may be an old copy, until the marker is removed (R25)", () => {
    markMounts(disk, tables([{ point: disk }]));
    writeFileSync(join(disk, "node.json"), "{}");
    demandMounted(disk, tables([{ point: disk }]));
    expect(() => demandMounted(disk, NO_MOUNTS))
      .to.throw(`remove ${markerOf(disk)}`)
      .with.property("code", "NOT_MOUNTED");
    rmSync(markerOf(disk));
    demandMounted(disk, NO_MOUNTS);
  });

  it("causes a warning if the marker cannot be created, unless fstab lists the disk", function () {
    chmodSync(folder, 0o555);
    try {
      const [remark] = asNobody(this, () => markMounts(disk, tables([{ point: disk }])));
      expect(remark).to.contain(`${markerOf(disk)} cannot be created (EACCES)`);
      const listed = tables([{ point: disk }], `/dev/sdb ${escaped(disk)} ext4`);
      expect(asNobody(this, () => markMounts(disk, listed))).to.deep.equal([]);
    } finally {
      chmodSync(folder, 0o700);
    }
  });

  it("gets no marker if it merely lies below a tmpfs mount", () => {
    markMounts(join(disk, "n1"), tables([{ point: disk, type: "tmpfs" }]));
    expect(readdirSync(folder)).to.deep.equal(["a disk"]);
  });

  it("gets no marker if it belongs to a local cluster in a .raftkv folder", () => {
    const mounted = tables([{ point: disk }]);
    for (const checkout of ["", "raftkv", "me/src/raftkv"]) {
      const cluster = join(disk, checkout, ".raftkv");
      mkdirSync(cluster, { recursive: true });
      writeFileSync(join(cluster, "cluster.json"), "{}");
      expect(markMounts(join(cluster, "n1"), mounted)).to.deep.equal([]);
      expect(readdirSync(folder)).to.deep.equal(["a disk"]);
    }
    markMounts(join(disk, "by hand", ".raftkv", "n1"), mounted);
    expect(existsSync(markerOf(disk))).to.equal(true);
  });

  it("stops a node with --init that has once run on a real bind mount", async function () {
    const run = (command: string, ...args: string[]) =>
      spawnSync(command, args, { timeout: PATIENCE_MS }).status;
    const source = join(folder, "source");
    mkdirSync(source);
    const nodes = await planCluster({ nodes: 1 });
    const options = { ...nodes.option("n1"), dataDir: join(disk, "n1") };
    try {
      // Create the node's directory first, without any mount or marker.
      await (await startNode({ ...options, dataDir: join(source, "n1") })).close();
      if (process.platform !== "linux" || run("mount", "--bind", source, disk) !== 0) {
        console.warn("      skipped: this takes Linux, and the right to mount");
        this.skip();
      }
      await (await startNode(options)).close();
      expect(run("umount", "-l", disk)).to.equal(0);
      const ending = await startNode(options).then((node) => node.close(), exitCodeOf);
      expect(ending).to.equal(69);
      expect(readdirSync(disk)).to.deep.equal([]);
    } finally {
      run("umount", "-l", disk);
      await nodes.close();
    }
  });
});
