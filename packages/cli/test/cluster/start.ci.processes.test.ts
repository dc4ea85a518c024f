import { mkdirSync, symlinkSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect } from "chai";
import { byTier, closeWithTest, httpGet, until } from "@raftkv/kit";
import { isPaused } from "@raftkv/launcher";
import { ClusterFolder, FREE_PORTS } from "../support/cluster-folder.js";

// Each test goes on with the cluster as the one before has left it.
describe("a new cluster of real processes", () => {
  let here: ClusterFolder;
  before(() => {
    here = new ClusterFolder();
  });
  after(() => here.close());

  const expectReadableLog = (name: string): void => {
    const lines = here.logLines(name);
    expect(lines.join("\n")).to.contain(`: listening: clients at ${here.endpoint(name)}`);
    expect(lines.join("\n")).to.contain(`: the console is at http://${here.endpoint(name)}/`);
    for (const line of lines)
      expect(line).to.match(new RegExp(`^\\d{4}-\\S+Z [A-Z]+ +${name} group 1 term \\d+: \\w`));
  };

  it("starts on consecutive free ports, and prints its endpoints and example commands", async () => {
    const { out, err } = await here.must(`cluster start ${FREE_PORTS} --detach`);
    expect(err).to.contain("starting 3 nodes in ");
    expect(out.toString()).to.contain("raftkv kv put greeting hello").and.to.contain("raftkv cluster stop");
    expect(out.toString()).to.contain(`In a browser: http://${here.endpoint("n1")}/\n`);
    for (const node of here.nodes()) expect(out.toString()).to.contain(node.client);
    const ports = here.nodes().map(({ client }) => Number(client.split(":")[1]));
    expect(ports.map((port) => port - (ports[0] ?? 0))).to.deep.equal([0, 1, 2]);
    // Once `created` is set, a node is never bootstrapped again (R25).
    expect(here.nodes().map(({ created }) => created)).to.deep.equal([true, true, true]);
  });

  it("has its nodes log lines that a person can read", async () => {
    await here.converged();
    for (const { name } of here.nodes()) expectReadableLog(name);
  });

  it("a second `cluster start` fails with ALREADY_RUNNING, and changes nothing", async () => {
    const before = here.nodes();
    const { code, err } = await here.run("cluster start");
    expect(err).to.match(
      /is already running: n1 \(pid \d+\), n2 \(pid \d+\), n3 \(pid \d+\) \(ALREADY_RUNNING\)/,
    );
    expect(code).to.equal(2);
    expect(here.nodes()).to.deep.equal(before);
  });

  it("shows name, pid, endpoints and running of each node", async () => {
    const listed = JSON.parse((await here.must("cluster status --json")).out.toString()) as unknown;
    const expected = here.nodes().map(({ name, pid, client, peer }) => ({
      name,
      pid,
      client,
      peer,
      running: true,
    }));
    expect(listed).to.deep.equal(expected);
  });

  it("is found from a folder below it, as kv finds it", async () => {
    const below = join(here.cwd, "a", "b");
    mkdirSync(below, { recursive: true });
    const { code, out } = await here.run("cluster status --json", { cwd: below });
    expect(code).to.equal(0);
    expect(JSON.parse(out.toString())).to.have.length(3);
  });

  it("is found through a symbolic link to its folder", async () => {
    symlinkSync(here.cwd, join(here.cwd, "link"));
    const { out } = await here.run(`cluster status --json --dir ${join(here.cwd, "link", ".raftkv")}`);
    expect((JSON.parse(out.toString()) as { running: boolean }[]).map(({ running }) => running)).to.include(
      true,
    );
  });

  it("serves a written key through each of its nodes", async () => {
    await here.must("kv put greeting hello");
    for (const { client } of here.nodes()) {
      const { out } = await here.must(`kv get greeting --endpoints ${client}`);
      expect(out.toString(), client).to.equal("hello");
    }
    const elsewhere = { cwd: "/", env: { RAFTKV_ENDPOINTS: here.endpoint("n2") } };
    expect((await here.must("kv get greeting", elsewhere)).out.toString()).to.equal("hello");
  });

  it("loses nothing when its leader is killed, and the node comes back equal to the others", async () => {
    const leader = (await here.rows()).find((row) => row.role === "leader")?.name ?? "";
    const killed = await here.must("cluster kill leader");
    expect(killed.out.toString()).to.match(new RegExp(`^sent SIGKILL to ${leader}, pid \\d+\n$`));
    expect((await here.must("kv get greeting")).out.toString()).to.equal("hello");
    await here.must("kv put after kill");
    const down = await here.run("status");
    expect(down.out.toString()).to.match(new RegExp(`^${leader} .*unreachable`, "m"));
    expect((await here.run(`cluster kill ${leader}`)).code).to.equal(5);
    await here.must(`cluster start-node ${leader}`);
    await here.converged();
    expectReadableLog(leader);
    expect((await here.run(`cluster start-node ${leader}`)).code).to.equal(2);
  });

  it("starts a node again in the moment in which it was killed: its ports may be open a little longer", async () => {
    for (let round = 0; round < byTier(1, 5); round++) {
      process.kill(here.nodes().find(({ name }) => name === "n2")?.pid ?? Number.NaN, "SIGKILL");
      // Until the kernel has delivered the signal, the command correctly answers ALREADY_RUNNING.
      const isStarted = async (): Promise<boolean> => {
        const { code, err } = await here.run("cluster start-node n2");
        if (err.includes("ALREADY_RUNNING")) return false;
        expect(code, err).to.equal(0);
        return true;
      };
      await until("n2 is started", isStarted);
    }
  });

  it("`cluster start-node all` starts the nodes that are down", async () => {
    await here.must("cluster kill all");
    await here.must("cluster start-node n2");
    expect(String((await here.must("cluster start-node all")).out).match(/^n\d/gm)).to.deep.equal([
      "n1",
      "n3",
    ]);
    expect((await here.run("cluster start-node all")).err).to.include("ALREADY_RUNNING");
  });

  it("`cluster start-node` succeeds without a quorum, and reads exit with 3 until there is one", async () => {
    expect(String((await here.must("cluster kill all")).out).match(/^sent SIGKILL to n\d/gm)).to.have.length(
      3,
    );
    expect(await here.runningNames()).to.deep.equal([]);
    expect((await here.run("cluster kill all")).code).to.equal(5);
    await here.must("cluster start-node n2");
    const { code, err } = await here.run("kv get greeting --timeout 1s");
    expect(err).to.match(/^error: /);
    expect(code).to.equal(3);
    await here.must("cluster start-node n1");
    expect((await here.must("kv get greeting")).out.toString()).to.equal("hello");
  });

  it("`cluster start` suggests `start-node` when only some nodes are running", async () => {
    const { code, err } = await here.run("cluster start");
    expect(err).to.contain("`raftkv cluster start-node n3` starts a node that is down");
    expect(code).to.equal(2);
  });

  it("`cluster kill leader` resumes the paused node, and does not choose among two", async () => {
    const resume = "cluster kill leader --signal SIGCONT";
    const pause = async (name: string): Promise<void> => {
      const { out } = await here.must(`cluster kill ${name} --signal SIGSTOP --json`);
      await until("it is paused", () => isPaused((JSON.parse(String(out)) as { pid: number }).pid));
    };
    await pause("n1");
    await pause("n2");
    expect((await here.run(resume)).err).to.contain("n1 and n2 are paused");
    await here.must("cluster kill n1 --signal SIGCONT");
    expect(String((await here.must(resume)).out)).to.contain("sent SIGCONT to n2");
  });

  it("stops also when a node is paused, and then no process is left", async () => {
    await here.must("cluster kill n1 --signal SIGSTOP");
    const { out } = await here.must("cluster stop");
    expect(out.toString()).to.equal("stopped n1, n2\n");
    const listed = JSON.parse((await here.must("cluster status --json")).out.toString()) as {
      running: boolean;
    }[];
    expect(listed.map(({ running }) => running)).to.deep.equal([false, false, false]);
  });

  it("names the port that somebody else has taken meanwhile", async () => {
    const server = createServer();
    const port = Number(here.endpoint("n2").split(":")[1]);
    await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
    try {
      const { code, err } = await here.run("cluster start --detach");
      expect(err).to.contain(`port 127.0.0.1:${port} (clients of n2) is in use`);
      expect(code).to.equal(2);
    } finally {
      await new Promise((resolve) => server.close(resolve));
    }
  });
});

describe("a local cluster's console", () => {
  it("stays off when a node is started again, and is back after a start without the flag @long", async () => {
    const here = closeWithTest(new ClusterFolder());
    const start = async (flags: string): Promise<unknown> => {
      const { out } = await here.must(`cluster start --detach --json --nodes 1${flags}`);
      return (JSON.parse(out.toString()) as { console: unknown }).console;
    };
    const isServed = async (): Promise<boolean> => (await httpGet(here.endpoint("n1"), "/")).ok;
    expect((await here.run(`cluster start ${FREE_PORTS} --console maybe`)).err).to.contain("read-only or on");
    expect(await start(` ${FREE_PORTS} --console off`)).to.equal(null);
    await here.must("cluster kill n1");
    await here.must("cluster start-node n1");
    expect(await isServed()).to.equal(false);
    await here.must("cluster stop");
    expect(await start("")).to.equal(`http://${here.endpoint("n1")}/`);
    expect(await isServed()).to.equal(true);
  });
});
