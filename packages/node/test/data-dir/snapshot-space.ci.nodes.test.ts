import { randomBytes } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { findingLine, findingsOf } from "../../dist/service/findings.js";
import { SmallDisk } from "../support/small-disk.js";

const MIB = 1024 * 1024;

describe("a member whose disk is over half full", () => {
  it("warns that a snapshot would not fit, with the space that it needs and the folder that takes it", async () => {
    const disk = new SmallDisk(40 * MIB);
    const settings = {
      spaceReserveBytes: "1MiB",
      walSegmentBytes: "1MiB",
      checkpointBytes: "1MiB",
      spaceCheckMs: 10,
    };
    const cluster = await startCluster({ nodes: 2, settings, parts: { statfs: disk.statfs } });
    const client = await cluster.connect();
    const lines = async (): Promise<string> =>
      findingsOf([await cluster.status("n1")], { nowMs: Date.now() })
        .map(findingLine)
        .join("\n");
    for (let at = 0; at < 20; at += 1) await client.put(`doc/${at}`, randomBytes(MIB / 2));
    expect(await lines()).to.equal("");

    mkdirSync(join(cluster.dataDir("n1"), "damaged-1234"));
    disk.freeBytes = 6 * MIB;
    expect(await until("it warns", async () => (await lines()) || null)).to.match(
      /^n1 would have no room for a snapshot: .*about [\d.]+ MiB of disk space are needed, and 6\.\d MiB are free.* in damaged-1234: move/,
    );
    disk.freeBytes = 19 * MIB;
    await until("the warning ends", async () => (await lines()) === "");
  });
});
