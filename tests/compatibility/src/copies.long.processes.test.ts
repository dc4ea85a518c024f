import { existsSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { metricOf, skipFor, temporaryDirectory, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const SETTINGS = { walSegmentBytes: "16KiB", checkpointEntries: 40, logKeepEntries: 5 };

for (const release of RELEASES.filter(({ version }) => ["0.8.0", "0.9.0"].includes(version)))
  describe(`the files of a store, beside members of ${release.version} (S22)`, function () {
    const copiesFiles = release.version === "0.9.0";
    let logs = "";

    beforeEach(function () {
      logs = temporaryDirectory();
      skipFor(this, whyNoReleasedBuild(release));
    });
    afterEach(() => rmSync(logs, { recursive: true }));

    /** Starts n1 and n2 with the release, and n3 with this build. */
    async function start() {
      const { executable } = await releasedBuild(release);
      const nodes = await planCluster({
        processes: true,
        settings: SETTINGS,
        builds: { n1: executable, n2: executable },
        env: { RAFTKV_LOG_LEVEL: "info" },
        logOf: (name) => join(logs, name),
      });
      await nodes.start();
      const client = await nodes.connect();
      await until("every log is compacted", async () => {
        await Promise.all(Array.from({ length: 50 }, (_, at) => client.put(`k${at}`, "v".repeat(10_000))));
        const firsts = nodes.names.map((name) => metricOf(nodes.endpoint(name), "raftkv_raft_first_index"));
        return Math.min(...(await Promise.all(firsts))) > 10;
      });
      const replace = async (name: string, sender: string): Promise<void> => {
        await client.members.transferLeadership({ to: sender });
        await nodes.kill(name);
        rmSync(nodes.dataDir(name), { recursive: true });
        await client.members.remove(name);
        await client.members.add(name, { peer: nodes.peerEndpoint(name) });
        await nodes.prepareToJoin(name);
        await nodes.start(name);
        await until(`${name} votes`, async () => (await nodes.status(name)).voting === true);
      };
      const largestTable = (name: string): string => {
        const files = readdirSync(nodes.dataDir(name), { recursive: true, encoding: "utf8" });
        const tables = files
          .filter((file) => file.endsWith(".ldb"))
          .map((file) => join(nodes.dataDir(name), file));
        return tables.sort((one, other) => statSync(other).size - statSync(one).size)[0] ?? "";
      };
      const expectEqual = async (): Promise<void> => {
        expect(new Set((await nodes.converged()).map(({ stateHash }) => stateHash)).size).to.equal(1);
        await client.close();
        await nodes.close();
      };
      return { expectEqual, largestTable, nodes, replace };
    }

    const hasSaid = (name: string, text: string): boolean =>
      readFileSync(join(logs, name), "utf8").includes(text);

    it("go only to a member that verifies them, while members are replaced in both directions", async () => {
      const { expectEqual, replace } = await start();
      await replace("n3", "n1");
      await replace("n2", "n3");
      expect(hasSaid("n3", "has installed the snapshot")).to.equal(true);
      expect([hasSaid("n1", "as files"), hasSaid("n3", "as files")]).to.deep.equal([copiesFiles, false]);
      await expectEqual();
    });

    if (!copiesFiles) return;

    it("give way to records if the released leader has lost a table", async () => {
      const { expectEqual, largestTable, replace } = await start();
      rmSync(largestTable("n1"));
      await replace("n3", "n1");
      expect(hasSaid("n1", "ENOENT")).to.equal(true);
      await expectEqual();
    });

    for (const isDamaged of [false, true])
      it(`${isDamaged ? "heal" : "open whole"} if the release has left ${isDamaged ? "a damaged" : "its"} copy unverified`, async () => {
        const { expectEqual, largestTable, nodes, replace } = await start();
        await replace("n2", "n1");
        await nodes.stop("n2");
        const table = largestTable("n2");
        const marker = join(table, "../unverified");
        writeFileSync(marker, "");
        // Only a verification reads the checksum of the index, which stands before the footer's 48 bytes.
        if (isDamaged)
          writeFileSync(
            table,
            readFileSync(table).map((byte, at, { length }) => byte ^ Number(at === length - 50)),
          );
        nodes.builds.set("n2", TODAY.executable);
        await nodes.start("n2");
        await until("the marker is gone", () => !existsSync(marker));
        await expectEqual();
        expect(hasSaid("n2", "has stopped serving")).to.equal(isDamaged);
      });
  });
