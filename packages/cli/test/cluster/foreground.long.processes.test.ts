import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { exists as isAlive } from "@raftkv/launcher";
import { ClusterFolder, FREE_PORTS } from "../support/cluster-folder.js";
import { startCommand } from "../support/process.js";
import type { CommandProcess } from "../support/process.js";

describe("raftkv cluster start, as a process", () => {
  let here: ClusterFolder;
  beforeEach(() => {
    here = new ClusterFolder();
  });
  afterEach(() => here.close());

  const start = (options: string, env: Readonly<Record<string, string>> = {}): CommandProcess =>
    startCommand(`cluster start ${options} ${FREE_PORTS}`.split(" "), here.cwd, env);

  it("reports a node that dies or comes back, and stops all nodes once on repeated SIGINT", async () => {
    const command = start("--nodes 2");
    await command.printed(/Ctrl-C stops it/);
    expect(await here.runningNames()).to.deep.equal(["n1", "n2"]);
    await here.must("cluster kill n2");
    await command.printed(/n2 is gone \(killed by SIGKILL\), was pid \d+;.*start-node n2/);
    expect(await here.runningNames(), "nobody restarts it").to.deep.equal(["n1"]);
    await here.must("cluster start-node n2");
    await command.printed(/n2 is running again, pid \d+/);
    for (let press = 0; press < 3; press++) command.child.kill("SIGINT");
    expect(await command.ended()).to.equal(0);
    expect(command.output().match(/^stopping/gm)).to.have.length(1);
    expect(await here.runningNames()).to.deep.equal([]);
  });

  it("stops its nodes and exits with 143 if SIGTERM arrives before the cluster is up", async () => {
    // With this election timeout the cluster has no leader yet, however late the signal comes.
    const command = start("--detach", { RAFTKV_ELECTION_TIMEOUT_MS: "600000" });
    await command.printed(/starting 3 nodes/);
    command.child.kill("SIGTERM");
    expect(await command.ended()).to.equal(143);
    expect(command.output()).to.match(/^stopped$/m);
    expect(await here.runningNames()).to.deep.equal([]);
  });

  it("stops its nodes and fails with CLUSTER_LOST when cluster.json is removed", async () => {
    const command = start("--nodes 2");
    await command.printed(/Ctrl-C stops it/);
    const pids = here.nodes().map(({ pid }) => pid ?? 0);
    rmSync(join(here.directory, "cluster.json"));
    expect(await command.ended()).to.equal(5);
    expect(command.output()).to.contain("its nodes were stopped (CLUSTER_LOST)");
    expect(pids).to.have.length(2);
    expect(pids.filter(isAlive)).to.deep.equal([]);
  });

  it("exits with 0 when another command runs `cluster stop`", async () => {
    const command = start("--nodes 1", { FSM_SYNC_MODE: " NoSync " });
    await command.printed(/Ctrl-C stops it/);
    await here.must("cluster stop");
    expect(await command.ended()).to.equal(0);
    expect(command.output()).to.contain("the cluster was stopped").and.not.to.contain("is gone");
  });
});
