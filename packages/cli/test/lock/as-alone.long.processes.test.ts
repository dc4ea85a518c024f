// Runs a server alone and under each wrapper, does the same things to it, and compares what happens. The only
// differences allowed are those of the tables "Services" and "lock" in docs/reference/cli.md.
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { createServer, get } from "node:http";
import type { ServerResponse } from "node:http";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { processTable, programOf } from "../../dist/child/process-table.js";
import { PATIENTLY } from "../support/captured.js";
import { LockRun, isRunning } from "../support/lock-runs.js";
import { RAFTKV } from "../support/process.js";
import { gunicorn, nginx, ownServer } from "../support/servers.js";
import type { Ports, Server } from "../support/servers.js";

const WRAPPERS = {
  register: ["register", "services/a", "here"],
  run: ["config", "run", "shop/"],
  lock: ["lock", "locks/a"],
};
type Nesting = readonly (keyof typeof WRAPPERS)[];
const NESTINGS: readonly Nesting[] = [
  ["register"],
  ["run"],
  ["run", "register"],
  ["register", "run"],
  ["lock", "register"],
  ["lock", "run", "register"],
];
/** A signal that must not come gets this long to do its harm. */
const SETTLE_MS = 600;

type Step = NodeJS.Signals | "systemd's stop" | "a crash";

function treeOf(root: number): number[] {
  const [table, tree] = [processTable(), new Set([root])];
  for (const pid of tree) for (const row of table) if (row.parent === pid) tree.add(row.pid);
  return [...tree];
}

function succeeds(port: number, path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const request = get({ host: "127.0.0.1", port, path, agent: false }, (reply) =>
      resolve(reply.resume().statusCode === 200),
    );
    request.on("error", () => resolve(false));
  });
}

describe("a service runs under raftkv as it does alone (C24)", () => {
  let nodes: LocalNodes;
  before(async () => {
    nodes = await startCluster({ nodes: 1 });
    await (await nodes.connect()).put("shop/POOL", "20");
  });

  /** Takes the steps while a request is in progress. */
  async function observe(serverOn: (ports: Ports) => Server, nesting: Nesting, steps: readonly Step[]) {
    const [port = 0, upstream = 0] = await freePorts(2);
    const held: ServerResponse[] = [];
    const backend = createServer(({ url }, reply) => void (url === "/held" ? held.push(reply) : reply.end()));
    await once(backend.listen(upstream, "127.0.0.1"), "listening");
    const server = serverOn({ port, upstream });
    const wrappers = nesting.flatMap((name) => [
      process.execPath,
      ...RAFTKV,
      ...WRAPPERS[name],
      PATIENTLY,
      "--",
    ]);
    const command = [...wrappers, "sh", "-c", 'echo main=$$; exec "$@"', "sh", ...server.command];
    const run = new LockRun(command, { below: nodes.dir, endpoint: nodes.endpoint("n1") }, server.files);
    let processes: number[] = [];
    const close = async (): Promise<void> => {
      for (const pid of processes.splice(0)) if (isRunning(pid)) process.kill(pid, "SIGKILL");
      backend.close().closeAllConnections();
      await run.close();
    };
    closeWithTest({ close });
    const main = await run.pid("main");
    await run.printed(server.ready ?? /main=/);
    await until("it serves", () => succeeds(port, "/"));
    const answer = steps.includes("a crash") ? null : succeeds(port, "/held");
    await run.until("the request arrives", () => answer === null || held.length > 0);
    for (const step of steps) {
      const heard = server.signals(run.output).length;
      processes = treeOf(main);
      if (step === "a crash") process.kill(main, "SIGKILL");
      else if (step === "systemd's stop") for (const pid of treeOf(run.child.pid ?? main)) signalIfThere(pid);
      else run.child.kill(step);
      await run.until(
        `${step} arrives`,
        () => step === "a crash" || server.signals(run.output).length > heard,
      );
      await sleep(SETTLE_MS);
    }
    for (const reply of held) reply.end();
    const [isAnswered, end] = [await answer, await run.ended()];
    if (nesting.length > 0) expect(processes.filter(isRunning).map(programOf), "leftovers").to.deep.equal([]);
    const code = typeof end === "string" ? 128 + constants.signals[end as NodeJS.Signals] : end;
    const signals = server.signals(run.output);
    await close();
    return { signals, isAnswered, code };
  }

  function compare(serverOn: (ports: Ports) => Server, steps: readonly Step[], nestings = NESTINGS): void {
    it(steps.join(", "), async function () {
      this.timeout(10 * this.timeout());
      const alone = await observe(serverOn, [], steps);
      // After a crash, the wrappers stop the workers.
      if (serverOn === ownServer && steps.includes("a crash")) alone.signals.push("worker got SIGTERM");
      console.log(`        alone: ${JSON.stringify(alone)}`);
      for (const nesting of nestings)
        expect(await observe(serverOn, nesting, steps), nesting.join(" -- ")).to.deep.equal(alone);
    });
  }

  describe("a server that reports the signals of each process", () => {
    compare(ownServer, ["SIGHUP", "SIGQUIT", "SIGUSR1", "SIGTERM"]);
    compare(ownServer, ["SIGINT"]);
    compare(ownServer, ["systemd's stop"], [...NESTINGS, ["lock"]]);
    compare(ownServer, ["a crash"]);

    it("under lock alone, every process gets SIGTERM, and the main one SIGUSR1", async () => {
      expect(await observe(ownServer, ["lock"], ["SIGUSR1", "SIGTERM"])).to.deep.equal({
        signals: ["main got SIGTERM", "main got SIGUSR1", "worker got SIGTERM"],
        isAnswered: false,
        code: 7,
      });
    });
  });

  for (const real of [gunicorn, nginx])
    describe(real.name, () => {
      before(function () {
        if (spawnSync(real.name, ["-v"]).status === 0) return;
        console.log(`      skipped: there is no ${real.name}`);
        this.skip();
      });
      const nestings: readonly Nesting[] = [["register"], ["run"], ["lock", "run", "register"]];
      compare(real, ["SIGHUP", "SIGUSR1", "SIGTERM"], nestings);
      for (const step of ["SIGQUIT", "SIGINT", "systemd's stop", "a crash"] as const)
        compare(real, [step], nestings);
    });
});

function signalIfThere(pid: number): void {
  try {
    process.kill(pid, "SIGTERM");
  } catch {
    // Its parent has ended it already.
  }
}
