import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { skipFor, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { ProgramLinks } from "../dist/cluster/program-links.js";

const ROUNDS = 60;

/** The script of a process that connects, and waits for the node's greeting. */
const asking = (port: number, from: object = {}): string => `
  const { connect } = await import("node:net");
  const { once } = await import("node:events");
  const dial = () => connect(${JSON.stringify({ port, host: "127.0.0.1", ...from })});
  const ask = async () => {
    const socket = dial();
    await once(socket, "data");
    socket.destroy();
  };
  await ask();`;

/**
 * Each round closes a connection after another delay, from 0.2 to 55 ms, so that some closings fall into the proxy's
 * search for the owner. It then asks, which lets the proxy catch up.
 */
const CLOSING = `
  for (let round = 0; round < ${ROUNDS}; round += 1) {
    const socket = dial().on("error", () => {});
    await once(socket, "connect");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 0.2 * 1.1 ** round);
    socket.destroy();
    await ask();
  }`;

describe("the proxies between a program and the nodes", () => {
  const node = createServer((socket) =>
    socket
      .on("error", () => {})
      .resume()
      .write("hello"),
  );
  let links: ProgramLinks;
  let port: number;

  before(async function () {
    skipFor(this, process.platform === "linux" ? null : "only Linux tells who owns a socket");
    await once(node.listen(0, "127.0.0.1"), "listening");
  });
  after(() => void node.close());

  beforeEach(async () => {
    port = (await freePorts(1))[0]!;
    links = new ProgramLinks();
    links.add("n1", `127.0.0.1:${(node.address() as AddressInfo).port}`, port);
    await links.openListener("n1");
  });
  afterEach(() => links.close());

  const start = (source: string) =>
    spawn(process.execPath, ["--input-type=module", "-e", source], { stdio: "inherit" });

  it("count a connection as the load's, although the load closes it at once", async () => {
    const load = start(asking(port) + CLOSING);
    links.callerPids = () => [load.pid!];
    expect(await once(load, "exit")).to.deep.equal([0, null]);
    expect(links.opened + links.openedByCallers).to.equal(2 * ROUNDS + 1);
    // One is allowed, because a socket shows no owner while its process is preempted within close(2).
    expect(links.opened, "the program's connections").to.be.at.most(1);
  });

  it("count the program's connection while a load runs", async () => {
    links.callerPids = () => [process.ppid];
    await once(start(asking(port)), "exit");
    await until("the connection is closed", () => links.closed === 1);
    expect([links.opened, links.openedByCallers]).to.deep.equal([1, 0]);
  });

  it("count the program's connection from a port that this process has just used for a node", async () => {
    const own = connect((node.address() as AddressInfo).port, "127.0.0.1");
    await once(own, "data");
    // Another address of the loopback keeps the port free, whoever has taken it since.
    const from = { localAddress: "127.0.0.2", localPort: own.localPort };
    own.destroy();
    expect(await once(start(asking(port, from)), "exit")).to.deep.equal([0, null]);
    expect(links.opened).to.equal(1);
  });

  it("do not count this process's own connection", async () => {
    const own = connect(port, "127.0.0.1");
    await once(own, "data");
    own.destroy();
    expect(links.opened).to.equal(0);
  });
});
