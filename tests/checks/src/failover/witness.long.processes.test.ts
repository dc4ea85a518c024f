import { existsSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { PATIENCE_MS } from "@raftkv/kit";

const PUTS = 100;

describe("two processes with data and one witness (R24)", () => {
  let nodes: NodeProcesses;
  let client: Client;
  const kept: string[] = [];

  before(async () => {
    nodes = await startCluster({ processes: true, disk: true, nodes: 3, witnesses: 1 });
    client = await connect({ endpoints: nodes.endpoints, timeoutMs: PATIENCE_MS });
  });
  after(async () => {
    await client?.close();
    await nodes?.close();
  });

  const other = (name: string): string => (name === "n1" ? "n2" : "n1");

  async function write(prefix: string): Promise<void> {
    const keys = Array.from({ length: PUTS }, (_, i) => `${prefix}/${i}`);
    await Promise.all(keys.map((key) => client.put(key, key)));
    kept.push(...keys);
  }

  async function expectKept(): Promise<void> {
    expect(await Promise.all(kept.map(async (key) => (await client.get(key))?.text()))).to.deep.equal(kept);
  }

  it("either one with data is killed, and the other serves; the witness has no store", async () => {
    await write("all");
    for (const victim of ["n1", "n2"]) {
      await nodes.kill(victim);
      await nodes.leader(({ name }) => name === other(victim));
      await write(`without ${victim}`);
      await expectKept();
      nodes.spawn(victim);
      const [first, second] = await nodes.converged(["n1", "n2"]);
      expect(first?.hash, `${victim} has caught up`).to.equal(second?.hash);
    }
    expect(existsSync(join(nodes.dataDir("n3"), "wal"))).to.equal(true);
    expect(existsSync(join(nodes.dataDir("n3"), "groups")), "the witness's store").to.equal(false);
  });

  it("the witness alone has the newest entries: it wins, brings the other one up to date, and hands over to it", async () => {
    // The witness starts fastest and may win the first election, so wait until it has handed over.
    const { name: leader } = await nodes.leader(({ name }) => name !== "n3");
    const behind = other(leader);
    await nodes.kill(behind);
    await write("newest");
    await nodes.kill(leader);
    nodes.spawn(behind);
    await nodes.leader(({ name }) => name === behind);
    await expectKept();
    await client.put("and", "on");
    expect((await client.get("and"))?.text()).to.equal("on");
  });
});
