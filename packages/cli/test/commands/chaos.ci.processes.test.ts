import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { temporaryDirectory, until } from "@raftkv/kit";
import { expect } from "chai";
import { chaos, example, fileOf, onlyOnLinux } from "../support/chaos.js";
import { hasTerminals } from "../support/log-readers.js";
import { RAFTKV } from "../support/process.js";

const compiled = (path: string): string => new URL(`../../../${path}`, import.meta.url).href;

/** Makes every node act like one that has restarted and has not yet replayed the cluster's first entries. */
const RECORDS_NO_CLIENT = `import { PastReads } from "${compiled("fsm/dist/history/past-reads.js")}";
  PastReads.prototype.clientOf = () => 0;`;
const DROPS_WRITE = `import { MutationBatch } from "${compiled("store/dist/mutation-batch.js")}";
  const { putPlaced } = MutationBatch.prototype;
  let calls = 0;
  MutationBatch.prototype.putPlaced = function (...given) {
    return (calls += 1) === 20 ? 1 : putPlaced.apply(this, given);
  };`;

/** Returns the command's environment. The nodes do not inherit NODE_OPTIONS, so a hook sets it as they are spawned. */
function withNodesThatFirstRun(code: string): Record<string, string> {
  const folder = temporaryDirectory();
  writeFileSync(join(folder, "first.mjs"), code);
  const patched = { NODE_OPTIONS: `--import=${join(folder, "first.mjs")}`, RAFTKV_TEST_UNBUNDLED: "1" };
  writeFileSync(
    join(folder, "hook.cjs"),
    `const processes = require("node:child_process"), { spawn } = processes;
    processes.spawn = (file, args, options) =>
      spawn(file, args, { ...options, env: { ...options.env, ...${JSON.stringify(patched)} } });
    require("node:module").syncBuiltinESMExports();`,
  );
  return { NODE_OPTIONS: `--require ${join(folder, "hook.cjs")}` };
}

/** Returns the arguments for a script in which `"$@"` is the command. */
const script = (text: string): string[] => ["--", "sh", "-c", text, "sh", process.execPath, ...RAFTKV];

describe("raftkv chaos", () => {
  onlyOnLinux();

  it("passes, leaves nothing behind, and ignores the variables of another cluster", async () => {
    let calls = 0;
    const other = createServer((socket) => void ((calls += 1), socket.destroy()));
    await once(other.listen(0, "127.0.0.1").unref(), "listening");
    const address = `127.0.0.1:${(other.address() as AddressInfo).port}`;
    const env = { RAFTKV_ENDPOINTS: address, RAFTKV_CLIENT_DIR: "/nowhere", RAFTKV_CONFIG: "/nowhere" };
    const run = chaos(["--faults=kill-all", "--time=1ms"], env);
    await run.ends(
      0,
      /killed all nodes; writes resumed after \d+ ms\n[^]*^again: .* --faults kill-all .*\nPASS: /m,
    );
    other.close();
    expect([calls, run.files()]).to.deep.equal([0, []]);
  });

  for (const signal of ["SIGINT", "SIGHUP", "SIGKILL"] as const)
    it(`leaves no node after ${signal}, although one is paused @long`, async () => {
      const run = chaos(["--faults=pause"]);
      await until("a node is paused", () =>
        run.nodes().some((pid) => /\) T /.test(readFileSync(`/proc/${pid}/stat`, "utf8"))),
      );
      run.child.kill(signal);
      await run.ended();
      if (signal === "SIGKILL") await until("the nodes end", () => run.nodes().length === 0);
      else expect([run.nodes(), run.files()]).to.deep.equal([[], []]);
    });

  it("blames the cluster and keeps the logs if the nodes drop an acknowledged write @long", async () => {
    for (const code of [DROPS_WRITE, DROPS_WRITE + RECORDS_NO_CLIENT]) {
      const run = chaos([], withNodesThatFirstRun(code));
      await run.ends(1, /^FAIL: the cluster failed: a write was lost/m);
      expect(run.files().join()).to.include("n1.log");
    }
  });

  it("gives no verdict if the program puts a key of the load, and the history names no client @long", () =>
    chaos(
      script('while :; do "$@" kv put raftkv-chaos/0 x; sleep 1; done'),
      withNodesThatFirstRun(RECORDS_NO_CLIENT),
    ).ends(3, /^INCOMPLETE: the program wrote keys/m));

  it("fails a program that retries without a condition, and passes its mended form", async () => {
    const args = ["--faults=lose-replies", ...example("retry")];
    await Promise.all([
      chaos([...args, "careless"]).ends(1, /^FAIL: the program failed: .* after lose-replies$/m),
      chaos(args).ends(0, /^PASS: the program exited with 0/m),
    ]);
  });

  it("gives no verdict on a program that never connects, although etcdctl would have found the cluster", () =>
    chaos(["--repeat", ...script('test "$ETCDCTL_ENDPOINTS" = "$RAFTKV_ENDPOINTS"')]).ends(
      3,
      /^INCOMPLETE: the program never connected/m,
    ));

  it("gives no verdict on a program that ends before it has met every fault, which by default are all", () =>
    chaos(script('"$@" kv put k v')).ends(
      3,
      /^again: (?!.*--faults).*\nINCOMPLETE: .* kill-leader, .* lose-replies, freeze, lag: add --repeat, .* --faults$/m,
    ));

  it("gives no verdict on a program that has met only one of two faults @long", async () => {
    const cwd = temporaryDirectory();
    const program = script('"$@" kv watch k & until [ -e over ]; do sleep 0.05; done');
    const run = chaos(["--faults=kill-leader,pause", ...program], {}, cwd);
    await until("a fault has struck", () => /(killed|paused) the leader/.test(run.output()));
    writeFileSync(join(cwd, "over"), "");
    await run.ends(3, /^INCOMPLETE: the program ended before it met (kill-leader|pause): /m);
  });

  it("keeps its variable from an etcdctl that has --endpoints, and replaces the caller's", async () => {
    const bin = temporaryDirectory();
    writeFileSync(join(bin, "etcdctl"), '#!/bin/sh\necho "$1 ${ETCDCTL_ENDPOINTS:-unset}"\n', {
      mode: 0o755,
    });
    const run = chaos(script(`etcdctl get; etcdctl put --endpoints x; ${bin}/etcdctl del`), {
      ETCDCTL_ENDPOINTS: "real.invalid:2379",
      PATH: `${bin}:${process.env["PATH"]}`,
    });
    await run.ends(3, /^get 127[^]*^put unset$[^]*^del 127/m);
  });

  it("works with a team's wrapper that passes --endpoints", async () => {
    const bin = temporaryDirectory();
    writeFileSync(join(bin, "real"), '#!/bin/sh\necho "got $* ${ETCDCTL_ENDPOINTS:-unset}"\n', {
      mode: 0o755,
    });
    writeFileSync(join(bin, "etcdctl"), `#!/bin/sh\nexec ${bin}/real --endpoints own "$@"\n`, {
      mode: 0o755,
    });
    const run = chaos(script("etcdctl get > /dev/stderr"), { PATH: `${bin}:${process.env["PATH"]}` });
    await run.ends(3, /^got --endpoints own --endpoints=127\S+ get unset$/m);
  });

  it("does not take its own load's connections for the program's @long", () =>
    chaos(["--faults=kill-leader", "--", "sleep", "15"]).ends(
      3,
      /^INCOMPLETE: the program never connected/m,
    ));

  it("gives no verdict if the program cannot run, or changes the load's keys @long", async () => {
    await chaos(["--", "no-such-program"]).ends(3, /^INCOMPLETE: no-such-program cannot be run/m);
    for (const [words, deed] of [
      ["del raftkv --prefix", "deleted"],
      ["put raftkv-chaos/0 x", "wrote"],
    ])
      await chaos(script(`while :; do "$@" kv ${words}; sleep 1; done`)).ends(
        3,
        new RegExp(`^INCOMPLETE: the program ${deed} keys`, "m"),
      );
  });

  it("fails a program that exceeds --time as hung, and keeps the logs @long", async () => {
    const run = chaos(["--time=1s", "--", "sleep", "1000"]);
    await run.ends(1, /^FAIL: the program failed: it hung/m);
    expect(run.files().join()).to.include("n1.log");
  });

  for (const place of ["in a pipe", "on a terminal"])
    for (const fault of ["cut-off", "lose-replies", "freeze", "lag"])
      it(`leaves no process after Ctrl-C or SIGKILL during ${fault} ${place} @long`, async function () {
        const isTerminal = place === "on a terminal";
        if (isTerminal && !hasTerminals()) this.skip();
        const endBy = async (signal: NodeJS.Signals): Promise<void> => {
          const TMPDIR = temporaryDirectory();
          const program = script(
            'trap "echo bye; touch $TMPDIR/resumed; exit" INT TERM HUP; "$@" kv watch k & wait',
          );
          const words = [process.execPath, ...RAFTKV, "chaos", `--faults=${fault}`, ...program];
          const line = `echo pid $$; exec ${words.map((word) => `'${word}'`).join(" ")}`;
          const options = { env: { ...process.env, TMPDIR, SHELL: "/bin/sh" } };
          const child = isTerminal
            ? spawn("script", ["-qc", line, "/dev/null"], options)
            : spawn("sh", ["-c", line], options);
          let output = "";
          child.stdout.on("data", (piece: Buffer) => (output += String(piece)));
          await until("the fault has struck", () => / s [a-z ,\d]* the program/.test(output));
          if (isTerminal && signal === "SIGINT") child.stdin.write("\u0003");
          else process.kill(Number(/pid (\d+)/.exec(output)?.[1]), signal);
          await until(
            "all processes have ended",
            () => !readdirSync("/proc").some((pid) => fileOf(pid, "environ").includes(TMPDIR)),
          );
          expect(readdirSync(TMPDIR)).to.include("resumed");
        };
        await Promise.all([endBy("SIGINT"), endBy("SIGKILL")]);
      });
});
