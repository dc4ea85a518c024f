// `admin force-new-cluster` is gone. The directories that it has made or begun still open, and `recover` does its job.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { skipFor } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const RELEASE = RELEASES[11];

describe(`the survivor of a cluster of ${RELEASE.version}`, () => {
  let released: Build;
  before(async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    released = await releasedBuild(RELEASE);
  });

  /** Writes a key, and stops all nodes. `expectServed` then starts n1 alone, with today's build. */
  async function survivor({ isRemoved = false } = {}) {
    const { executable } = released;
    const cluster = await startCluster({
      processes: true,
      builds: { n1: executable, n2: executable, n3: executable },
    });
    const client = await cluster.connect();
    const { revision } = await client.put("key", "value");
    await cluster.settled();
    if (isRemoved) await client.members.remove("n1");
    await client.close();
    for (const name of ["n2", "n3", "n1"]) await cluster.kill(name);
    const dataDir = cluster.dataDir("n1");
    const addresses = [
      "--listen-client",
      cluster.endpoint("n1"),
      "--listen-peer",
      cluster.peerEndpoint("n1"),
    ];
    const settings = ["--name", "n1", "--data-dir", dataDir, ...addresses];
    const must = async (build: Build, ...args: string[]): Promise<void> => {
      const { exitCode, stderr } = await build.command(args);
      expect(exitCode, stderr).to.equal(0);
    };
    return {
      dataDir,
      check: () => TODAY.command(["node", "start", ...settings, "--check"]),
      force: () => must(released, "admin", "force-new-cluster", "--data-dir", dataDir, "--yes"),
      recover: () => must(TODAY, "recover", ...settings, "--yes"),
      expectServed: async (): Promise<void> => {
        cluster.builds.delete("n1");
        await cluster.launch("n1");
        const alone = await cluster.connect({ endpoints: [cluster.endpoint("n1")] });
        expect((await alone.get("key"))?.text()).to.equal("value");
        expect((await alone.put("next", "value")).revision).to.be.above(revision);
      },
    };
  }

  it("opens after force-new-cluster", async () => {
    const { expectServed, force } = await survivor();
    await force();
    await expectServed();
  });

  for (const hasWrittenLog of [false, true])
    it(`is recovered if force-new-cluster was interrupted ${hasWrittenLog ? "after" : "before"} it wrote the log @long`, async () => {
      const { check, dataDir, expectServed, force, recover } = await survivor();
      if (hasWrittenLog) await force();
      // That command first saved a record with new ids. A record without a checksum is taken as it is.
      const path = join(dataDir, "node.json");
      const { checksum: _, ...record } = JSON.parse(readFileSync(path, "utf8")) as {
        checksum: unknown;
        members: object[];
      };
      const ids = { serverId: "0".repeat(16), clusterId: "0".repeat(32) };
      const begun = hasWrittenLog
        ? {}
        : { ...ids, members: [{ ...record.members[0], serverId: ids.serverId }] };
      writeFileSync(path, JSON.stringify({ ...record, ...begun, unfinished: true }));
      expect((await check()).stderr).to.contain("run `raftkv recover`");
      await recover();
      await expectServed();
    });

  it("is recovered although it was removed, which force-new-cluster allowed too @long", async () => {
    const { expectServed, recover } = await survivor({ isRemoved: true });
    await recover();
    await expectServed();
  });
});
