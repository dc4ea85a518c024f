// These tests drive `Job` and `Service` directly, on real processes, and so need neither a cluster nor a timer.
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { closeWithTest, directoryForEachTest, skipWithout } from "@raftkv/kit";
import { expect } from "chai";
import { Job, Service, processRow, programOf } from "@raftkv/launcher";
import { LockRun, isRunning } from "../support/lock-runs.js";

describe("the job of a command (C24)", () => {
  const below = directoryForEachTest();
  // A tag may hold characters that mean something to `grep`.
  const mark = `RAFTKV_LOCK_RUN=${randomUUID()},[a]`;
  before(function () {
    if (process.platform === "linux") return skipWithout(this, "grep", "seq", "setsid", "sleep");
    console.log("      skipped: there is no /proc");
    this.skip();
  });

  function start(script: string, shell = "sh"): LockRun {
    const run = new LockRun([shell, "-c", script], { below: below(), endpoint: "" }, {});
    closeWithTest(run);
    return run;
  }
  function jobOf(pid: number, sharedSession: number | null = null): Job {
    const job = new Job({ mark, sharedSession, pid, started: processRow(pid)?.started ?? null }, (line) =>
      expect.fail(line),
    );
    closeWithTest({ close: () => job.signal("SIGKILL") });
    return job;
  }
  async function guardOf(session: number, kind = "s"): Promise<void> {
    const run = start(`printf guard:${session}${kind} >/proc/$$/comm; echo named; read line`);
    await run.printed(/named/);
  }

  function stopping(pid: number): Job {
    const job = jobOf(pid);
    job.hold();
    return job;
  }

  it("kills what a `su` runs that no scan has seen, though `su` dies at once", async () => {
    // The script is known by its name. Its child would be a daemon as soon as it had lost its parent.
    const script =
      "printf su >/proc/$$/comm; setsid sh -c 'echo child=$$; exec sleep 300' & echo main=$$; wait";
    const run = start(script);
    const [child, main] = [await run.pid("child"), await run.pid("main")];
    const job = jobOf(main);
    // The wait takes the place of a slow scan, or of a second processor.
    const kill = process.kill.bind(process);
    process.kill = (target, signal) => {
      kill(target, signal);
      if (signal === "SIGKILL") while (isRunning(Math.abs(target)));
      return true;
    };
    try {
      job.signal("SIGKILL");
    } finally {
      process.kill = kill;
    }
    expect(isRunning(child)).to.equal(false);
  });

  it("finds any number of orphans in a shared session with one search", async () => {
    const command =
      "for i in $(seq 100); do (sleep 300 & echo orphan=$!); done; echo main=$$; exec sleep 300";
    const run = start(
      `echo shell=$$; ${mark} sh -c '${command}' & (sleep 300 & echo stranger=$!); read line`,
    );
    const [job, stranger] = [jobOf(await run.pid("main"), await run.pid("shell")), await run.pid("stranger")];
    const orphans = [...run.output.matchAll(/orphan=(\d+)/g)].map(([, pid]) => Number(pid));
    let spawns = 0;
    const count = (): void => void (spawns += 1);
    subscribe("child_process", count);
    job.signal("SIGTERM");
    unsubscribe("child_process", count);
    await run.until("the orphans end", () => !orphans.some(isRunning));
    expect([orphans.length, spawns, isRunning(stranger)]).to.deep.equal([100, 1, true]);
  });

  it("knows an inner guard by a session of the job, and by no other of its pids", async () => {
    const run = start("sleep 300 & echo child=$!; echo main=$$; wait");
    const [child, main] = [await run.pid("child"), await run.pid("main")];
    await guardOf(child);
    expect(stopping(main).grantsSecondGrace()).to.equal(false);
    await guardOf(main);
    expect(stopping(main).grantsSecondGrace()).to.equal(true);
  });

  it("grants a second grace period only to an inner service, only once, and not after a lost lock", async () => {
    const main = await start("echo main=$$; exec sleep 300").pid("main");
    await guardOf(main, "");
    expect(stopping(main).grantsSecondGrace()).to.equal(false);
    await guardOf(main);
    const [job, lost] = [stopping(main), stopping(main)];
    lost.hurry();
    expect([job, job, lost].map((one) => one.grantsSecondGrace())).to.deep.equal([true, false, false]);
  });

  for (const shell of ["sh", "bash"])
    for (const [ending, isLost, expected] of [
      ["; true", false, "half"],
      ["</dev/null; true", false, "all"],
      ["& wait; wait", false, "all"],
      ["& wait; wait", true, "half"],
    ] as const)
      it(`\`x ${ending}\` in a trapping ${shell} gets SIGTERM after ${expected} of the grace${isLost ? " if a lock is lost" : ""}`, async function () {
        skipWithout(this, shell);
        const run = start(`trap : TERM; echo main=$$; sh -c 'echo x=$$; exec sleep 300' ${ending}`, shell);
        const [main, x] = [await run.pid("main"), await run.pid("x")];
        const waits = (): boolean =>
          programOf(x) === "sleep" && /\) S /.test(readFileSync(`/proc/${main}/stat`, "utf8"));
        await run.until("the shell waits", waits);
        const job = jobOf(main);
        // Half of this grace period is over at once.
        const service = new Service(job, 0);
        service.signal("SIGTERM");
        if (isLost) job.hurry();
        await run.until("the shell waits again", waits);
        const sent = [service.continueStop(), service.continueStop(true)];
        expect(sent).to.deep.equal([expected === "half", expected === "all"]);
        await run.until("x ends", () => !isRunning(x));
      });

  for (const [what, main, isSent] of [
    ["a shell, whose trap may pass it on", "trap : TERM; echo main=$$; while :; do sleep 0.05; done", false],
    ["another program", "trap '' TERM; echo main=$$; exec sleep 300", true],
  ] as const)
    it(`${isSent ? "sends" : "sends no"} SIGTERM to an orphan after a lost lock, beside ${what}`, async () => {
      // Traps run in the order of the signals' numbers, so the answer to SIGWINCH follows that to an earlier SIGTERM.
      const traps = 'trap "echo signalled" TERM; trap "echo answered" WINCH';
      const run = start(`(sh -c '${traps}; echo orphan=$$; while :; do sleep 0.05; done' &); ${main}`);
      const [pid, orphan] = [await run.pid("main"), await run.pid("orphan")];
      await run.until("the main process runs", () => programOf(pid) === (isSent ? "sleep" : "sh"));
      const job = jobOf(pid);
      const service = new Service(job, 3_600_000);
      service.signal("SIGTERM");
      job.hurry();
      service.continueStop();
      process.kill(orphan, "SIGWINCH");
      await run.printed(/answered/);
      expect(run.output.includes("signalled"), run.output).to.equal(isSent);
    });
});
