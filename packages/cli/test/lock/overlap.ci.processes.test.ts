// Two `raftkv lock` commands want one lock, and the first has a job that ignores SIGTERM. Both jobs append to one file,
// whose order shows whether they ran side by side.
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { byTier, closeWithTest, skipFor, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { processTable } from "@raftkv/launcher";
import { expect } from "chai";
import { PATIENTLY } from "../support/captured.js";
import { LockRun, isRunning } from "../support/lock-runs.js";
import { RAFTKV } from "../support/process.js";

interface Holder {
  readonly run: LockRun;
  readonly job: number;
  readonly cut: () => void;
}

async function askToStop({ run }: Holder): Promise<void> {
  run.child.kill("SIGTERM");
  await run.printed(/ignoring/);
}

const stall = ({ run }: Holder): boolean => run.child.kill("SIGSTOP");
const FAULTS: Record<string, (holder: Holder) => unknown> = {
  "is cut off": ({ cut }) => cut(),
  "is stalled": stall,
  "is frozen along with its job": (holder) => process.kill(-holder.job, "SIGSTOP") && stall(holder),
  "is cut off during its --grace": (holder) => askToStop(holder).then(holder.cut),
  "is stalled during its --grace": (holder) => askToStop(holder).then(() => stall(holder)),
};
const WIDE_MARGIN = ["--ttl=3s", "--margin=50"];
/** The long run adds 50 trials with the default TTL and margin. */
const DEFAULT_TRIALS = byTier(0, 10);

describe("the job of raftkv lock, if it ignores SIGTERM (C24)", () => {
  let nodes: LocalNodes;
  let client: Client;
  let count = 0;

  before(async () => {
    // Nobody listens at the advertised address, so a holder has no way around its link.
    nodes = await startCluster({ nodes: 1, settings: { advertiseClient: "127.0.0.1:1" } });
    client = await nodes.connect();
  });

  function lock(endpoint: string, options: readonly string[], script: string): LockRun {
    const command = [process.execPath, ...RAFTKV, "lock", ...options, PATIENTLY, "--", "sh", "-c", script];
    const run = new LockRun(command, { below: nodes.dir, endpoint }, {});
    closeWithTest(run);
    return run;
  }

  async function hold(name: string, options: readonly string[]): Promise<Holder> {
    const link = { isCut: false, sockets: [] as Socket[] };
    const server = createServer((near) => {
      const far = connect(Number(nodes.endpoint("n1").split(":")[1]), "127.0.0.1");
      link.sockets.push(near, far);
      near.on("data", (data) => link.isCut || far.write(data)).on("error", () => {});
      far.on("data", (data) => link.isCut || near.write(data)).on("error", () => {});
    });
    closeWithTest({ close: () => (server.close(), link.sockets.forEach((socket) => socket.destroy())) });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const script = `trap "echo ignoring" TERM; echo job=$$; while :; do echo first >>../${name}; sleep 0.05; done`;
    const run = lock(`127.0.0.1:${(server.address() as AddressInfo).port}`, [name, ...options], script);
    return { run, job: await run.pid("job"), cut: () => void (link.isCut = true) };
  }

  /** Returns what the first holder has printed. */
  async function trial(fault: (holder: Holder) => unknown, options: string[], delayMs = 0): Promise<string> {
    const name = `job${(count += 1)}`;
    const first = await hold(name, [...options, "--grace=1h"]);
    const second = lock(nodes.endpoint("n1"), [name], `echo second >>../${name}; echo begun; sleep 0.5`);
    await until("the second waits", async () => (await client.count({ prefix: `${name}/` })) === 2);
    await sleep(delayMs);
    await fault(first);
    await second.printed(/begun/);
    if (isRunning(first.job)) process.kill(-first.job, "SIGCONT");
    first.run.child.kill("SIGCONT");
    expect(await second.ended()).to.equal(0);
    expect(readFileSync(join(nodes.dir, name), "utf8"), first.run.output).to.match(/first\nsecond\n$/);
    expect(await first.run.ended(), first.run.output).to.equal(5);
    return first.run.output;
  }

  for (const [what, fault] of Object.entries(FAULTS))
    it(`is dead before the next job begins if its holder ${what}`, async () => {
      // Only a wide margin leaves the job time to report its SIGTERM on a busy machine.
      expect(await trial(fault, WIDE_MARGIN)).to.include("ignoring");
      // The faults come at different points between two renewals.
      await Promise.all(Array.from({ length: DEFAULT_TRIALS }, (_, at) => trial(fault, [], at * 333)));
    });

  it("is resumed to act on SIGTERM if its holder is frozen along with only a part of it", async () => {
    const script = `trap "" TERM; sleep 300 & trap "echo ignoring" TERM; echo job=$$; while :; do wait; done`;
    const run = lock(nodes.endpoint("n1"), ["partly", ...WIDE_MARGIN], script);
    const job = await run.pid("job");
    process.kill(job, "SIGSTOP");
    run.child.kill("SIGSTOP");
    await run.until("the job is dead", () => !isRunning(job));
    await run.printed(/ignoring/);
  });

  it("is not resumed if its guard was frozen too, and wakes after the next job has begun", async function () {
    skipFor(this, process.platform === "linux" ? null : "there is no /proc");
    const first = await hold("late", WIDE_MARGIN);
    const isGuard = ({ name, parent }: { name: string; parent: number }): boolean =>
      parent === first.run.child.pid && name.startsWith("guard:");
    const guard = await until("the guard runs", () => processTable().find(isGuard) ?? null);
    closeWithTest({ close: () => void (isRunning(guard.pid) && process.kill(guard.pid, "SIGCONT")) });
    for (const pid of [-first.job, guard.pid]) process.kill(pid, "SIGSTOP");
    stall(first);
    expect(await lock(nodes.endpoint("n1"), ["late"], "echo second >>../late").ended()).to.equal(0);
    process.kill(guard.pid, "SIGCONT");
    await first.run.until("the job is dead", () => !isRunning(first.job));
    expect(readFileSync(join(nodes.dir, "late"), "utf8")).to.match(/second\n$/);
  });

  it("keeps its whole --grace in an ordinary stop, although that is longer than the TTL", async () => {
    const script = "trap 'sleep 4; touch done; exit 0' TERM; echo ready; sleep 300 & wait";
    const run = lock(nodes.endpoint("n1"), ["ordinary", "--ttl=3s", "--grace=1h"], script);
    await run.printed(/ready/);
    run.child.kill("SIGTERM");
    expect([await run.ended(), existsSync(join(run.dir, "done"))]).to.deep.equal([0, true]);
  });
});
