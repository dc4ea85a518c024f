import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { PEER_TLS } from "../support/certificates.js";

describe("a damaged log with --auto, on real files and with TLS between the members (R32)", () => {
  let nodes: LocalNodes;
  before(async () => {
    nodes = await startCluster({ settings: { ...PEER_TLS, auto: true, replaceAfterMs: 100 } });
  });
  after(() => nodes.close());

  it("is moved aside unchanged, without the operator's files, and the member rejoins as a voter", async () => {
    const client = await connect({ endpoints: nodes.endpoints });
    await client.put("k", "v");
    await client.close();
    const { dataDir } = nodes.option("n2");
    const { serverId } = await nodes.status("n2");
    await nodes.stop("n2");
    const [first = ""] = readdirSync(join(dataDir, "wal"))
      .filter((name) => name.endsWith(".wal"))
      .sort();
    const segment = readFileSync(join(dataDir, "wal", first)).fill(0xff, 520, 530);
    writeFileSync(join(dataDir, "wal", first), segment);
    writeFileSync(join(dataDir, "notes.txt"), "the operator's own");

    await nodes.launch("n2");
    await until("n2 votes again", async () => (await nodes.status("n2")).voting === true);
    await until("n2 has the key", async () => (await nodes.status("n2")).keys === 1);
    expect(await nodes.status("n2")).to.not.include({ serverId });
    expect(readFileSync(join(dataDir, `damaged-${serverId}`, "wal", first)).equals(segment)).to.equal(true);
    expect(existsSync(join(dataDir, "notes.txt"))).to.equal(true);
  });
});
