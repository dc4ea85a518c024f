import { expect } from "chai";
import type { LoaderGroup } from "./group.js";
import { JOB_DEFAULTS } from "./protocol.js";
import type { Job, JobResult } from "./protocol.js";
import { tmpdir } from "node:os";
import { withFolder, withLoaders, withSide } from "../running.js";
import { raftkv } from "../sides/raftkv.js";

const HOOKS = { onMeasuring: () => undefined, onProgress: () => undefined, onRecovered: () => undefined };
const { signal } = new AbortController();
const SECONDS_MAX = 10;

/** On a busy machine a server can stall for the whole of a short job, so the job is retried with twice the time. */
async function untilAnswered(loaders: LoaderGroup, job: Job): Promise<JobResult> {
  for (let { seconds } = job; ; seconds *= 2) {
    const result = await loaders.run({ ...job, seconds }, HOOKS);
    if (result.operations > 0 || Object.keys(result.errors).length > 0 || seconds > SECONDS_MAX)
      return result;
  }
}

/** Runs a job in real loader processes against a node. */
function load(job: Partial<Job>, count = 1) {
  return withFolder(tmpdir(), (directory) =>
    withSide(raftkv, { directory, nodes: 1, signal, profileDirectory: null }, (running) =>
      withLoaders(running.loader, { count, signal }, (loaders) =>
        untilAnswered(loaders, {
          ...JOB_DEFAULTS,
          clients: 8,
          connections: 2,
          warmupSeconds: 0,
          seconds: 0.3,
          ...job,
        }),
      ),
    ),
  );
}

describe("A loader", () => {
  it("counts each answer once, with its latency", async () => {
    const result = await load({});
    expect(result.operations).to.be.greaterThan(0);
    expect(result.errors).to.deep.equal({});
    expect(result.latencies.reduce((sum, [, count]) => sum + count, 0)).to.equal(result.operations);
  });

  it("fills every key once, over two processes too", async () => {
    const result = await load({ mode: "fill", keys: 101 }, 2);
    expect(result.operations).to.equal(101);
  });

  it("keeps to the rate of an open loop, and tells how late it was", async () => {
    // This rate is one request every five ticks. A closed loop would send many times more.
    const result = await load({ mode: "open", ratePerSecond: 100, seconds: 0.5 });
    const ticks = result.sendLag.reduce((sum, [, count]) => sum + count, 0);
    expect(result.operations).to.be.within(1, ticks / 2 + 10);
  });

  it("ends what it began when the loader has no such mode", async () => {
    await load({ mode: "steady" }).then(
      () => expect.fail("it went on"),
      (error: unknown) => expect(String(error)).to.include("only the loader in Go"),
    );
  });

  it("is gone, with its servers, when the run is interrupted", async () => {
    const stopping = new AbortController();
    let pids: number[] = [];
    const interrupted = withFolder(tmpdir(), (directory) =>
      withSide(
        raftkv,
        { directory, nodes: 3, signal: stopping.signal, profileDirectory: null },
        (running) => {
          pids = [...running.pids().values()];
          return withLoaders(running.loader, { count: 1, signal: stopping.signal }, (loaders) =>
            loaders.run(
              { ...JOB_DEFAULTS, clients: 1, connections: 1, seconds: 600 },
              { ...HOOKS, onMeasuring: () => stopping.abort() },
            ),
          );
        },
      ),
    );
    await interrupted.then(
      () => expect.fail("it went on"),
      (error: unknown) => expect(String(error)).to.include("SIGKILL"),
    );
    expect(pids).to.have.lengthOf(3);
    for (const pid of pids) expect(() => process.kill(pid, 0)).to.throw("ESRCH");
  });
});
