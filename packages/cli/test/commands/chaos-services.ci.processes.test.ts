import { execFile } from "node:child_process";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect } from "@raftkv/client";
import { temporaryDirectory, until } from "@raftkv/kit";
import { expect } from "chai";
import { chaos, fileOf, onlyOnLinux, service } from "../support/chaos.js";
import { RAFTKV, startCommand } from "../support/process.js";

const WATCH = [process.execPath, ...RAFTKV, "kv", "watch", "k"];

/** Returns the arguments for a runner that starts a client in a session of its own. */
function detachedClient(): string[] {
  const runner = join(temporaryDirectory(), "runner.cjs");
  const source = `require("node:child_process").spawn(process.argv[2], process.argv.slice(3), { detached: true });`;
  writeFileSync(runner, source);
  return ["--", process.execPath, runner, ...WATCH];
}

const processesWith = (mark: string): string[] =>
  readdirSync("/proc").filter((pid) => fileOf(pid, "environ").includes(mark));

describe("raftkv chaos", () => {
  onlyOnLinux();

  it("crashes a service between two writes, and keeps a page and a cluster that starts", async () => {
    const run = chaos(["--faults=crash", ...service(), "careless"]);
    await run.ends(
      1,
      /started again[^]*^FAIL: the program failed: the check exited with 1; .* after crash$/m,
    );
    const page = readFileSync(/^page: +(.*)/m.exec(run.output())?.[1] ?? "", "utf8");
    expect(page).to.match(/put accounts\/a[^]*was killed by the fault crash[^]*account a has sent/);
    const words = /^start: .* (cluster start --dir .*)/m.exec(run.output())?.[1]?.split(" ") ?? [];
    const kept = startCommand(words, temporaryDirectory(), {});
    try {
      await until("the kept cluster is up", () => kept.output().includes("The cluster is up"));
      const client = await connect({ endpoints: /RAFTKV_ENDPOINTS=(.*)/.exec(kept.output())?.[1] ?? "" });
      const { entries } = await client.history("accounts/a");
      await client.close();
      expect(entries).not.to.have.length(0);
    } finally {
      kept.child.kill("SIGINT");
      await kept.ended();
    }
  });

  it("fails a service that never stays up, without running the check @long", () =>
    chaos(["--check=true", "--", "true"]).ends(1, /^FAIL: the program failed: it never stayed up/m));

  it("fails a service that boots slowly, connects and exits @long", () => {
    const script = ["sh", "-c", 'sleep 5; "$@"; exit 1', "sh", process.execPath, ...RAFTKV, "kv", "get", "k"];
    return chaos(["--check=true", "--faults=pause", "--", ...script]).ends(1, /it never stayed up/);
  });

  it("leaves a file as the program's output, keeps the order in a pipe, and lets a daemon go on writing @long", async () => {
    const cwd = temporaryDirectory();
    const program = `echo one >&2; echo two; [ -f /dev/stdout ] && echo file
      setsid sh -c 'while kill -0 $0; do sleep 0.1; done 2>/dev/null; seq 99999' $PPID &`;
    const script = `"$@" >file 2>&1; "$@" 2>&1 | cat >pipe`;
    const words = ["-c", script, "sh", process.execPath, ...RAFTKV, "chaos", "--", "sh", "-c", program];
    await promisify(execFile)("sh", words, { cwd });
    expect(readFileSync(join(cwd, "file"), "utf8")).to.include("one\ntwo\nfile\n");
    expect(readFileSync(join(cwd, "pipe"), "utf8"))
      .to.include("one\ntwo\n")
      .and.include("\n99999\n");
  });

  it("names every fault of the failed run, and keeps logs that do not blame TLS @long", async () => {
    const run = chaos(["--check=false", "--faults=kill-leader,kill-all,pause", "--", ...WATCH]);
    await run.ends(1, /^FAIL: .* after (?=.*kill-leader)(?=.*kill-all)(?=.*pause)/m);
    const logs = /^logs: +(.*)/m.exec(run.output())?.[1] ?? "";
    for (const name of ["n1", "n2", "n3"])
      expect(readFileSync(join(logs, `${name}.log`), "utf8")).not.to.include("TLS only");
  });

  it("does not count a freeze through which a client has gone on talking @long", async () => {
    const file = join(temporaryDirectory(), "endpoints");
    const run = chaos(["--faults=freeze", "--", "sh", "-c", `echo $RAFTKV_ENDPOINTS > ${file}; sleep 20`]);
    await until(
      "the program runs",
      () => readdirSync(join(file, "..")).length > 0 && readFileSync(file).length > 0,
    );
    const client = await connect({ endpoints: readFileSync(file, "utf8").trim() });
    const talking = setInterval(() => void client.put("k", "v").catch(() => undefined), 200);
    await until("the fault is over", () => run.output().includes("freeze ended")).finally(() =>
      clearInterval(talking),
    );
    await client.close();
    await run.ends(3, /freeze ended, but no effect/);
  });

  const moments = [
    ["the freeze of a detached child", () => ["--faults=freeze", ...detachedClient()], "paused the program"],
    ["crash", () => ["--faults=crash", ...service()], "started again"],
    ["the check", () => ["--faults=kill-all", "--check=sleep 1000", "--", ...WATCH], "the check began"],
    ["a load", () => ["--faults=pause", "--load=sleep 1000", "--check=true", "--", ...WATCH], "paused the"],
    ["--check-each", () => ["--check-each=sleep 1000", "--", ...WATCH], "the check began"],
  ] as const;
  for (const [moment, args, sign] of moments)
    for (const signal of ["SIGINT", "SIGKILL"] as const)
      it(`leaves no process after ${signal} during ${moment} @long`, async () => {
        const MARK = temporaryDirectory();
        const run = chaos(args(), { MARK });
        await until(sign, () => run.output().includes(sign));
        const paused = (): string[] => processesWith(MARK).filter((pid) => /\) T /.test(fileOf(pid, "stat")));
        if (moment.includes("freeze"))
          await until("runner and child are paused", () => paused().length === 2);
        run.child.kill(signal);
        await until("all processes have ended", () => processesWith(MARK).length === 0);
      });
});
