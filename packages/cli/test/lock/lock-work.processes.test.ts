// `raftkv lock` runs a command while it holds a lock. The "work" is that command and the processes that it starts. The
// "guard" is a helper process that stops the work if raftkv itself is killed or stalls.
import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { constants, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import type { Client, Lock } from "@raftkv/client";
import { expect } from "chai";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { PATIENCE_MS, standIn } from "@raftkv/kit";
import { PATIENTLY } from "../support/captured.js";
import { tableFromPs } from "../../dist/child/process-table.js";
import { runHolding } from "../../dist/lock/run-holding.js";
import { Work, findByMark, identify } from "../../dist/child/work.js";
import { LockRun, isRunning } from "../support/lock-runs.js";
import { RAFTKV } from "../support/process.js";

/** A long-running child, like pg_dump or rsync, that prints its pid. */
const WORK = "sh -c 'echo work=$$; exec sleep 300'";
/** Like WORK, but it ignores SIGTERM, SIGINT and SIGHUP. */
const STUBBORN = `sh -c 'trap "" TERM INT HUP; echo work=$$; exec sleep 300'`;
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
  const line = (options: readonly string[]): string[] => [
    process.execPath,
    ...RAFTKV,
    "lock",
    name,
    PATIENTLY,
    ...options,
    "--",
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
    ["SIGINT", 130],
    ["SIGHUP", 129],
    ["SIGQUIT", 131],
  ] as const) {
    it(`${signal} reaches all of the work, and the lock is then released${signal === "SIGTERM" ? "" : " @ci"}`, async () => {
      // Bash ignores SIGQUIT unless the script traps it.
      const run = lock(`trap 'exit 131' QUIT; ${WORK}; echo went on`, "--grace", "1h");
      const work = await run.pid("work");
      run.child.kill(signal);
      expect(await run.ended()).to.equal(code);
      expect([isRunning(work), await isHeld()]).to.deep.equal([false, false]);
      expect(run.output).not.to.include("went on");
    });
  }

  it("holds the lock while a child cleans up after the script has ended @ci", async () => {
    const run = lock(
      `sh -c 'trap "echo tidying; ${UNTIL_GO}; exit" TERM; echo work=$$; while :; do sleep 0.05; done'; true`,
      "--grace",
      "1h",
    );
    await run.pid("work");
    run.child.kill("SIGTERM");
    await run.printed(/tidying[^]*waiting for the processes/);
    expect(await isHeld()).to.equal(true);
    go(run);
    expect([await run.ended(), await isHeld()]).to.deep.equal([143, false]);
  });

  it("waits for what the script left in the background, and ends with the script's code", async () => {
    const run = lock(`(${UNTIL_GO}; echo finished) & echo work=$!; exit 7`, "--grace", "1ms");
    const work = await run.pid("work");
    await run.printed(new RegExp(`sh has ended; waiting for the processes that it started:.* ${work}`));
    expect(await isHeld()).to.equal(true);
    go(run);
    await run.printed(/finished/);
    expect([await run.ended(), await isHeld()]).to.deep.equal([7, false]);
  });

  for (const [signal, script, code] of [
    ["SIGTERM", `trap "" TERM; ${STUBBORN}; true`, 137],
    ["SIGHUP", `${STUBBORN}; true`, 129],
  ] as const) {
    it(`kills what ignores ${signal} when the grace is over @ci`, async () => {
      const run = lock(script, "--grace", "100ms");
      const work = await run.pid("work");
      run.child.kill(signal);
      expect([await run.ended(), isRunning(work)]).to.deep.equal([code, false]);
    });
  }

  it("does not kill a command that handles SIGHUP and keeps running @ci", async () => {
    const run = lock(`trap "sleep 0.3; echo reloaded" HUP; echo work=$$; ${UNTIL_GO}`, "--grace", "1ms");
    await run.pid("work");
    run.child.kill("SIGHUP");
    await run.printed(/reloaded/);
    go(run);
    expect(await run.ended()).to.equal(0);
  });

  it("ends all of the work when the lock is lost @ci", async () => {
    const run = lock(`${STUBBORN}; true`, "--ttl", "5s", "--grace", "100ms");
    const work = await run.pid("work");
    await revoke();
    expect([await run.ended(), isRunning(work)]).to.deep.equal([5, false]);
    await run.printed(/LOCK_LOST/);
  });

  it("reaches a group that the script made, as timeout does, and leaves a daemon alone @ci", async function () {
    skipUnless(this, works("timeout", "30", "setsid", "true"), "there is no timeout or no setsid");
    const run = lock(
      `(setsid ${WORK.replace("work", "daemon")} &); timeout 300 ${WORK}; true`,
      "--grace",
      "1h",
    );
    const [daemon, work] = [await run.pid("daemon"), await run.pid("work")];
    run.child.kill("SIGTERM");
    expect([await run.ended(), isRunning(work), isRunning(daemon)]).to.deep.equal([143, false, true]);
  });

  describe("a child in another session", () => {
    before(function () {
      skipUnless(this, works("setsid", "true"), "there is no setsid");
    });

    it("is killed before the lock is released, though its parent has died of the signal", async () => {
      const run = lock(`setsid ${STUBBORN}; true`, "--grace", "100ms");
      const work = await run.pid("work");
      run.child.kill("SIGTERM");
      expect([await run.ended(), isRunning(work)]).to.deep.equal([143, false]);
      await run.printed(new RegExp(`sending SIGKILL to .*${work}`));
    });

    it("is stopped by the guard @ci", async () => {
      const run = lock(`setsid ${STUBBORN}; true`, "--grace", "100ms");
      const work = await run.pid("work");
      run.child.kill("SIGKILL");
      await run.until("the work ends", () => !isRunning(work));
    });

    it("is stopped by the guard after its parent has died of SIGTERM @ci", async () => {
      const run = lock(`setsid ${STUBBORN}; true`, "--grace", "1h", "--ttl", "5s");
      const work = await run.pid("work");
      run.child.kill("SIGTERM");
      await run.printed(/waiting for the processes/);
      expect(run.output).not.to.include("--command-only");
      run.child.kill("SIGKILL");
      await run.until("the work ends", () => !isRunning(work));
    });

    for (const code of [1, 124, 141])
      it(`becomes a daemon when the script ends by itself with ${code} @ci`, async () => {
        const run = lock(`setsid ${WORK} & sleep 1; exit ${code}`);
        const daemon = await run.pid("work");
        expect([await run.ended(), isRunning(daemon), await isHeld()]).to.deep.equal([code, true, false]);
      });

    it("becomes a daemon together with a detached su @ci", async function () {
      skipUnless(this, works("su", "nobody", "-s", "/bin/sh", "-c", "true"), "su needs a password");
      const run = lock(`setsid su nobody -s /bin/sh -c 'echo work=$$; exec sleep 600' & sleep 1`);
      const daemon = await run.pid("work");
      expect([await run.ended(), isRunning(daemon)]).to.deep.equal([0, true]);
    });

    for (const [what, script, isOver] of [
      ["stays in the work when the script kills su", `${WORK}; true`, false],
      ["becomes a daemon if su has run it in the background", `nohup ${WORK} | cat & wait`, true],
    ] as const)
      it(`${what} @ci`, async function () {
        skipUnless(this, works("su", "nobody", "-s", "/bin/sh", "-c", "true"), "su needs a password");
        const run = start(["sh", "-c", 'echo su=$$; exec su nobody -s /bin/sh -c "$0"', script], {});
        const [su, job] = [await run.pid("su"), await run.pid("work")];
        const work = new Work(identify({ mark: "NO=mark", sharedSession: null }, su), () => undefined);
        expect(work.list().map(({ pid }) => pid)).to.include(job);
        process.kill(su, "SIGTERM");
        await run.until("su ends", () => !isRunning(su));
        expect([work.isOver(), isRunning(job)]).to.deep.equal([isOver, true]);
        // The id of the first session is free for a stranger now.
        const targets: number[] = [];
        work.send = (target) => void targets.push(target);
        work.signal("SIGTERM");
        expect(targets).to.deep.equal(isOver ? [] : [job]);
      });
  });

  it("kill -9 of raftkv's process group: the work ends while the lock is still held", async () => {
    const run = lock(`${WORK}; true`, "--ttl", "1h", "--grace", "1h");
    const work = await run.pid("work");
    process.kill(-(run.child.pid ?? Number.NaN), "SIGKILL");
    await run.until("the work ends", () => !isRunning(work));
    expect(await isHeld()).to.equal(true);
  });

  it("kill -9: work that ignores SIGTERM is killed by the lock's TTL, however long --grace is @ci", async () => {
    const run = lock(`${STUBBORN}; true`, "--ttl", "4s", "--margin", "50", "--grace", "1h");
    const work = await run.pid("work");
    run.child.kill("SIGKILL");
    await run.until("the work ends", () => !isRunning(work));
    await run.printed(/raftkv lock has exited/);
  });

  it("kill -STOP: the work does not go on without the lock @ci", async () => {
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
    const options = { graceMs: PATIENCE_MS, marginPercent: 10, isCommandOnly: false };
    const held = runHolding(renewed as Lock, ["sh", "-c", script], standIn(context), options);
    // Blocks this process's event loop until the guard has stopped the script.
    const until = performance.now() + PATIENCE_MS;
    while (performance.now() < until && (!existsSync(file) || isRunning(Number(readFileSync(file, "utf8")))))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    expect((await held).wasStalled).to.equal(true);
  });

  it("the guard leaves standard error blocking, which the command shares with it @ci", async function () {
    skipUnless(this, process.platform === "linux", "there is no /proc");
    // Once the guard has printed its message, it does nothing more with stderr.
    const run = lock(STUBBORN, "--ttl", "1h", "--grace", "1h");
    const work = await run.pid("work");
    run.child.kill("SIGKILL");
    await run.printed(/raftkv lock has exited/);
    const [, flags = ""] = /flags:\s*(\d+)/.exec(readFileSync(`/proc/${work}/fdinfo/2`, "utf8")) ?? [];
    expect(Number.parseInt(flags, 8) & (constants.O_NONBLOCK | constants.O_RDWR)).to.equal(constants.O_RDWR);
  });

  it("findByMark finds the command by its environment, in case raftkv died before sending the pid", async function () {
    skipUnless(this, process.platform === "linux", "there is no /proc");
    const mark = `RAFTKV_LOCK_RUN=${randomUUID()}`;
    const run = start(["env", mark, "sh", "-c", `${WORK}; true`], {});
    await run.pid("work");
    expect(findByMark({ mark, sharedSession: null })?.pid).to.equal(run.child.pid);
    expect(findByMark({ mark: `${mark}0`, sharedSession: null })).to.equal(null);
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

    it("kill reaches children and orphans, and nobody else in the group @ci", async () => {
      const run = atTerminal(`(${WORK.replace("work", "orphan")} &); env -i PATH="$PATH" ${WORK}; true`);
      const pids = [await run.pid("orphan"), await run.pid("work"), await run.pid("bystander")];
      process.kill(await run.pid("raftkv"), "SIGTERM");
      await run.printed(/ended with 143\./);
      expect(pids.map(isRunning)).to.deep.equal([false, false, true]);
    });

    it("kill -9 ends the work, and nobody else in the group @ci", async () => {
      const run = atTerminal(`${WORK}; true`);
      const [work, bystander] = [await run.pid("work"), await run.pid("bystander")];
      process.kill(await run.pid("raftkv"), "SIGKILL");
      await run.until("the work ends", () => !isRunning(work));
      expect(isRunning(bystander)).to.equal(true);
    });

    it("Ctrl-C reaches the command once, and so does kill -INT @ci", async () => {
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
