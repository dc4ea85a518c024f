import { spawnSync } from "node:child_process";
import {
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { writeCluster } from "@raftkv/launcher";
import { ClusterFolder, FREE_PORTS } from "../support/cluster-folder.js";

/** Creates the files that `cluster start`, a put and `cluster stop` would leave, without starting processes. */
async function makeStoppedCluster(here: ClusterFolder): Promise<void> {
  const made = await startCluster();
  try {
    await here.must(`kv put greeting hello --endpoints ${made.endpoints.join()}`);
    for (const { name } of made.options) await made.stop(name);
    mkdirSync(here.directory);
    const nodes = made.options.map(({ dataDir, listenPeer, name }) => {
      renameSync(dataDir, join(here.directory, name));
      const peer = `${listenPeer.host}:${listenPeer.port}`;
      return { name, client: made.endpoint(name), peer, pid: null, created: true };
    });
    writeCluster(here.directory, { nodes, stopRequested: true });
  } finally {
    await made.close();
  }
}

// Each test goes on with the cluster as the one before has left it.
describe("a cluster of real processes that was stopped", () => {
  let here: ClusterFolder;
  before(() => makeStoppedCluster((here = new ClusterFolder())));
  after(() => here.close());

  it("resumes with its ports and its data, in the mode that FSM_SYNC_MODE gives", async () => {
    const before = here.nodes().map(({ client }) => client);
    const { err } = await here.must("cluster start --detach", { env: { FSM_SYNC_MODE: " SYNC " } });
    expect(err).to.contain("resuming 3 nodes");
    expect(here.nodes().map(({ client }) => client)).to.deep.equal(before);
    expect((await here.must("kv get greeting")).out.toString()).to.equal("hello");
    await here.converged();
    expect((await here.rows()).map(({ mode }) => mode)).to.deep.equal(["sync", "sync", "sync"]);
  });

  it("shows a paused node", async () => {
    await here.must("cluster kill n3 --signal SIGSTOP");
    await until("n3 is shown as paused", async () =>
      /yes\nn3 .* paused\n$/.test(String((await here.must("cluster status")).out)),
    );
    expect((await here.run("cluster start-node n3")).err).to.contain("--signal SIGCONT");
  });

  it("brings a wiped node back as a new member, in the cluster's mode (R25)", async () => {
    const serverId = (): unknown =>
      (JSON.parse(readFileSync(join(here.directory, "n3/node.json"), "utf8")) as { serverId: string })
        .serverId;
    const oldId = serverId();
    await here.must("cluster kill n3");
    rmSync(join(here.directory, "n3"), { recursive: true });
    symlinkSync("/not/mounted", join(here.directory, "n3"));
    expect((await here.run("cluster start-node n3")).code).not.to.equal(0);
    expect(String((await here.must("member list --json")).out), "a link may lead to data").to.contain(oldId);
    unlinkSync(join(here.directory, "n3"));
    const { err } = await here.must("cluster start-node n3", {
      env: { FSM_SYNC_MODE: "", RAFTKV_FSM_SYNC_MODE: "nosync" },
    });
    for (const said of [err, here.logLines("n3").join()])
      expect(said).to.contain("RAFTKV_FSM_SYNC_MODE has no effect");
    expect(serverId()).not.to.equal(oldId);
    await here.converged();
    expect((await here.rows()).map(({ mode }) => mode)).to.deep.equal(["sync", "sync", "sync"]);
  });

  it("is named by a start in a folder below, and by one that wants its ports @long", async () => {
    const cwd = join(here.cwd, "below");
    mkdirSync(cwd);
    const start = "cluster start --detach --nodes 1 --peer-port 0 --client-port";
    const taken = await here.run(`${start} ${here.endpoint("n1").split(":")[1]}`, { cwd });
    if (process.platform === "linux") expect(taken.err).to.contain(`n1 of the cluster in ${here.directory}`);
    const { err } = await here.must(`${start} 0`, { cwd });
    await here.must("cluster stop", { cwd });
    expect(err).to.contain(`instead of the one in ${here.directory}`).and.contain("FSM_SYNC_MODE=nosync");
  });

  it("keeps its files out of git @long", function () {
    const git = (...args: string[]) =>
      spawnSync("git", args, { cwd: here.cwd, encoding: "utf8", env: { PATH: process.env["PATH"] } });
    if (git("init").status !== 0) this.skip();
    writeFileSync(join(here.cwd, "mine"), "");
    expect(git("status", "--porcelain").stdout).to.equal("?? mine\n");
  });

  it("resumes without a member that is lost, says so, and does not list it as running @long", async () => {
    await here.must("cluster stop");
    rmSync(join(here.directory, "n3"), { recursive: true });
    expect((await here.run("cluster start-node n3")).err).to.contain(
      "no other node is running (START_FAILED)",
    );
    const down = await here.run("kv get greeting --timeout 1s");
    expect(down.err).to.match(/within 1s .*`raftkv cluster start` resumes it \(UNAVAILABLE\)\n$/);
    expect(down.code).to.equal(3);
    const { err, out } = await here.must("cluster start --detach --json", {
      env: { FSM_SYNC_MODE: "nosync" },
    });
    expect((await here.rows())[0]?.mode).to.equal("nosync");
    expect(err).to.match(/^warning: n3 is not running: n3's data directory is empty/m);
    const { nodes: listed } = JSON.parse(out.toString()) as {
      nodes: { name: string; pid: number | null; running: boolean }[];
    };
    expect(listed.map(({ name, running }) => [name, running])).to.deep.equal([
      ["n1", true],
      ["n2", true],
      ["n3", false],
    ]);
    expect(listed[2]?.pid).to.equal(null);
    expect((await here.must("kv get greeting")).out.toString()).to.equal("hello");
  });

  it("has its nodes log JSON where it was started with --json, which is how a program starts it @long", () => {
    for (const node of ["n1", "n2"])
      expect(JSON.parse(here.logLines(node).at(-1) ?? "")).to.include({ node, group: 1 });
  });

  it("`cluster start-node` exits with the node's code 76 and a one-line reason if the WAL is damaged @long", async () => {
    await here.must("cluster kill n2");
    const dump = (await here.must(`wal dump ${join(here.directory, "n2")} --json`)).out.toString();
    const record = JSON.parse(dump.split("\n", 1)[0] ?? "") as { file: string; offset: number };
    const file = openSync(record.file, "r+");
    writeSync(file, Buffer.alloc(8, 0xa5), 0, 8, record.offset);
    closeSync(file);
    const { code, err } = await here.run("cluster start-node n2");
    expect(err).to.match(
      /^error: n2 did not start: exit code 76: .*; its log is .*node\.log \(START_FAILED\)\n$/,
    );
    expect(err).to.contain(record.file).and.not.to.contain("listening");
    expect(code).to.equal(76);
  });
});

describe("a cluster of real processes that has removed all members but one", () => {
  let here: ClusterFolder;
  before(() => {
    here = new ClusterFolder();
  });
  after(() => here.close());

  it("resumes with the remaining member, although that is no majority of the original members @long", async () => {
    await here.must(`cluster start --detach --nodes 2 ${FREE_PORTS}`);
    await here.must("kv put k v");
    await here.must("member remove n2");
    await here.must("cluster stop");
    await here.must("cluster start --detach");
    expect(await here.runningNames()).to.deep.equal(["n1"]);
    await here.must("kv get k");
  });
});
