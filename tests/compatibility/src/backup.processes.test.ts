import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { skipWithout, temporaryDirectory } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { ROOT_LOGIN } from "./asking.js";
import { RECORDED, askBackup } from "./backup/recorded.js";
import type { Expected } from "./backup/recorded.js";
import { TODAY } from "./build.js";
import { runTool } from "./run-tool.js";
import { expectJobsGoOn } from "./stored/jobs.js";
import { readStreams, tryLogins } from "./stored/streams-and-users.js";

for (const { archive, version } of RECORDED) {
  describe(`the continuous backup of ${version}${version === RECORDED.at(-1)?.version ? "" : " @ci"}`, () => {
    let folder: string;
    let expected: Expected;

    before(async function () {
      folder = temporaryDirectory();
      skipWithout(this, "tar", "gzip");
      await runTool("tar", ["-xzf", archive], folder);
      expected = JSON.parse(readFileSync(join(folder, "expected.json"), "utf8")) as Expected;
    });
    after(() => rmSync(folder, { recursive: true, force: true }));

    it("replays to the state that its own snapshot has (B8)", async () => {
      const [verdict] = await askBackup(folder, "backup verify", "--all");
      expect(verdict).to.deep.include({ problems: [], snapshots: 2, compared: 1 });
    });

    it("gives the cluster's hash at each recorded revision, and the same changes", async () => {
      const file = join(folder, "fetched.snap");
      for (const [revision, hash] of Object.entries(expected.hashes)) {
        await askBackup(folder, "backup fetch", file, "--revision", revision, "--force");
        const { stdout } = await TODAY.command(["snapshot", "inspect", file, "--json"]);
        expect(JSON.parse(stdout), revision).to.include({ hash });
      }
      const changes = await askBackup(folder, "backup changes");
      expect(changes).to.have.length(expected.changes.length);
      for (const [at, change] of changes.entries()) expect(change).to.deep.include(expected.changes[at]);
    });

    it("is restored with its users, streams and jobs", async () => {
      const cluster = await planCluster({ processes: true, nodes: 1, init: false });
      const members = `n1=${cluster.peerEndpoint("n1")}`;
      await askBackup(
        folder,
        "snapshot restore",
        "--name",
        "n1",
        "--data-dir",
        cluster.dataDir("n1"),
        "--initial-cluster",
        members,
      );
      await cluster.start();
      expect(await tryLogins(TODAY, cluster.endpoint("n1"))).to.deep.equal(expected.logins);
      const root = await cluster.connect(ROOT_LOGIN);
      expect((await root.get("last"))?.text()).to.equal("by root");
      const { streams } = await readStreams(root);
      for (const [at, { info, records }] of (expected.streams as typeof streams).entries()) {
        expect(streams[at]?.info).to.deep.include(info);
        expect(streams[at]?.records).to.deep.equal(records);
      }
      await expectJobsGoOn(root);
    });
  });
}
