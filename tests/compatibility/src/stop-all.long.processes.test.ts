// Every release can be upgraded by stopping all nodes, and starting them with this build.
import { existsSync, readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { LOG_FORMAT } from "@raftkv/fsm";
import { PATIENCE_MS, closeWithTest, codeOf, skipFor, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { LAST_RELEASE, RELEASES } from "./releases.js";
import type { Release } from "./releases.js";
import { readContents } from "./stored/contents.js";
import type { Contents } from "./stored/contents.js";
import { expectJobsGoOn, writeJobs } from "./stored/jobs.js";
import { writeRound } from "./stored/write.js";

const ROUNDS = 4;
const RELEASE_9 = RELEASES[8];

/** Starts three nodes of a release, and writes with its own client. Returns all that the release then shows. */
async function startFilled(context: Mocha.Context, release: Release) {
  skipFor(context, whyNoReleasedBuild(release));
  const released = await releasedBuild(release);
  const logOf = (name: string): string => join(nodes.dir, `${name}.log`);
  const nodes: NodeProcesses = await planCluster({ processes: true, logOf });
  for (const name of nodes.names) nodes.spawn(name, released.executable);
  await nodes.leader(({ logFormat }) => logFormat === release.logFormat);
  const library = await released.load("@raftkv/client");
  const client = await library.connect({ endpoints: nodes.endpoints, timeoutMs: PATIENCE_MS });
  closeWithTest(client);
  if (release.queueLayout !== null) await writeJobs(client);
  for (let round = 0; round < ROUNDS; round += 1) await writeRound(library, client, round);
  await nodes.converged();
  const contents = await readContents(client, nodes.endpoint("n1"));
  await client.close();
  const hasSaid = (name: string, text: string): boolean => readFileSync(logOf(name), "utf8").includes(text);
  return { contents, hasSaid, nodes, released };
}

/** Checks the keys, history and leases, and the hashes of every running node. */
async function expectAllData(nodes: NodeProcesses, client: Client, expected: Contents): Promise<void> {
  await nodes.converged();
  const { logFormat: _, ...data } = expected;
  for (const name of nodes.runningNames)
    expect(await readContents(client, nodes.endpoint(name)), name).to.deep.include(data);
}

async function expectFormat(nodes: NodeProcesses, format: number): Promise<void> {
  await nodes.leader(({ logFormat }) => logFormat === format);
  const statuses = await nodes.converged();
  expect(new Set(statuses.map(({ stateHash }) => stateHash))).to.have.length(1);
}

const stopAll = (nodes: NodeProcesses) => Promise.all(nodes.runningNames.map((name) => nodes.stop(name)));

for (const release of RELEASES)
  describe(`three nodes of ${release.version}`, function () {
    it("are stopped, upgraded and started, and have all their data (S3, F10)", async function () {
      const { contents, nodes } = await startFilled(this, release);
      await stopAll(nodes);
      await nodes.start();
      await expectFormat(nodes, LOG_FORMAT);
      const client = await nodes.connect();
      await expectAllData(nodes, client, contents);
      if (release.queueLayout !== null) await expectJobsGoOn(client);
    });

    it("are killed, and serve all their data while one is absent, which then catches up (S3, F10)", async function () {
      const { contents, nodes } = await startFilled(this, release);
      await nodes.killAll();
      await nodes.start("n1", "n2");
      const client = await nodes.connect();
      await expectAllData(nodes, client, contents);
      await client.put("while absent", "n3");
      await expectFormat(nodes, release.logFormat);
      await nodes.start("n3");
      await expectFormat(nodes, LOG_FORMAT);
      expect(await nodes.status("n3")).to.include({ revision: contents.revision + 1 });
    });
  });

describe(`a cluster of ${LAST_RELEASE.version} whose dead member has kept an older log format in force`, function () {
  it("is upgraded node by node, and switches once that member is removed (F10)", async function () {
    const { contents, nodes } = await startFilled(this, RELEASES[4]);
    const { executable } = await releasedBuild(LAST_RELEASE);
    await stopAll(nodes);
    for (const name of ["n1", "n2"]) nodes.spawn(name, executable);
    const client = await nodes.connect();
    const setQuota = () => client.quotas.set({ prefix: "shop/" }, { keys: 1 }, { timeoutMs: 2_000 });
    for (const name of ["n1", "n2"]) {
      await expectAllData(nodes, client, contents);
      await nodes.stop(name);
      nodes.spawn(name, TODAY.executable);
      await nodes.ready(name);
      await expectFormat(nodes, RELEASES[4].logFormat);
      expect(await codeOf(setQuota())).to.equal("NOT_UPGRADED");
    }
    await client.members.remove("n3");
    await expectFormat(nodes, LOG_FORMAT);
    await expectAllData(nodes, client, contents);
    await setQuota();
  });
});

describe(`a copy of files that ${RELEASE_9.version} has left unverified (S22)`, function () {
  for (const isDamaged of [false, true])
    it(isDamaged ? "is healed if it is damaged" : "opens whole", async function () {
      const { contents, hasSaid, nodes, released } = await startFilled(this, RELEASE_9);
      // LevelDB turns its log into a table when it is opened again.
      await nodes.stop("n2");
      nodes.spawn("n2", released.executable);
      await nodes.ready("n2");
      await stopAll(nodes);
      const [table = ""] = readdirSync(nodes.dataDir("n2"), { recursive: true, encoding: "utf8" })
        .filter((file) => file.endsWith(".ldb"))
        .map((file) => join(nodes.dataDir("n2"), file))
        .sort((one, other) => statSync(other).size - statSync(one).size);
      const marker = join(table, "../unverified");
      writeFileSync(marker, "");
      // Only a verification reads the checksum of the index, which stands before the footer's 48 bytes.
      const flip = (byte: number, at: number, { length }: Uint8Array) => byte ^ Number(at === length - 50);
      if (isDamaged) writeFileSync(table, readFileSync(table).map(flip));
      nodes.spawnMissing();
      await until("the marker is gone", () => !existsSync(marker));
      await nodes.ready("n2");
      await expectFormat(nodes, LOG_FORMAT);
      await expectAllData(nodes, await nodes.connect(), contents);
      expect(hasSaid("n2", "has stopped serving")).to.equal(isDamaged);
    });
});
