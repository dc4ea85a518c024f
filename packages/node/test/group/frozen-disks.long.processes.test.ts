import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, until } from "@raftkv/kit";
import { RAFTKV, startCluster } from "@raftkv/kit/cluster";
import { mountSmallFileSystem } from "@raftkv/kit/harness/small-file-system";
import { expect } from "chai";

const PLACES = { "": "the data directory", wal: "the folder wal", groups: "the folder groups" };
/** A leader sits out a hang for over half a minute if writes go on. */
const HARMLESS_HANG = { limitMs: 90_000 };

describe("a node whose three real disks are frozen in turn (R36)", () => {
  it("gives up the lead, holds up no writes, and has `health` name each disk", async function () {
    const disks = Object.keys(PLACES).map((folder) => ({ folder, disk: mountSmallFileSystem(400) }));
    const bound: string[] = [];
    const close = (): void => {
      for (const path of bound.toReversed()) spawnSync("umount", ["--lazy", path]);
      for (const { disk } of disks) if (typeof disk !== "string") disk.remove();
    };
    const cluster = await startCluster({ nodes: 3, processes: true, disk: true, settings: { tickMs: 10 } });
    closeWithTest({ close });
    await cluster.stop("n1");
    const moved = `${cluster.dataDir("n1")}-moved`;
    renameSync(cluster.dataDir("n1"), moved);
    for (const { disk, folder } of disks) {
      if (typeof disk === "string" || disk.kind !== "ext4" || spawnSync("fsfreeze", ["--version"]).error) {
        console.warn("      skipped: this takes the right to mount ext4, and fsfreeze");
        this.skip();
      }
      const path = join(cluster.dataDir("n1"), folder);
      mkdirSync(path, { recursive: true });
      execFileSync("mount", ["--bind", disk.path, path]);
      bound.push(path);
    }
    cpSync(moved, cluster.dataDir("n1"), { recursive: true });
    await cluster.start("n1");
    const client = await cluster.connect();
    const health = (): string =>
      spawnSync(
        process.execPath,
        [RAFTKV, "health", "--endpoints", cluster.endpoint("n2"), "--timeout", "2s"],
        {
          encoding: "utf8",
        },
      ).stderr;

    for (const to of ["n1", "n2"])
      for (const [folder, place] of Object.entries(PLACES)) {
        await client.members.transferLeadership({ to });
        const path = join(cluster.dataDir("n1"), folder);
        execFileSync("fsfreeze", ["--freeze", path]);
        try {
          await until(
            `n1 has noticed ${place}, and does not lead`,
            async () => {
              await client.put("key", "value");
              const { hungDisks = [], role } = await cluster.status("n1");
              return hungDisks.length > 0 && role === "follower";
            },
            HARMLESS_HANG,
          );
          await client.put("key", place);
          expect(health()).to.include(`n1 has a disk that hangs: the disk of ${place} has completed`);
        } finally {
          execFileSync("fsfreeze", ["--unfreeze", path]);
        }
        await cluster.converged();
      }
  });
});
