// Runs a server alone and under each wrapper, does the same things to it, and compares what happens. The only
// differences allowed are those of the tables "Services" and "lock" in docs/reference/cli.md.
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, readdirSync, readlinkSync } from "node:fs";
import { createServer, get } from "node:http";
import type { ServerResponse } from "node:http";
import { constants, userInfo } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { byTier, closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { processTable, programOf } from "@raftkv/launcher";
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
const DEEPEST: Nesting = ["lock", "run", "register"];
const NESTINGS = byTier<readonly Nesting[]>(
  [["register"]],
  [["register"], ["run"], ["run", "register"], ["register", "run"], ["lock", "register"], DEEPEST],
);
/** A signal that must not come gets this long to do its harm. */
const SETTLE_MS = 600;

type Step = NodeJS.Signals | "systemd's stop" | "a crash";

const USER = userInfo().username;
/** Each of these runs a line of the shell. Root becomes itself, because another user may be unable to run this Node.js. */
const LAUNCHERS: Record<string, (line: string) => Pick<Server, "command"> & Partial<Server>> = {
  "su -c": (line) => ({ command: ["su", USER, "-s", "/bin/sh", "-c", `${line}; true`] }),
  "runuser -c": (line) => ({ command: ["runuser", USER, "-s", "/bin/sh", "-c", `${line}; true`] }),
  sudo: (line) => ({ command: ["sudo", "-n", "sh", "-c", `exec ${line}`] }),
  // Without the flag, timeout sends each signal twice, and the two may or may not merge.
  timeout: (line) => ({ command: ["timeout", "--foreground", "300", "sh", "-c", `exec ${line}`] }),
  "npm start": (line) => ({
    command: ["npm", "start", "--no-update-notifier"],
    files: { "package.json": JSON.stringify({ scripts: { start: `exec ${line}` } }) },
  }),
  "a forwarding script": (line) => ({
    command: ["sh", "-c", `trap 'kill $!; wait $!; exit $?' TERM; ${line} & wait`],
  }),
};

const wrappersOf = (nesting: Nesting): string[] =>
  nesting.flatMap((name) => [process.execPath, ...RAFTKV, ...WRAPPERS[name], PATIENTLY, "--"]);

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
  let client: Client;
  before(async () => {
    nodes = await startCluster({ nodes: 1 });
    client = await nodes.connect();
    await client.put("shop/POOL", "20");
  });

  function start(command: readonly string[], endpoint = nodes.endpoint("n1"), files = {}): LockRun {
    const run = new LockRun(command, { below: nodes.dir, endpoint }, files);
    closeWithTest(run);
    return run;
  }

  /** Takes the steps while a request is in progress. */
  async function observe(serverOn: (ports: Ports) => Server, nesting: Nesting, steps: readonly Step[]) {
    const [port = 0, upstream = 0] = await freePorts(2);
    const held: ServerResponse[] = [];
    const backend = createServer(({ url }, reply) => void (url === "/held" ? held.push(reply) : reply.end()));
    await once(backend.listen(upstream, "127.0.0.1"), "listening");
    const server = serverOn({ port, upstream });
    const command = [...wrappersOf(nesting), "sh", "-c", 'echo main=$$; exec "$@"', "sh", ...server.command];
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
    const atRelease = nesting.includes("lock")
      ? client.withLock("locks/a", () => processes.filter(isRunning))
      : [];
    for (const step of steps) {
      const heard = server.signals(run.output).length;
      processes = treeOf(main);
      if (step === "a crash") process.kill(main, "SIGKILL");
      else if (step === "systemd's stop") for (const pid of treeOf(run.child.pid ?? main)) signalIfThere(pid);
      else run.child.kill(step);
      // Alone, su leaves its shell's children running, and a service manager would then stop them.
      if (nesting.length === 0 && /^(?:su|runuser)$/.test(server.command[0] ?? "")) {
        await run.ended();
        signalIfThere(processes.find(isRunning) ?? main);
      }
      await run.until(
        `${step} arrives`,
        () => step === "a crash" || server.signals(run.output).length > heard,
      );
      await sleep(SETTLE_MS);
    }
    for (const reply of held) reply.end();
    const [isAnswered, end] = [await answer, await run.ended()];
    if (nesting.length > 0) expect(processes.filter(isRunning).map(programOf), "leftovers").to.deep.equal([]);
    expect(await atRelease, "processes beside the next holder").to.deep.equal([]);
    const code = typeof end === "string" ? 128 + constants.signals[end as NodeJS.Signals] : end;
    const signals = server.signals(run.output);
    await close();
    return { signals, isAnswered, code };
  }

  function compare(serverOn: (ports: Ports) => Server, steps: readonly Step[], nestings = NESTINGS): void {
    it(steps.join(", "), async () => {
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
    compare(ownServer, ["systemd's stop"], [...NESTINGS, ...byTier<Nesting[]>([], [["lock"]])]);
    for (const step of byTier<Step[]>([], ["SIGINT", "a crash"])) compare(ownServer, [step]);

    it("under lock alone, every process gets SIGTERM, and the main one SIGUSR1 @long", async () => {
      expect(await observe(ownServer, ["lock"], ["SIGUSR1", "SIGTERM"])).to.deep.equal({
        signals: ["main got SIGTERM", "main got SIGUSR1", "worker got SIGTERM"],
        isAnswered: false,
        code: 7,
      });
    });
  });

  for (const [name, launch] of Object.entries(LAUNCHERS))
    describe(`a server that is started through ${name} @long`, () => {
      before(async function () {
        const { command, files } = launch("true");
        if ((await start(["sh", "-c", '"$@" </dev/null', "sh", ...command], "", files).ended()) === 0) return;
        console.log(`      skipped: ${name} does not work for this user`);
        this.skip();
      });
      const launched = (ports: Ports): Server => {
        const server = ownServer(ports);
        const { command, files } = launch(`'${server.command.join("' '")}'`);
        return { ...server, command, files: { ...server.files, ...files } };
      };
      compare(launched, ["SIGTERM"], [["run"], DEEPEST]);

      it("has ended before lock alone lets the next holder in", async () => {
        expect((await observe(launched, ["lock"], ["SIGTERM"])).signals).to.include("worker got SIGTERM");
      });
    });

  it("inherits the same environment and descriptors", async function () {
    if (process.platform !== "linux") this.skip();
    const inherited = async (nesting: Nesting) => {
      const opening =
        'unset UV_THREADPOOL_SIZE; cd /; export LISTEN_PID=$$; exec "$@" 3</ 4>&1 7< <(:) 9</dev/null 140</dev/zero';
      const run = start([
        "bash",
        "-c",
        opening,
        "bash",
        ...wrappersOf(nesting),
        "sh",
        "-c",
        "echo main=$$; read line",
      ]);
      const pid = await run.pid("main");
      const env = readFileSync(`/proc/${pid}/environ`, "utf8")
        .replace(`LISTEN_PID=${pid}\0`, "LISTEN_PID=own\0")
        .split("\0")
        .filter((one) => /^(?!POOL=|RAFTKV_LOCK_|OLDPWD=|SHLVL=|_=)\w+=/.test(one));
      const fds = readdirSync(`/proc/${pid}/fd`).map(
        (fd) => `${fd} ${readlinkSync(`/proc/${pid}/fd/${fd}`).replace(/:.*/, "")}`,
      );
      run.child.stdin?.end();
      await run.ended();
      // The store of the test's own node leaves its changing files to every child.
      return [...env, ...fds.filter((one) => !one.includes(nodes.dir))];
    };
    const alone = await inherited([]);
    expect(alone.filter((one) => /^(?:LISTEN_PID=own|7 pipe)$/.test(one))).to.have.length(2);
    for (const nesting of [...NESTINGS, ["lock"] as const]) {
      const wrapped = await inherited(nesting);
      const differences = [...alone, ...wrapped].filter(
        (one) => alone.includes(one) !== wrapped.includes(one),
      );
      expect(differences, nesting.join(" -- ")).to.deep.equal([]);
    }
  });

  for (const name of ["lock", "register", "run"] as const)
    it(`${name} outlives SIGUSR1 and SIGUSR2 while it still waits, and the other signals end it @long`, async () => {
      const [port = 0] = await freePorts(1);
      let dials = 0;
      const mute = createServer(() => undefined).on("connection", () => (dials += 1));
      await once(mute.listen(port, "127.0.0.1"), "listening");
      closeWithTest({ close: () => mute.close().closeAllConnections() });
      const inLine = (): Promise<number> => client.count({ prefix: "locks/a/" });
      await client.withLock("locks/a", async () => {
        for (const signal of ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT"] as const) {
          dials = 0;
          const command = [
            "sh",
            "-c",
            'ulimit -c 0; exec "$@"',
            "sh",
            ...wrappersOf([name]),
            "echo",
            "has begun",
          ];
          const run = start(command, name === "lock" ? undefined : `127.0.0.1:${port}`);
          await until("it waits", async () => dials > 0 || (await inLine()) === 2);
          for (const rotation of ["SIGUSR1", "SIGUSR2"] as const) run.child.kill(rotation);
          if (signal === "SIGTERM") await sleep(SETTLE_MS);
          run.child.kill(signal);
          expect([await run.ended(), await inLine()]).to.deep.equal([signal, 1]);
          expect(run.output).not.to.match(/debugger|inspector|has begun/i);
        }
      });
    });

  for (const real of [gunicorn, nginx])
    describe(`${real.name} @long`, () => {
      before(function () {
        if (spawnSync(real.name, ["-v"]).status === 0) return;
        console.log(`      skipped: there is no ${real.name}`);
        this.skip();
      });
      const nestings: readonly Nesting[] = [["register"], ["run"], DEEPEST];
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
