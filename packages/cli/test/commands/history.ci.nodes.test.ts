import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { metricOf, temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { EXIT } from "@raftkv/base/command";
import { raftkv } from "../support/captured.js";

const REMEDY = "raftkv admin history 1h";

async function history(endpoint: string, ...words: string[]): Promise<string> {
  const { code, err, out } = await raftkv(["admin", "history", ...words, "--endpoints", endpoint]);
  expect(code, err).to.equal(0);
  return out.toString();
}

describe("raftkv admin history", () => {
  it("sets a limit that ends the warning about too much history, and that survives a restore", async () => {
    const cluster = await startCluster({ nodes: 1 });
    const endpoint = cluster.endpoint("n1");
    const world = { env: { RAFTKV_ENDPOINTS: endpoint } };
    const client = await cluster.connect();
    for (let count = 0; count < 40; count++) await client.put("key", "x".repeat(500_000));
    await client.close();
    await raftkv(["admin", "checkpoint"], world);
    expect(await history(endpoint)).to.match(
      /^history is kept forever, by the settings of n1; it is about \d+ %/,
    );
    // A busy node answers before its measurement has ended.
    await until("the status warns", async () => {
      await history(endpoint);
      return (await raftkv(["status"], world)).err.includes(REMEDY);
    });
    expect(await metricOf(endpoint, "raftkv_history_alarm")).to.equal(1);
    expect(await metricOf(endpoint, "raftkv_history_ratio")).to.be.within(0.9, 1);

    expect(await history(endpoint, "1h")).to.include("is kept for 1h, as set for the cluster");
    expect((await raftkv(["status"], world)).err).not.to.include(REMEDY);
    expect(await metricOf(endpoint, "raftkv_history_alarm")).to.equal(0);
    expect(await metricOf(endpoint, "raftkv_history_keep_seconds")).to.equal(3_600);

    const file = join(temporaryDirectory(), "backup.snap");
    expect(await raftkv(["snapshot", "save", file], world)).to.include({ code: 0 });
    const [{ peer } = { peer: "" }] = (await cluster.status("n1")).members;
    await cluster.stop("n1");
    rmSync(cluster.dataDir("n1"), { recursive: true });
    const member = ["--name", "n1", "--data-dir", cluster.dataDir("n1"), "--initial-cluster", `n1=${peer}`];
    expect(await raftkv(["snapshot", "restore", file, ...member])).to.include({ code: 0 });
    await cluster.start();
    expect(JSON.parse(await history(endpoint, "--json"))).to.include({
      keepMs: 3_600_000,
      source: "cluster",
    });
  });

  it("needs root when authentication is enabled, and works through a follower", async () => {
    const cluster = await startCluster({ settings: { authWithoutPeerTls: true } });
    const client = await cluster.connect();
    for (const user of ["root", "app"]) await client.auth.addUser(user, "secret");
    await client.auth.grant("root", "root");
    await client.auth.enable();
    const leader = await cluster.settled();
    const follower = cluster.endpoint(cluster.names.find((name) => name !== leader.name) ?? "");
    const file = join(temporaryDirectory(), "password");
    writeFileSync(file, "secret", { mode: 0o600 });
    const env = { RAFTKV_ENDPOINTS: follower, RAFTKV_PASSWORD_FILE: file };
    const asUser = (user: string) => raftkv(["admin", "history", "7d", "--user", user], { env });
    expect(await asUser("app")).to.include({ code: EXIT.refused });
    expect((await cluster.status(leader.name)).history).to.include({ keepMs: 0 });
    expect((await asUser("root")).out.toString()).to.include("is kept for 7d");
    await until(
      "the leader has the limit",
      async () => (await cluster.status(leader.name)).history?.keepMs !== 0,
    );
  });
});
