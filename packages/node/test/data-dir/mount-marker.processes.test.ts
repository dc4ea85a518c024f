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
import { planCluster } from "@raftkv/kit/cluster";
import { exitCodeOf, startNode } from "@raftkv/node";
import { expect } from "chai";
import {
  demandMounted,
  markMounts,
  markerOf,
  warningsAboutMounts,
} from "../../dist/data-dir/mount-marker.js";
import type { MountTables } from "../../dist/data-dir/mounts.js";
import { asNobody } from "../support/as-nobody.js";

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

/** The root file system has the id 1, the others follow. */
function tables(mounts: readonly Mount[], fstab = ""): MountTables {
  const lines = [{ point: "/", device: "8:1", parent: 0 }, ...mounts].map(
    ({ device = "8:17", parent = 1, point, root = "/", type = "ext4" }: Mount, at) =>
      `${at + 1} ${parent} ${device} ${escaped(root)} ${escaped(point)} rw shared:1 - ${type} /dev/sd rw\n`,
  );
  return { mountinfo: lines.join(""), fstab };
}

const NOTHING = tables([]);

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
    it(`is refused at DISK/${below}, and taken, empty, while the disk is there`, () => {
      const mounted = tables([{ point: disk }]);
      demandMounted(join(disk, below), NOTHING);
      expect(markMounts(join(disk, below), mounted)).to.deep.equal([]);
      demandMounted(join(disk, below), mounted);
      expectRefused(join(disk, below), NOTHING);
      rmSync(markerOf(disk));
      demandMounted(join(disk, below), NOTHING);
    });
  }

  it("is refused behind a symbolic link that leads nowhere for now", () => {
    symlinkSync(join("a disk", "n1"), join(folder, "link"));
    markMounts(join(folder, "link"), tables([{ point: disk }]));
    expectRefused(join(folder, "link"), NOTHING);
  });

  it("is refused where a disk on a disk is missing, and where both are", () => {
    const inner = join(disk, "inner");
    markMounts(inner, tables([{ point: disk }, { point: inner, device: "8:33", parent: 2 }]));
    expectRefused(inner, tables([{ point: disk }]), `remove ${markerOf(inner)}`);
    rmSync(markerOf(inner));
    expectRefused(inner, NOTHING);
  });

  it("is refused where only the disk of its log is missing", () => {
    const log = join(disk, "wal");
    writeFileSync(join(disk, "node.json"), "{}");
    markMounts(disk, tables([{ point: log }]));
    expectRefused(disk, NOTHING, `remove ${markerOf(log)}`);
  });

  it("is refused in a sandbox that binds it onto itself, and taken where that covers the disk", () => {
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

  it("opens when it holds data all the same, with a warning", () => {
    markMounts(disk, tables([{ point: disk }]));
    writeFileSync(join(disk, "node.json"), "{}");
    demandMounted(disk, NOTHING);
    expect(warningsAboutMounts(disk, NOTHING).join()).to.contain("may be an old copy");
    expect(warningsAboutMounts(disk, tables([{ point: disk }]))).to.deep.equal([]);
  });

  it("is told of where no marker can be made, unless fstab will tell", () => {
    chmodSync(folder, 0o555);
    try {
      const [remark] = asNobody(() => markMounts(disk, tables([{ point: disk }])));
      expect(remark).to.contain(`${markerOf(disk)} cannot be created (EACCES)`);
      const listed = tables([{ point: disk }], `/dev/sdb ${escaped(disk)} ext4`);
      expect(asNobody(() => markMounts(disk, listed))).to.deep.equal([]);
    } finally {
      chmodSync(folder, 0o700);
    }
  });

  it("leaves no marker beside a file system in memory that it only lies on", () => {
    markMounts(join(disk, "n1"), tables([{ point: disk, type: "tmpfs" }]));
    expect(readdirSync(folder)).to.deep.equal(["a disk"]);
  });

  it("leaves no marker outside the .raftkv of a cluster on one machine", () => {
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

  it("keeps a node with --init from starting, from its first start on a bind mount on", async function () {
    const run = (command: string, ...args: string[]) => spawnSync(command, args, { timeout: 20_000 }).status;
    const source = join(folder, "source");
    mkdirSync(source);
    const nodes = await planCluster({ nodes: 1 });
    const options = { ...nodes.option("n1"), dataDir: join(disk, "n1") };
    try {
      // Its directory is older than any marker.
      await (await startNode({ ...options, dataDir: join(source, "n1") })).close();
      if (run("mount", "--bind", source, disk) !== 0) {
        console.warn("      skipped: this user may not mount");
        this.skip();
      }
      await (await startNode(options)).close();
      expect(run("umount", "--lazy", disk)).to.equal(0);
      const ending = await startNode(options).then((node) => node.close(), exitCodeOf);
      expect(ending).to.equal(69);
      expect(readdirSync(disk)).to.deep.equal([]);
    } finally {
      run("umount", "--lazy", disk);
      await nodes.close();
    }
  });
});
