import { existsSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "@raftkv/kit";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { exitCodeOf } from "@raftkv/node";
import { expect } from "chai";
import { remedyFor } from "../../../dist/group/healing/remedy.js";
import { ask } from "../../support/http.js";
import { flipIn, groupDirectory, storeFiles } from "./damage.js";

describe("store damage with no other data member to heal from (S12)", () => {
  let nodes: LocalNodes;

  async function written(value: string): Promise<void> {
    nodes = await startCluster({ nodes: 1 });
    const client = await nodes.connect();
    await client.put("invoice/17", value);
    await client.close();
    await ask(nodes.endpoint("n1"), "/v1/admin/checkpoint", "POST");
  }

  /** Waits until n1 fails with exit code 76, for damaged data, and returns its error. */
  async function failure(): Promise<Error> {
    const { cause } = await until("n1 ends", () => nodes.failures.get("n1") ?? null);
    expect(exitCodeOf(cause), String(cause)).to.equal(76);
    return cause as Error;
  }

  it("stops a single node with an error that names the key", async () => {
    await written(`paid in full${".".repeat(8_000)}`);
    await nodes.stop("n1");
    expect(existsSync(join(groupDirectory(nodes, "n1"), "running"))).to.equal(false);
    expect(flipIn(nodes, "n1", "paid in full")).to.be.above(0);
    await nodes.launch("n1");
    const client = await nodes.connect();
    const read = client.get("invoice/17").catch(() => "refused");
    const ended = failure();
    await ended.catch(() => undefined);
    await client.close();
    const { message } = await ended;
    expect(await read).to.equal("refused");
    expect(message).to.contain("invoice/17");
    expect(remedyFor(nodes.option("n1"))).to.contain("raftkv snapshot restore");
  });

  it("makes a node try its own store again if the only other member is a witness (R24)", async () => {
    nodes = await startCluster({ nodes: 1 });
    const { listenPeer } = await nodes.prepareToJoin("n2");
    const client = await nodes.connect();
    await client.put("k", "kept");
    await client.members.add("n2", { peer: `127.0.0.1:${listenPeer.port}`, witness: true });
    await nodes.stop("n1");
    writeFileSync(join(groupDirectory(nodes, "n1"), "damaged.json"), "");
    await nodes.launch("n1");
    await until("n1 leads or has failed", async () => /leader|failed/.test((await nodes.status("n1")).role));
    expect((await nodes.status("n1")).failure).to.equal(null);
    expect((await client.get("k"))?.text()).to.equal("kept");
    await client.close();
  });

  it("is reported at the start after a crash, if the damaged table would kill the node with SIGBUS", async () => {
    await written("paid");
    await nodes.kill("n1");
    const tables = storeFiles(nodes, "n1", /\.ldb$/);
    for (const table of tables) truncateSync(table, 0);
    await nodes.launch("n1");
    const { message } = await failure();
    expect(tables.filter((table) => message.includes(table))).to.have.length(1);
    expect(message).to.contain("SIGBUS").and.to.contain("check the disk");
  });

  it("is reported with the commands that replace the member, even if node.json is missing", async () => {
    nodes = await planCluster({ witnesses: 1 });
    const { dataDir, listenPeer } = nodes.option("n3");
    expect(remedyFor(nodes.option("n3"))).to.equal(
      "replace this member: run `raftkv member remove n3` and " +
        `\`raftkv member add n3 --peer 127.0.0.1:${listenPeer.port} --witness\`, ` +
        `move ${dataDir} away, and start the node with --join in place of --init`,
    );
  });
});
