import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";
import { PATIENTLY } from "../support/captured.js";
import { LockRun } from "../support/lock-runs.js";
import { RAFTKV } from "../support/process.js";

/** Answers each request through a child process, and closes its port at the first SIGTERM. */
const API = `const server = require("node:http").createServer((_, reply) =>
    require("node:child_process").execFile("sleep", ["0.1"], (error) => reply.writeHead(error ? 500 : 200).end()));
  server.listen(process.argv[2], "127.0.0.1");
  process.once("SIGTERM", () => server.close());`;

function outcomeAt(address: string): Promise<string> {
  return new Promise((resolve) => {
    const request = get(`http://${address}/`, { agent: false }, (reply) =>
      resolve(String(reply.resume().statusCode)),
    );
    request.on("error", ({ message }) => resolve(message));
  });
}

describe("services under raftkv register (C24)", () => {
  it("fail no request, without retries, while they and the cluster are restarted one by one", async () => {
    const names = ["n1", "n2", "n3"];
    const cluster = await startCluster({ nodes: 3 });
    const endpoint = names.map((name) => cluster.endpoint(name)).join();
    const instances = await (await cluster.connect()).mirror({ prefix: "services/" });
    const start = async (port: number): Promise<LockRun> => {
      const [key, address] = [`services/${port}`, `127.0.0.1:${port}`];
      const options = ["--check", `tcp://${address}`, "--drain", "2s", PATIENTLY];
      const command = [process.execPath, ...RAFTKV, "register", key, address, ...options];
      const server = [process.execPath, "api.cjs", String(port)];
      const run = new LockRun(
        [...command, "--", ...server],
        { below: cluster.dir, endpoint },
        { "api.cjs": API },
      );
      closeWithTest(run);
      await run.until("it is listed", () => instances.has(key));
      return run;
    };
    const ports = await freePorts(3);
    const runs = await Promise.all(ports.map(start));
    const outcomes: string[] = [];
    const done = new AbortController();
    closeWithTest({ close: () => done.abort() });
    const call = async (first: number): Promise<void> => {
      for (let turn = first; !done.signal.aborted; turn += 1) {
        const addresses = [...instances].map(([, address]) => address);
        // A caller takes a moment between its choice and its call.
        await sleep(20);
        outcomes.push(await outcomeAt(addresses[turn % addresses.length] ?? "127.0.0.1:1"));
      }
    };
    const callers = Array.from({ length: 8 }, (_, index) => call(index));
    for (const [index, name] of names.entries()) {
      runs[index]?.child.kill("SIGTERM");
      const [code] = await Promise.all([runs[index]?.ended(), cluster.restart(name)]);
      expect(code).to.equal(0);
      await start(ports[index] ?? 0);
      const count = outcomes.length;
      await until("more requests are served", () => outcomes.length > count + 50);
    }
    done.abort();
    await Promise.all(callers);
    console.log(`      ${outcomes.length} requests`);
    expect(outcomes.filter((outcome) => outcome !== "200")).to.deep.equal([]);
  });
});
