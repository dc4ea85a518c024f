import { once } from "node:events";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { seed, temporaryDirectory, until } from "@raftkv/kit";
import { patchedEnv } from "@raftkv/kit/harness/patches";
import { expect } from "chai";
import { ClusterFolder, FREE_PORTS } from "../support/cluster-folder.js";
import { RAFTKV, startCommand } from "../support/process.js";

const TALLY = fileURLToPath(new URL("../../../../examples/dist/tally.js", import.meta.url));

function commandLineOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8");
  } catch {
    return "";
  }
}

/** Starts the command with a temporary directory of its own, by which its files and its nodes can be found. */
function chaos(args: readonly string[], env: Record<string, string> = {}, cwd = temporaryDirectory()) {
  const TMPDIR = temporaryDirectory();
  const command = startCommand(["chaos", `--seed=${seed()}`, ...args], cwd, { ...env, TMPDIR });
  const nodes = () => readdirSync("/proc").filter((pid) => commandLineOf(pid).includes(TMPDIR));
  const ends = async (code: number | null, last: RegExp): Promise<void> => {
    expect(await command.ended(), command.output()).to.equal(code);
    expect(command.output()).to.match(last);
    expect(nodes()).to.deep.equal([]);
  };
  return { ...command, ends, nodes, files: () => readdirSync(TMPDIR, { recursive: true }) };
}

describe("raftkv chaos", function () {
  before(function () {
    if (process.platform !== "linux") this.skip();
  });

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

  it("passes ten times in a row with all four faults, beside a cluster in its folder @long", async function () {
    this.timeout(0);
    const here = new ClusterFolder();
    try {
      await here.must(`cluster start --detach ${FREE_PORTS}`);
      const state = async () => [
        here.nodes(),
        await here.runningNames(),
        (await here.rows()).map(({ hash }) => hash),
      ];
      await here.converged();
      const before = await state();
      for (let round = 0; round < 10; round += 1) {
        const run = chaos(["--time=30s", "--json", `--seed=${(seed() % 1_000_000) + round}`], {}, here.cwd);
        await run.ends(0, /"verdict":"pass".*"missed":\[\]/);
        expect(run.files()).to.deep.equal([]);
      }
      expect(await state()).to.deep.equal(before);
    } finally {
      await here.close();
    }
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
    const folder = temporaryDirectory();
    const original = "batch.putPlaced(placed, 0)";
    const url = new URL("../../../fsm/dist/state-machine.js", import.meta.url).href;
    const replacement = `(globalThis.calls = (globalThis.calls ?? 0) + 1) === 20 ? 1 : ${original}`;
    const patched = patchedEnv([{ url, original, replacement }], join(folder, "patches.json"));
    // The nodes do not inherit NODE_OPTIONS, so the patch is added as they are spawned.
    writeFileSync(
      join(folder, "hook.cjs"),
      `const processes = require("node:child_process"), { spawn } = processes;
      processes.spawn = (file, args, options) =>
        spawn(file, args, { ...options, env: { ...options.env, ...${JSON.stringify(patched)} } });
      require("node:module").syncBuiltinESMExports();`,
    );
    const run = chaos([], { NODE_OPTIONS: `--require ${join(folder, "hook.cjs")}` });
    await run.ends(1, /^FAIL: the cluster failed: a write was lost/m);
    expect(run.files().join()).to.include("n1.log");
  });

  it("fails a program that retries without a condition, and passes its mended form @long", async () => {
    const tally = ["--", process.execPath, TALLY];
    await chaos([...tally, "careless"]).ends(1, /^FAIL: the program failed: it exited with 1/m);
    await chaos(tally).ends(0, /^PASS: the program exited with 0/m);
  });

  it("gives no verdict if the program meets no fault, or deletes the load's keys @long", async () => {
    for (const program of ["true", "no-such-program"])
      await chaos(["--", program]).ends(3, /^INCOMPLETE: the program ended before the first fault/m);
    const deleting = [
      "sh",
      "-c",
      'while :; do "$@" kv del raftkv --prefix; sleep 1; done',
      "sh",
      process.execPath,
      ...RAFTKV,
    ];
    await chaos(["--", ...deleting]).ends(3, /^INCOMPLETE: the program deleted keys/m);
  });
});
