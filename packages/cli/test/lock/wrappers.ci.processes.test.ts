import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect as dial, createServer as createRelay } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, byTier, closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { probeReady, processRow, processTable } from "@raftkv/launcher";
import { PATIENTLY, raftkv } from "../support/captured.js";
import { LockRun, isRunning } from "../support/lock-runs.js";
import { oneNodeArguments } from "../support/one-node.js";
import { RAFTKV } from "../support/process.js";

/** Reports each signal, and takes a moment to end after SIGTERM. */
const SERVER = `for (const signal of ["SIGTERM", "SIGHUP"]) process.on(signal, () => console.log("got " + signal));
  if (!process.argv[2]) process.once("SIGTERM", () => setTimeout(() => process.exit(console.log("drained")), 500));
  setInterval(() => {}, 1000);
  console.log("server=" + process.pid);`;
const NODE = `'${process.execPath}'`;
const UNTIL_GO = "until [ -e go ]; do sleep 0.05; done";

describe("the commands that run a program", () => {
  let nodes: LocalNodes;
  let client: Client;
  let key = "";
  let count = 0;
  before(async () => {
    nodes = await startCluster({ nodes: 1 });
    client = await nodes.connect();
  });
  beforeEach(() => void (key = `key${(count += 1)}`));

  const wrapper = (...args: string[]): string[] => [process.execPath, ...RAFTKV, ...args, PATIENTLY, "--"];
  function start(command: readonly string[], endpoint = nodes.endpoint("n1")): LockRun {
    const run = new LockRun(command, { below: nodes.dir, endpoint }, { "server.cjs": SERVER });
    closeWithTest(run);
    return run;
  }
  const register = (script: string, ...options: string[]): LockRun =>
    start([...wrapper("register", key, "here", ...options), "sh", "-c", script]);
  const isListed = async (): Promise<boolean> => (await client.get(key)) !== null;
  const heard = (run: LockRun): string[] => run.output.match(/got SIG\w+|drained/g) ?? [];

  describe("register (C24)", () => {
    for (const [shell, script] of Object.entries({
      "dies of it": `${NODE} server.cjs; true`,
      "passes it on and exits": `trap 'kill $!' TERM; ${NODE} server.cjs & wait`,
      "has left @long": `${NODE} server.cjs &`,
    }))
      it(`gives a server one SIGTERM if its shell ${shell}`, async () => {
        const run = register(script, "--grace", "1h");
        await run.pid("server");
        run.child.kill("SIGTERM");
        await run.ended();
        expect(heard(run)).to.deep.equal(["got SIGTERM", "drained"]);
      });

    it("has its guard signal only the main process too, once it is killed", async () => {
      const stop = "kill -KILL $!; wait $!; echo ended=$?; exit";
      const run = register(`trap '${stop}' TERM; sleep 3600 & echo worker=$!; wait`, "--grace", "1h");
      const worker = await run.pid("worker");
      await until("the worker runs", () => processRow(worker)?.name === "sleep");
      await until("it is listed", isListed);
      run.child.kill("SIGKILL");
      await run.printed(/ended=\d+/);
      expect(run.output, "the worker has died of its shell's SIGKILL").to.include("ended=137");
    });

    for (const shell of ["sh", "bash"]) {
      const tier = shell === "sh" ? "" : " @long";
      // Docker and systemd give a service the same input as a shell gives a background command.
      const stopped = async (script: string, grace: string): Promise<LockRun> => {
        const command = [...wrapper("register", key, "here", "--grace", grace), shell, "-c", script];
        const run = start(["sh", "-c", 'exec "$@" </dev/null', "sh", ...command]);
        await run.pid("server");
        run.child.kill("SIGTERM");
        return run;
      };

      it(`gives the foreground server of ${shell} one SIGTERM within the grace${tier}`, async () => {
        const run = await stopped(`trap : TERM; ${NODE} server.cjs; true`, "8s");
        await run.ended();
        expect(heard(run)).to.deep.equal(["got SIGTERM", "drained"]);
        expect(run.output).not.to.include("has not stopped");
      });

      it(`leaves a server to which ${shell} has passed SIGTERM on alone for all of the grace${tier}`, async () => {
        const run = await stopped(`trap 'kill $!' TERM; ${NODE} server.cjs stubborn &\nwait\nwait`, "2s");
        await run.printed(/sending SIG/);
        expect(run.output).to.include("sending SIGTERM to its children");
      });
    }

    for (const outer of [
      ["config", "run", "shop/", "--optional"],
      ["lock", "outer"],
    ])
      it(`has time for its last SIGTERM under ${outer[0]} with the same grace${outer[0] === "lock" ? " @long" : ""}`, async () => {
        const wrappers = [
          ...wrapper(...outer, "--grace=6s"),
          ...wrapper("register", key, "here", "--grace=6s"),
        ];
        const run = start([...wrappers, "sh", "-c", `trap : TERM; ${NODE} server.cjs </dev/null; true`]);
        await run.pid("server");
        run.child.kill("SIGTERM");
        await run.ended();
        expect(heard(run)).to.deep.equal(["got SIGTERM", "drained"]);
      });

    it("begins and ends with its program in an outage, whatever its --timeout @long", async () => {
      const [port = 0] = await freePorts(1);
      const endpoints = `--endpoints=127.0.0.1:${port}`;
      const outer = [
        ...wrapper("config", "run", "shop/", "--optional", `${endpoints},${nodes.endpoint("n1")}`),
        ...wrapper("lock", key),
      ];
      const inner = [process.execPath, ...RAFTKV, "register", key, "here", "--timeout=1h", endpoints];
      expect(await start([...outer, ...inner, "--", "sh", "-c", "exit 9"]).ended()).to.equal(9);
    });

    it("starts its program in an outage only under a config run of the same cluster @long", async () => {
      const cluster = await startCluster({ nodes: 1 });
      const endpoint = cluster.endpoint("n1");
      const inner = [
        process.execPath,
        ...RAFTKV,
        "register",
        key,
        "here",
        "--timeout=1s",
        `--endpoints=${endpoint}`,
        "--",
        process.execPath,
        "server.cjs",
      ];
      const outer = wrapper("config", "run", "shop/", "--optional");
      const run = start(
        [...outer, "sh", "-c", `echo began; ${UNTIL_GO}; exec "$@"`, "sh", ...inner],
        endpoint,
      );
      await run.printed(/began/);
      await cluster.stop("n1");
      writeFileSync(join(run.dir, "go"), "");
      expect(await Promise.all([start(inner).ended(), start([...outer, ...inner]).ended()])).to.deep.equal([
        3, 3,
      ]);
      await run.pid("server");
      await cluster.start("n1");
      await run.printed(/runs without its key[^]*keeping the key/);
      run.child.kill("SIGTERM");
      expect([await run.ended(), await (await cluster.connect()).get(key)]).to.deep.equal([0, null]);
    });

    it("makes a config run inside it warn @long", async () => {
      const run = start([
        ...wrapper("register", key, "here"),
        ...wrapper("config", "run", "shop/", "--optional"),
        "true",
      ]);
      await run.printed(/warning: inside `register`/);
    });

    it("does not wait for a process that a trap has left behind, if it cannot be draining @long", async () => {
      const run = register(
        "trap 'exit 7' TERM; sh -c 'echo helper=$$; exec sleep 300' & wait",
        "--grace",
        "1h",
      );
      const helper = await run.pid("helper");
      run.child.kill("SIGTERM");
      expect([await run.ended(), isRunning(helper)]).to.deep.equal([7, false]);
    });

    it("keeps a start script's server listed through a reload, and stops it at SIGINT @long", async () => {
      const run = register(`${NODE} server.cjs &`, "--grace", "1s");
      const server = await run.pid("server");
      await run.printed(/waiting for the processes/);
      run.child.kill("SIGHUP");
      await run.printed(/got SIGHUP/);
      await sleep(1_500);
      expect([isRunning(server), await isListed()]).to.deep.equal([true, true]);
      run.child.kill("SIGINT");
      expect([await run.ended(), isRunning(server), await isListed()]).to.deep.equal([0, false, false]);
    });

    it("withdraws a crashed service's key while its worker is still ending", async () => {
      const run = register(`${NODE} server.cjs stubborn & ${UNTIL_GO}; exit 3`, "--grace", "1h");
      const worker = await run.pid("server");
      writeFileSync(join(run.dir, "go"), "");
      await run.printed(/got SIGTERM/);
      await until("the key goes", async () => !(await isListed()));
      process.kill(worker, "SIGKILL");
      expect(await run.ended()).to.equal(3);
    });

    it("drains without the key, until a second SIGTERM", async () => {
      const run = register(`exec ${NODE} server.cjs`, "--drain", "1h");
      await run.pid("server");
      run.child.kill("SIGTERM");
      await until("the key goes", async () => !(await isListed()));
      // Signals are passed on in order, so a premature SIGTERM would arrive before this one.
      run.child.kill("SIGHUP");
      await run.printed(/got SIGHUP/);
      expect(heard(run)).to.deep.equal(["got SIGHUP"]);
      run.child.kill("SIGTERM");
      expect([await run.ended(), heard(run)]).to.deep.equal([0, ["got SIGHUP", "got SIGTERM", "drained"]]);
    });

    it("keeps the key through fewer than --failures failed or late checks @long", async () => {
      const [port = 0] = await freePorts(1);
      const answers = [500, 200, 500, null, 200, 500, 500, 200];
      const listed: Promise<boolean>[] = [];
      const server = createServer((_request, reply) => {
        listed.push(isListed());
        const status = answers.length > 0 ? answers.shift() : 500;
        if (typeof status === "number") reply.writeHead(status).end();
      });
      await once(server.listen(port, "127.0.0.1"), "listening");
      closeWithTest({ close: () => server.close().closeAllConnections() });
      register("exec sleep 300", "--check", `127.0.0.1:${port}`, "--failures", "3", "--ttl", "3s");
      await until("twelve checks are made", () => listed.length >= 12);
      const expected = [false, false, ...Array.from({ length: 9 }, () => true), false];
      expect(await Promise.all(listed.slice(0, 12))).to.deep.equal(expected);
    });

    it("with --cluster-id, warns and keeps its program once the cluster is replaced @long", async () => {
      const [cluster, other] = [await startCluster({ nodes: 1 }), await startCluster({ nodes: 1 })];
      const [port = 0] = await freePorts(1);
      const { clusterId } = await cluster.status("n1");
      const target = { endpoint: cluster.endpoint("n1") };
      const relay = createRelay((socket) => {
        const [host = "", to] = target.endpoint.split(":");
        pipeline(socket, dial(Number(to), host), socket, () => undefined);
      });
      await once(relay.listen(port, "127.0.0.1"), "listening");
      closeWithTest({ close: () => void relay.close() });
      const pinned = wrapper("register", key, "here", "--ttl", "2s", "--cluster-id", String(clusterId));
      const run = start([...pinned, process.execPath, "server.cjs"], `127.0.0.1:${port}`);
      await run.pid("server");
      target.endpoint = other.endpoint("n1");
      await cluster.stop("n1");
      await until("it warns", () => run.output.includes("the new --cluster-id"));
      expect(run.output).not.to.include("got SIGTERM");
    });
  });

  describe("lock around register", () => {
    const nested = (grace: string, ...inner: string[]): LockRun =>
      start([
        ...wrapper("lock", `${key}-lock`, "--grace", grace, "--ttl", "3s"),
        ...wrapper("register", key, "here", "--grace", "1h", ...inner),
        process.execPath,
        "server.cjs",
        "stubborn",
      ]);

    /** Waits for the server, and until the guard beside it has taken its name. */
    async function guarded(run: LockRun): Promise<number> {
      const server = await run.pid("server");
      const inner = processRow(server)?.parent;
      await until("the guard has its name", () =>
        processTable().some(({ name, parent }) => parent === inner && name.startsWith("guard:")),
      );
      return server;
    }

    it("kills the server before it frees the lock", async () => {
      const run = nested("1s");
      const server = await guarded(run);
      run.child.kill("SIGTERM");
      await client.withLock(`${key}-lock`, () => expect(isRunning(server)).to.equal(false));
    });

    it("keeps the lock while the guard of a killed register stops the server @long", async () => {
      const inner = wrapper("register", key, "here", "--grace", "1h");
      const script = `echo inner=$PPID; exec ${NODE} server.cjs stubborn`;
      const run = start([...wrapper("lock", `${key}-lock`), ...inner, "sh", "-c", script]);
      const server = await guarded(run);
      process.kill(await run.pid("inner"), "SIGKILL");
      await run.printed(/got SIGTERM/);
      await run.printed(/waiting for the processes/);
      process.kill(server, "SIGKILL");
      expect(await run.ended()).to.equal(137);
    });

    it("does not let the server drain once the lock is lost", async () => {
      const run = nested("1h", "--drain", "1h");
      await guarded(run);
      const { entries } = await client.getRange({ prefix: `${key}-lock/` });
      await client.revokeLease(entries[0]?.lease ?? 0);
      await run.printed(/got SIGTERM/);
    });
  });

  describe("lock --at-least", () => {
    it("runs the help's nightly job once a night on three machines whose clocks differ", async () => {
      const help = (await raftkv(["lock", "--help"])).out.toString();
      const example = /raftkv (lock locks\/nightly .*) -- \.\/nightly\.sh/.exec(help)?.[1]?.split(" ") ?? [];
      const runs = join(nodes.dir, "nightly-runs");
      const nights = [
        [0, 50, 700],
        [0, 0, 0],
        [0, 1_000, 2_000],
        [2_000, 0, 0],
      ];
      for (const [night, skewsMs] of nights.slice(0, byTier(1, 4)).entries()) {
        const machine = async (skewMs: number) => {
          await sleep(skewMs);
          return start([...wrapper(...example), "sh", "-c", `echo ${night} >>'${runs}'`]).ended();
        };
        expect(await Promise.all(skewsMs.map(machine))).to.have.members([0, 0, 0]);
        // The day passes.
        const { entries } = await client.getRange({ prefix: "locks/nightly/" });
        expect(entries).to.have.length(3);
        await client.delete({ prefix: "locks/nightly/raftkv-deadline/" });
      }
      expect(readFileSync(runs, "utf8")).to.equal(byTier("0\n", "0\n1\n2\n3\n"));
    });

    it("lets a waiter in at the deadline, although the lease lives on as after a change of leader @long", async () => {
      expect(await start([...wrapper("lock", key, "--at-least", "1h"), "true"]).ended()).to.equal(0);
      const waiter = start([...wrapper("lock", key), "true"]);
      await until("it waits", async () => (await client.count({ prefix: `${key}/0` })) === 2);
      await client.delete({ prefix: `${key}/raftkv-deadline/` });
      expect(await waiter.ended()).to.equal(0);
    });

    it("removes an overdue reservation that a waiter has not seen at first @long", async () => {
      const first = await client.lock(key);
      const waiter = start([...wrapper("lock", key), "true"]);
      await until("it waits", async () => (await client.count({ prefix: `${key}/0` })) === 2);
      await client.put(first.key.replace("/", "/raftkv-reserved/"), "");
      expect(await waiter.ended()).to.equal(0);
    });

    it("frees the lock by itself, and no earlier for a client that was already waiting @long", async () => {
      const first = await client.lock(key);
      const run = start([...wrapper("lock", key, "--at-least", "2s"), "sh", "-c", "exit 4"]);
      const lineHas = (length: number) =>
        until(
          "the line grows",
          async () => (await client.getRange({ prefix: `${key}/` })).entries.length === length,
        );
      await lineHas(2);
      const waiter = (await nodes.connect()).lock(key);
      await lineHas(3);
      const beforeMs = performance.now();
      await first.release();
      await (await waiter).release();
      expect(performance.now() - beforeMs).to.be.at.least(2_000);
      expect(await run.ended()).to.equal(4);
      expect(await start([...wrapper("lock", key, "--at-least", "1s"), "true"]).ended()).to.equal(0);
      await client.withLock(key, () => undefined);
    });
  });

  describe("under nohup", () => {
    const job = ["sh", "-c", `trap 'exit 6' USR1; echo job=$$; ${UNTIL_GO}`];
    for (const [trace, script] of Object.entries({
      "the shell's $_": '_=/usr/bin/nohup exec nohup "$@"',
      "an input that cannot be read @long": 'exec nohup "$@" 0>/dev/null',
      "a parent that ignores SIGHUP @long": 'trap "" HUP; "$@" & echo raftkv=$!; wait $!',
    }))
      it(`a locked job outlives SIGHUP, given ${trace}`, async () => {
        const run = start(["sh", "-c", script, "sh", ...wrapper("lock", key), ...job]);
        await run.pid("job");
        process.kill(-(run.child.pid ?? NaN), "SIGHUP");
        // `lock` handles its signals in order, so the job gets this one only after SIGHUP has had its effect.
        process.kill(
          script.includes("raftkv=") ? await run.pid("raftkv") : (run.child.pid ?? NaN),
          "SIGUSR1",
        );
        expect(await run.ended()).to.equal(6);
      });

    it("a node outlives SIGHUP and the signals of log rotation @long", async () => {
      const { endpoint, start: args } = await oneNodeArguments();
      const run = start(["nohup", process.execPath, ...RAFTKV, ...args]);
      await until("it serves", async () => (await probeReady(endpoint, PATIENCE_MS)).ok);
      for (const signal of ["SIGHUP", "SIGUSR1", "SIGUSR2", "SIGTERM"] as const) run.child.kill(signal);
      expect(await run.ended()).to.equal(0);
      expect(run.output).not.to.match(/debugger|inspector/i);
    });
  });

  it("elect refuses a program, which it would not run @long", async () => {
    const run = start([...wrapper("elect", key), "./scheduler.sh"]);
    await run.printed(/error: .*raftkv lock/);
    expect(await run.ended()).to.equal(2);
  });
});
