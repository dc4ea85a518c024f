import { mkdtempSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { CpuThrottle } from "../../dist/pace/cpu-throttle.js";
import { processorWaitMs } from "../../dist/pace/processor-wait.js";

/** A simulated process that works in slices of 10 ms, and pauses after each for as long as the throttle says. */
class FakeProcess {
  #nowMs = 0;
  #ranMs = 0;
  #waitedMs = 0;
  readonly throttle = new CpuThrottle({
    nowMs: () => this.#nowMs,
    ranMs: () => this.#ranMs,
    waitedMs: () => this.#waitedMs,
  });

  /**
   * Works for `ms`, and returns the share of a CPU that it used. `waits` is how many milliseconds each slice waits for
   * a CPU that other processes occupy.
   */
  work(ms: number, waits = 0): number {
    const [beganMs, ranMs] = [this.#nowMs, this.#ranMs];
    while (this.#nowMs < beganMs + ms) {
      this.#nowMs += 10 + waits;
      this.#ranMs += 10;
      this.#waitedMs += waits;
      this.#nowMs += this.throttle.pauseMs();
    }
    return (this.#ranMs - ranMs) / (this.#nowMs - beganMs);
  }
}

describe("CpuThrottle", () => {
  const directory = mkdtempSync(join(tmpdir(), "raftkv-throttle-"));
  after(() => rmSync(directory, { recursive: true }));

  it("does not pause while there is no contention for the CPU", () => {
    expect(new FakeProcess().work(10_000)).to.equal(1);
  });

  it("allows a fifth of a CPU under contention, and all of it some seconds after that ends", () => {
    const worker = new FakeProcess();
    worker.work(2_000, 2);
    expect(worker.work(5_000, 2)).to.be.within(0.18, 0.25);
    worker.work(10_000);
    expect(worker.work(1_000)).to.equal(1);
  });

  it("allows more after each hurry(), less after each ease(), and a fifth again after done()", () => {
    const worker = new FakeProcess();
    worker.work(2_000, 2);
    for (let i = 0; i < 3; i++) worker.throttle.hurry();
    expect(worker.work(5_000, 2)).to.be.within(0.28, 0.34);
    for (let i = 0; i < 12; i++) worker.throttle.hurry();
    expect(worker.work(5_000, 2)).to.be.above(0.8);
    for (let i = 0; i < 12; i++) worker.throttle.ease();
    worker.work(2_000, 2);
    expect(worker.work(5_000, 2)).to.be.within(0.28, 0.34);
    worker.throttle.done();
    worker.work(2_000, 2);
    expect(worker.work(5_000, 2)).to.be.within(0.18, 0.25);
  });

  it("reads the CPU wait time from schedstat, and assumes 0 if that file is missing", async () => {
    const path = join(directory, "schedstat");
    await writeFile(path, "8000000 2500000 17\n");
    expect(processorWaitMs(path)).to.equal(2.5);
    expect(processorWaitMs(`${path}.none`)).to.equal(0);
  });
});
