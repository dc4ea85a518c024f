import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import { expect } from "chai";
import { startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { PATIENCE_MS, skipFor, temporaryDirectory } from "@raftkv/kit";
import { compileShim } from "./fail-sync.js";

describe("a node process whose disk fails to sync the log (W1)", () => {
  let dir: string;
  let nodes: NodeProcesses | null = null;

  before(() => {
    dir = temporaryDirectory({ disk: true });
  });
  afterEach(() => nodes?.close());
  after(() => rmSync(dir, { recursive: true, force: true }));

  it("exits with 74 and one line on stderr; nothing acknowledged is lost, and it may start again on a sound disk", async function () {
    const shim = join(dir, "fail-sync.so");
    skipFor(this, compileShim(shim));
    nodes = await startCluster({ processes: true, disk: true, nodes: 3, env: { LD_PRELOAD: shim } });
    const client = await connect({ endpoints: nodes.endpoints, timeoutMs: PATIENCE_MS });
    await Promise.all(Array.from({ length: 50 }, (_, i) => client.put(`k${i}`, `v${i}`)));
    const { name } = await nodes.leader();
    const mark = join(nodes.dataDir(name), "FAIL_SYNC");
    writeFileSync(mark, "");
    const kept = new Set(Array.from({ length: 50 }, (_, i) => i));
    for (let i = 50; i < 100; i += 1) {
      try {
        await client.put(`k${i}`, `v${i}`);
        kept.add(i);
      } catch (error) {
        // The put was in flight when the process exited.
        expect((error as { code: string }).code).to.equal("OUTCOME_UNKNOWN");
      }
    }
    const { code, stderr } = await nodes.ended(name);
    expect(code).to.equal(74);
    expect(stderr).to.equal("error: the log failed and accepts no more writes: EIO: i/o error, write\n");
    expect(kept.size, "only what was in flight in that moment is unknown").to.be.at.least(99);
    expect((await nodes.leader()).name).not.to.equal(name);
    rmSync(mark);
    nodes.spawn(name);
    const hashes = await nodes.converged();
    expect(new Set(hashes.map(({ hash, hashRevision }) => `${hashRevision} ${hash}`))).to.have.length(1);
    expect(hashes[0]?.revision).to.be.at.least(kept.size + 1);
    const read = await Promise.all([...kept].map(async (i) => (await client.get(`k${i}`))?.text()));
    expect(read).to.deep.equal([...kept].map((i) => `v${i}`));
    await client.close();
  });
});
