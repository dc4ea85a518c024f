import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { isAlive } from "../../dist/cluster-dir/process.js";
import { ClusterFolder, FREE_PORTS } from "../support/cluster-folder.js";
import { startCommand } from "../support/process.js";
import type { CommandProcess } from "../support/process.js";

describe("a cluster in the foreground", () => {
  let here: ClusterFolder;
  beforeEach(() => {
    here = new ClusterFolder();
  });
  afterEach(() => here.close());

  const start = (options: string, env: Readonly<Record<string, string>> = {}): CommandProcess =>
    startCommand(`cluster start ${options} ${FREE_PORTS}`.split(" "), here.cwd, env);

  it("tells of a node that dies and of one that comes back, and stops them all, once, however often it is told", async () => {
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

  it("is stopped where it is not up yet, and then does not end as if it were", async () => {
    // It elects no leader, however late the signal comes.
    const command = start("--detach", { RAFTKV_ELECTION_TIMEOUT_MS: "600000" });
    await command.printed(/starting 3 nodes/);
    command.child.kill("SIGTERM");
    expect(await command.ended()).to.equal(143);
    expect(command.output()).to.match(/^stopped$/m);
    expect(await here.runningNames()).to.deep.equal([]);
  });

  it("stops its nodes when its directory is removed under them, and ends with an error", async () => {
    const command = start("--nodes 2");
    await command.printed(/Ctrl-C stops it/);
    const pids = here.nodes().map(({ pid }) => pid ?? 0);
    rmSync(join(here.directory, "cluster.json"));
    expect(await command.ended()).to.equal(5);
    expect(command.output()).to.contain("its nodes were stopped (CLUSTER_LOST)");
    expect(pids).to.have.length(2);
    expect(pids.filter(isAlive)).to.deep.equal([]);
  });

  it("ends with 0 when it is stopped from elsewhere", async () => {
    const command = start("--nodes 1", { FSM_SYNC_MODE: " NoSync " });
    await command.printed(/Ctrl-C stops it/);
    await here.must("cluster stop");
    expect(await command.ended()).to.equal(0);
    expect(command.output()).to.contain("the cluster was stopped").and.not.to.contain("is gone");
  });
});
