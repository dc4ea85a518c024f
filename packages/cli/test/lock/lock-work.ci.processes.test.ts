// `raftkv lock` runs a command while it holds a lock. The "work" is that command's job. The "guard" is a helper process
// that stops the work if raftkv itself is killed or stalls. tests/compatibility runs many more scripts.
import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { constants, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import type { Client, Lock } from "@raftkv/client";
import { expect } from "chai";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { PATIENCE_MS, closeWithTest, standIn } from "@raftkv/kit";
import { Guard, processRow, tableFromPs } from "@raftkv/launcher";
import { PATIENTLY } from "../support/captured.js";
import { runHolding } from "../../dist/lock/run-holding.js";
import { LockRun, isRunning } from "../support/lock-runs.js";
import { RAFTKV } from "../support/process.js";

/** A long-running child, like pg_dump or rsync, that prints its pid. */
const WORK = "sh -c 'echo work=$$; exec sleep 300'";
/** Like WORK, but it ignores SIGTERM, SIGINT and SIGHUP. */
const STUBBORN = `sh -c 'trap "" TERM INT HUP; echo work=$$; exec sleep 300'`;
const DAEMON = WORK.replace("work", "daemon");
/** Blocks a script until the test calls `go`. */
const UNTIL_GO = "until [ -e go ]; do sleep 0.05; done";

function works(program: string, ...args: string[]): boolean {
  return spawnSync(program, args, { timeout: PATIENCE_MS, stdio: "ignore" }).status === 0;
}

function skipUnless(test: Mocha.Context, isThere: boolean, what: string): void {
  if (isThere) return;
  console.log(`      skipped: ${what}`);
  test.skip();
}

describe("raftkv lock and what its command starts", () => {
  let nodes: LocalNodes;
  let client: Client;
  let name = "";
  let count = 0;
  const runs: LockRun[] = [];

  before(async () => {
    nodes = await startCluster({ nodes: 1 });
    client = await nodes.connect();
  });
  beforeEach(() => {
    name = `job${(count += 1)}`;
  });
  afterEach(() => Promise.all(runs.splice(0).map((run) => run.close())));

  function start(command: readonly string[], files: Readonly<Record<string, string>>): LockRun {
    const run = new LockRun(command, { below: nodes.dir, endpoint: nodes.endpoint("n1") }, files);
    runs.push(run);
    return run;
  }
  const wrapper = (...args: string[]): string[] => [process.execPath, ...RAFTKV, ...args, PATIENTLY, "--"];
  const line = (options: readonly string[]): string[] => [
    ...wrapper("lock", name, ...options),
    "sh",
    "job.sh",
  ];
  const lock = (script: string, ...options: string[]): LockRun =>
    start(line(options), { "job.sh": `ulimit -c 0\n${script}\n` });
  const isHeld = async (): Promise<boolean> => (await client.count({ prefix: `${name}/` })) > 0;
  const go = (run: LockRun): void => writeFileSync(join(run.dir, "go"), "");
  async function revoke(): Promise<void> {
    const { entries } = await client.getRange({ prefix: `${name}/` });
    await client.revokeLease(entries[0]?.lease ?? 0);
  }

  for (const [signal, code] of [
    ["SIGTERM", 143],
    ["SIGHUP", 129],
    ["SIGQUIT", 131],
  ] as const) {
    it(`${signal} reaches all of the work, and the lock is then released${signal === "SIGTERM" ? "" : " @long"}`, async () => {
      // Bash ignores SIGQUIT unless the script traps it.
      const run = lock(`trap 'exit 131' QUIT; ${WORK}; echo went on`, "--grace", "1h");
      const work = await run.pid("work");
      run.child.kill(signal);
      expect(await run.ended()).to.equal(code);
      expect([isRunning(work), await isHeld()]).to.deep.equal([false, false]);
      expect(run.output).not.to.include("went on");
    });
  }

  it("waits for what the script left in the background, and ends with the script's code", async () => {
    const run = lock(`(${UNTIL_GO}; echo finished) & echo work=$!; exit 7`, "--grace", "1ms");
    const work = await run.pid("work");
    await run.printed(new RegExp(`sh has ended; waiting for the processes that it started:.* ${work}`));
    expect(await isHeld()).to.equal(true);
    go(run);
    await run.printed(/finished/);
    expect([await run.ended(), await isHeld()]).to.deep.equal([7, false]);
  });

  it("names only the processes that have outlived a signal", async () => {
    const run = lock(
      `(trap '' TERM; sh -c 'echo work=$PPID'; ${UNTIL_GO}) & trap 'sleep 0.3; exit 143' TERM; echo main=$$; wait`,
      "--grace",
      "1h",
    );
    const [work, main] = [await run.pid("work"), await run.pid("main")];
    run.child.kill("SIGTERM");
    await run.printed(new RegExp(`waiting for the processes that it started:.* ${work} .*\\n`));
    expect(run.output).not.to.include(` ${main} (`);
    go(run);
    expect(await run.ended()).to.equal(143);
  });

  it("kills what ignores SIGHUP when the grace is over", async () => {
    const run = lock(`${STUBBORN}; true`, "--grace", "100ms");
    const work = await run.pid("work");
    run.child.kill("SIGHUP");
    expect([await run.ended(), isRunning(work)]).to.deep.equal([129, false]);
    await run.printed(new RegExp(`sending SIGKILL to .*${work}`));
  });

  it("does not kill a command that handles SIGHUP and keeps running @long", async () => {
    const run = lock(`trap "sleep 0.3; echo reloaded" HUP; echo work=$$; ${UNTIL_GO}`, "--grace", "1ms");
    await run.pid("work");
    run.child.kill("SIGHUP");
    await run.printed(/reloaded/);
    go(run);
    expect(await run.ended()).to.equal(0);
  });

  it("kill -9: the guard stops the work, and leaves a daemon alone (C24)", async function () {
    skipUnless(this, works("setsid", "true"), "there is no setsid");
    const run = lock(`setsid ${DAEMON} & ${STUBBORN}; true`, "--grace", "100ms");
    const [daemon, work] = [await run.pid("daemon"), await run.pid("work")];
    run.child.kill("SIGKILL");
    await run.until("the work ends", () => !isRunning(work));
    expect(isRunning(daemon)).to.equal(true);
  });

  it("config watch waits for its command's leftovers only at a stop", async () => {
    await client.put(`${name}/STEP`, "1");
    const script = `if [ $STEP = 1 ]; then ${DAEMON} & else ${STUBBORN}; true; fi`;
    const run = start(
      [...wrapper("config", "watch", `${name}/`, "--grace", "100ms"), "sh", "-c", script],
      {},
    );
    const server = await run.pid("daemon");
    await client.put(`${name}/STEP`, "2");
    const work = await run.pid("work");
    run.child.kill("SIGTERM");
    expect([await run.ended(), isRunning(work), isRunning(server)]).to.deep.equal(["SIGTERM", false, true]);
  });

  it("a lost lock stops what the command of a config watch has left behind", async () => {
    const script = `echo command=$$; ${WORK} &`;
    const watch = [...wrapper("config", "watch", "shop/"), "sh", "-c", script];
    const run = start([...wrapper("lock", name, "--ttl", "5s"), ...watch], {});
    const [command, server] = [await run.pid("command"), await run.pid("work")];
    await run.until("the command ends", () => !isRunning(command));
    await revoke();
    expect([await run.ended(), isRunning(server)]).to.deep.equal([5, false]);
  });

  it("reports a real-time signal through a shell, as the reference advises @long", async function () {
    skipUnless(this, process.platform === "linux", "there are no real-time signals");
    expect(await lock("sh -c 'kill -40 $$'; exit $?").ended()).to.equal(128 + 40);
  });

  describe("under su (C24)", () => {
    const SU = "su nobody -s /bin/sh -c";
    const JOB = `${SU} 'trap "" TERM; echo work=$$; sleep 300 & echo child=$!; wait'`;
    before(function () {
      skipUnless(this, works("sh", "-c", `${SU} true`), "su needs a password");
    });

    it("the work is killed before the lock is released, though su has died of the signal", async () => {
      const run = lock(`${JOB}; true`, "--grace", "3s");
      const child = await run.pid("child");
      run.child.kill("SIGTERM");
      expect([await run.ended(), isRunning(child)]).to.deep.equal([143, false]);
    });

    it("the guard stops the work @long", async () => {
      const run = lock(`${JOB}; true`, "--grace", "100ms");
      const child = await run.pid("child");
      run.child.kill("SIGKILL");
      await run.until("the work ends", () => !isRunning(child));
    });

    it("the guard stops the work after su has died of SIGTERM", async () => {
      const run = lock(`exec ${JOB}`, "--grace", "1h", "--ttl", "5s");
      const child = await run.pid("child");
      run.child.kill("SIGTERM");
      await run.printed(/waiting for the processes/);
      expect(run.output).not.to.include("--command-only");
      run.child.kill("SIGKILL");
      await run.until("the work ends", () => !isRunning(child));
    });

    it("a server that a background su leaves behind is a daemon, though the lock has waited for it @long", async () => {
      const run = lock(`${SU} 'sleep 300 & echo daemon=$!; echo shell=$$; wait' & ${UNTIL_GO}`);
      const [daemon, shell] = [await run.pid("daemon"), await run.pid("shell")];
      go(run);
      await run.printed(new RegExp(`waiting for the processes.* ${daemon}`));
      process.kill(shell, "SIGKILL");
      expect([await run.ended(), isRunning(daemon)]).to.deep.equal([0, true]);
    });
  });

  describe("whatever /proc shows (C24)", () => {
    before(function () {
      const canMount = works("script", "-qec", "unshare --mount --pid --fork --mount-proc true", "/dev/null");
      skipUnless(this, canMount, "this user cannot make namespaces");
    });

    function inNamespace(flags: string, hasTerminal: boolean, script: string, grace = "1h"): LockRun {
      const raftkv = line(["--grace", grace, "--ttl", "5s"]).map((word) => `'${word}'`);
      const files = {
        "job.sh": script,
        "outer.sh": `${raftkv.join(" ")}; echo "ended with $?."; ${UNTIL_GO}`,
      };
      const command = `exec unshare ${flags} sh outer.sh`;
      const run = start(
        hasTerminal ? ["script", "-qec", command, "/dev/null"] : ["sh", "-c", command],
        files,
      );
      closeWithTest({ close: () => go(run) });
      return run;
    }

    // Only this run sees the mounts. A named pipe blocks its reader, as these files do while their process hangs.
    const BESIDE_HUNG = `mkfifo stuck; echo raftkv=$PPID; echo shell=$$
      hang() { for file in environ cmdline maps; do mount --bind stuck /proc/$1/$file; done; }
      setsid sleep 300 & hang $!; echo daemon=$!
      if [ -t 0 ]; then (env -i sh -c 'exec sleep 300' & hang $!; echo stranger=$!); fi
      (${WORK.replace("work", "orphan")} &)
      ${WORK}; true`;

    for (const hasTerminal of [false, true])
      for (const signal of ["SIGTERM", "SIGKILL"] as const)
        it(`${signal} stops the work beside hung processes${hasTerminal ? " on its terminal" : ""} @${hasTerminal === (signal === "SIGTERM") ? "ci" : "long"}`, async () => {
          const run = inNamespace("--mount", hasTerminal, BESIDE_HUNG);
          const strangers = [await run.pid("daemon"), ...(hasTerminal ? [await run.pid("stranger")] : [])];
          const work = [await run.pid("shell"), await run.pid("orphan"), await run.pid("work")];
          process.kill(await run.pid("raftkv"), signal);
          await run.until("the work ends", () => !work.some(isRunning));
          await run.until("raftkv ends", () => {
            writeFileSync(join(run.dir, "stuck"), "", { flag: "r+" });
            return run.output.includes("ended with");
          });
          expect(strangers.filter(isRunning)).to.deep.equal(strangers);
          expect(run.output).not.to.include("hidden");
        });

    for (const signal of ["SIGTERM", "SIGKILL"] as const)
      it(`${signal} stops the work although a stranger's row in the process table blocks`, async () => {
        const script = `mkfifo stuck; echo raftkv=$PPID
          setsid sleep 300 & mount --bind stuck /proc/$!/stat; echo daemon=$!; ${WORK}; true`;
        const run = inNamespace("--mount", false, script);
        const [daemon, work] = [await run.pid("daemon"), await run.pid("work")];
        process.kill(await run.pid("raftkv"), signal);
        await run.until("the work ends", () => !isRunning(work));
        process.kill(daemon, "SIGKILL");
        await run.until("the stranger is gone", () => !existsSync(`/proc/${daemon}`));
        await run.until("the scan goes on", () => {
          writeFileSync(join(run.dir, "stuck"), "", { flag: "r+" });
          return run.output.includes(signal === "SIGTERM" ? "ended with" : "lock has exited");
        });
      });

    it("the work is paused if a stranger's row begins to block during the grace", async () => {
      const script = `mkfifo stuck; echo raftkv=$PPID; setsid sleep 300 & echo daemon=$!; daemon=$!
        trap 'sleep 0.5; mount --bind stuck /proc/$daemon/stat; exec sleep 300' TERM; echo work=$$; sleep 300`;
      const run = inNamespace("--mount", false, script, "2s");
      const [daemon, work] = [await run.pid("daemon"), await run.pid("work")];
      process.kill(await run.pid("raftkv"), "SIGTERM");
      await run.until("the work does not run", () => processRow(work)?.state !== "running");
      process.kill(daemon, "SIGKILL");
      await run.until("the scan goes on", () => {
        writeFileSync(join(run.dir, "stuck"), "", { flag: "r+" });
        return run.output.includes("ended with");
      });
      expect(isRunning(work)).to.equal(false);
    });

    for (const hasTerminal of [false, true])
      it(`the command gets its signal under the host's /proc${hasTerminal ? " on a terminal @ci" : " @long"}`, async () => {
        const script = "trap 'echo got SIGTERM; exit' TERM; echo began; while :; do sleep 0.05; done";
        const run = inNamespace("--pid --fork --kill-child", hasTerminal, script);
        await run.printed(/began/);
        await revoke();
        await run.printed(/got SIGTERM[^]*ended with 5\./);
      });
  });

  it("kill -9 of raftkv's process group: the work ends while the lock is still held", async () => {
    const run = lock(`${WORK}; true`, "--ttl", "1h", "--grace", "1h");
    const work = await run.pid("work");
    process.kill(-(run.child.pid ?? Number.NaN), "SIGKILL");
    await run.until("the work ends", () => !isRunning(work));
    expect(await isHeld()).to.equal(true);
  });

  it("kill -9: work that ignores SIGTERM is killed by the lock's TTL, however long --grace is @long", async () => {
    const run = lock(`${STUBBORN}; true`, "--ttl", "4s", "--margin", "50", "--grace", "1h");
    const work = await run.pid("work");
    run.child.kill("SIGKILL");
    await run.until("the work ends", () => !isRunning(work));
    await run.printed(/raftkv lock has exited/);
  });

  it("kill -STOP: the work does not go on without the lock", async () => {
    const run = lock(`${WORK}; true`, "--ttl", "3s");
    const work = await run.pid("work");
    run.child.kill("SIGSTOP");
    await run.until("the work ends", () => !isRunning(work));
    run.child.kill("SIGCONT");
    expect(await run.ended()).to.equal(5);
  });

  it("a stall in which the guard stopped the work counts as a loss, even if a renewal then saves the lock", async () => {
    const file = join(nodes.dir, `${name}.pid`);
    const renewed = { key: "k", name, token: 1, remainingMs: 1_000, signal: new AbortController().signal };
    const context = { env: process.env, cwd: nodes.dir, err: new PassThrough() };
    // The command ends with 0, so nothing else would tell that its work was cut short.
    const script = `trap "exit 0" TERM; echo $$ >${file}.new; mv ${file}.new ${file}; sleep 300 & wait`;
    const options = { graceMs: PATIENCE_MS, marginMs: 100, isCommandOnly: false };
    const held = runHolding(renewed as Lock, ["sh", "-c", script], standIn(context), options);
    // Blocks this process's event loop until the guard has stopped the script.
    const until = performance.now() + PATIENCE_MS;
    while (performance.now() < until && (!existsSync(file) || isRunning(Number(readFileSync(file, "utf8")))))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    expect((await held).wasStalled).to.equal(true);
  });

  it("the guard leaves standard error blocking, which the command shares with it @long", async function () {
    skipUnless(this, process.platform === "linux", "there is no /proc");
    // Once the guard has printed its message, it does nothing more with stderr.
    const run = lock(STUBBORN, "--ttl", "1h", "--grace", "1h");
    const work = await run.pid("work");
    run.child.kill("SIGKILL");
    await run.printed(/raftkv lock has exited/);
    const [, flags = ""] = /flags:\s*(\d+)/.exec(readFileSync(`/proc/${work}/fdinfo/2`, "utf8")) ?? [];
    expect(Number.parseInt(flags, 8) & (constants.O_NONBLOCK | constants.O_RDWR)).to.equal(constants.O_RDWR);
  });

  it("the guard finds the command by its environment, in case raftkv could not send the pid", async function () {
    skipUnless(this, process.platform === "linux", "there is no /proc");
    const guard = new Guard(false, () => undefined);
    closeWithTest(guard);
    const mark = `RAFTKV_LOCK_RUN=${randomUUID()}`;
    const [other, run] = [
      start(["sh", "-c", WORK], {}),
      start(["env", mark, "sh", "-c", `${WORK}; true`], {}),
    ];
    const [bystander, work] = [await other.pid("work"), await run.pid("work")];
    const order = { held: [], untilMs: 0, killAtMs: 0, graceMs: PATIENCE_MS, sentSigterm: false };
    guard.send({ ...order, work: { mark, sharedSession: null } });
    await run.until("the work ends", () => !isRunning(work));
    expect(isRunning(bystander)).to.equal(true);
  });

  it("kill -9 in the instant of the command's start: the guard stops the work (C24)", async function () {
    skipUnless(this, process.platform === "linux", "there is no /proc");
    const hook = join(nodes.dir, "dies-at-spawn.cjs");
    writeFileSync(
      hook,
      `const processes = require("node:child_process"), { spawn } = processes;
      processes.spawn = (file, args, options) => {
        const child = spawn(file, args, options);
        if (![file, ...args].includes("sleep")) return child;
        console.log("work=" + child.pid);
        process.kill(process.pid, "SIGKILL");
      };
      require("node:module").syncBuiltinESMExports();`,
    );
    const run = start(
      ["env", `NODE_OPTIONS=--require=${hook}`, ...wrapper("lock", name), "sleep", "300"],
      {},
    );
    const work = await run.pid("work");
    await run.until("the work ends", () => !isRunning(work));
    expect(await run.ended()).to.equal("SIGKILL");
  });

  it("tableFromPs, the fallback without /proc, reports a process's parent and group", function () {
    skipUnless(this, works("ps", "-A"), "there is no ps");
    const { child } = start(["sleep", "300"], {});
    const row = tableFromPs().find(({ pid }) => pid === child.pid);
    expect(row).to.include({ parent: process.pid, group: child.pid, state: "running" });
    expect(row?.started).to.match(/\d\d:\d\d:\d\d/);
  });

  describe("at a terminal", () => {
    before(function () {
      skipUnless(this, works("script", "-qec", "true", "/dev/null"), "there is no script(1) of util-linux");
    });

    /** Runs raftkv at a terminal. Its process group also has the shell and a bystander, as in a pipeline. */
    function atTerminal(script: string, files: Readonly<Record<string, string>> = {}): LockRun {
      const raftkv = line(["--grace", "1h"]).map((word) => `'${word}'`);
      const outer = `trap : INT; sleep 300 & echo bystander=$!; ${raftkv.join(" ")}; echo "ended with $?."; ${UNTIL_GO}`;
      const all = { ...files, "outer.sh": outer, "job.sh": `echo raftkv=$PPID\n${script}\n` };
      return start(["script", "-qec", "exec sh outer.sh", "/dev/null"], all);
    }

    it("the command can read from /dev/tty, and raftkv waits for its background processes", async () => {
      const run = atTerminal(`echo asking; read word </dev/tty; echo "got $word"; ${WORK} &`);
      await run.pid("bystander");
      await run.printed(/asking/);
      run.child.stdin?.write("secret\n");
      const work = await run.pid("work");
      await run.printed(/got secret[^]*waiting for the processes/);
      expect(await isHeld()).to.equal(true);
      process.kill(work, "SIGKILL");
      await run.printed(/ended with 0\./);
    });

    it("kill reaches children and orphans, and nobody else in the group", async () => {
      const run = atTerminal(`(${WORK.replace("work", "orphan")} &); env -i PATH="$PATH" ${WORK}; true`);
      const pids = [await run.pid("orphan"), await run.pid("work"), await run.pid("bystander")];
      process.kill(await run.pid("raftkv"), "SIGTERM");
      await run.printed(/ended with 143\./);
      expect(pids.map(isRunning)).to.deep.equal([false, false, true]);
    });

    it("kill -9 ends the work, and nobody else in the group @long", async () => {
      const run = atTerminal(`${WORK}; true`);
      const [work, bystander] = [await run.pid("work"), await run.pid("bystander")];
      process.kill(await run.pid("raftkv"), "SIGKILL");
      await run.until("the work ends", () => !isRunning(work));
      expect(isRunning(bystander)).to.equal(true);
    });

    it("Ctrl-C also reaches work in another process group, such as `timeout` makes", async () => {
      const run = atTerminal(`timeout 300 ${WORK}; true`);
      const work = await run.pid("work");
      run.child.stdin?.write("\u0003");
      await run.printed(/ended with 130\./);
      expect(isRunning(work)).to.equal(false);
    });

    it("Ctrl-C reaches the command once, and so does kill -INT", async () => {
      const counter = `let heard = 0;
        process.on("SIGINT", () => console.log("heard " + ++heard));
        process.on("SIGTERM", () => setImmediate(() => process.exit(heard)));
        setInterval(() => {}, 1000);
        console.log("work=" + process.pid);`;
      const run = atTerminal(`exec '${process.execPath}' counter.cjs`, { "counter.cjs": counter });
      const [raftkv] = [await run.pid("raftkv"), await run.pid("work"), await run.pid("bystander")];
      process.kill(raftkv, "SIGINT");
      await run.printed(/heard 1/);
      run.child.stdin?.write("\u0003");
      await run.printed(/heard 2/);
      // Signals are forwarded in order, so a duplicate SIGINT would arrive before this SIGTERM.
      process.kill(raftkv, "SIGTERM");
      await run.printed(/ended with \d+\./);
      expect(run.output).to.include("ended with 2.");
    });
  });
});
