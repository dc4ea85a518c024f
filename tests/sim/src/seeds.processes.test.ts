import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { hasReleasedClient } from "@raftkv/jepsen-lite/run/testbed/released";
import { byTier, seed } from "@raftkv/kit";
import { expect } from "chai";

const SEEDS = byTier(2, 25);
const REPEATED = byTier(1, 4);

interface Run {
  readonly code: unknown;
  readonly output: string;
}

function run(program: string, ...args: readonly (string | number)[]): Promise<Run> {
  const path = fileURLToPath(new URL(program, import.meta.url));
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      [...process.execArgv, path, ...args.map(String)],
      { maxBuffer: Infinity },
      (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : (error.code ?? error.signal), output: stdout + stderr }),
    );
  });
}

const runSeeds = (from: number, count: number): Promise<Run> =>
  run("main.js", "--whole", "--from", from, "--seeds", count, "--jobs", 1, "--traces");
const tracesOf = ({ output }: Run): string[] => output.match(/(?<=^seed \d+ trace )\w+$/gm) ?? [];

describe("The simulator of whole nodes", function () {
  const from = seed();
  let running: Promise<Run> | undefined;
  const firstRun = (): Promise<Run> => (running ??= runSeeds(from, SEEDS));

  it(`finds no fault in ${SEEDS} seeds from ${from} on, and gives each a trace of its own @ci`, async () => {
    const first = await firstRun();
    expect(first.code, first.output).to.equal(0);
    expect(first.output).to.include(`${SEEDS} passed, 0 failed`);
    expect(new Set(tracesOf(first)).size).to.equal(SEEDS);
  });

  it("finds no fault in a register and a counter, under kills, partitions and power losses", async () => {
    const plan = ["--workloads", "register,counter", "--faults", "kill,partition,power-loss"];
    const { code, output } = await run(
      "main.js",
      "--whole",
      ...plan,
      "--from",
      from,
      "--seeds",
      1,
      "--jobs",
      1,
    );
    expect(code, output).to.equal(0);
  });

  it("gives a seed the same trace when another process replays it alone and with its log @long", async () => {
    const { output } = await run("main.js", "--whole", "--seed", from + SEEDS - 1, "--log");
    expect(output).to.include("the faults are over");
    expect(/^trace (\w+)$/m.exec(output)?.[1])
      .to.be.a("string")
      .and.equal(tracesOf(await firstRun()).at(-1));
  });

  it("finds no fault in a queue that it shares with 0.13.0 (C17 to C19) @long", async function () {
    if (!hasReleasedClient()) this.skip();
    const seeds = ["--from", from, "--seeds", 3, "--jobs", 1];
    const { code, output } = await run("main.js", "--whole", "--workloads", "queue", "--released", ...seeds);
    expect(code, output).to.equal(0);
  });

  it("finds no crowd and no empty place in a lock that it shares with 0.13.0 and etcd's clients (C32) @long", async function () {
    if (!hasReleasedClient()) this.skip();
    const seeds = ["--from", from, "--seeds", 6, "--jobs", 1];
    const { code, output } = await run(
      "main.js",
      "--whole",
      "--workloads",
      "sharing",
      "--released",
      ...seeds,
    );
    expect(code, output).to.equal(0);
  });

  it("finds that deleting and compacting frees full disks of unequal size (W12, W14, W15) @ci", async () => {
    // CI's only seed runs without other faults, because they can keep the disks from filling.
    const seeds = ["--from", from, "--seeds", ...byTier([1, "--faults", "none"], [4]), "--jobs", 1];
    const { code, output } = await run("main.js", "--whole", "--workloads", "space", ...seeds);
    expect(code, output).to.equal(0);
  });

  it("finds that a bad release takes down one of five copies, and that status knows (C26, C27) @long", async () => {
    const seeds = ["--from", from, "--seeds", 2, "--jobs", 1];
    const { code, output } = await run("main.js", "--whole", "--workloads", "releases", ...seeds);
    expect(code, output).to.equal(0);
  });

  it("gives seeds the same traces after other earlier seeds @long", async () => {
    const again = tracesOf(await runSeeds(from + SEEDS - REPEATED, REPEATED));
    expect(again)
      .to.have.length(REPEATED)
      .and.deep.equal(tracesOf(await firstRun()).slice(-REPEATED));
  });
});
